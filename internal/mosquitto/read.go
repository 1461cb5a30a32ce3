package mosquitto

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/holdfast-mqtt/holdfast/internal/reload"
)

// maxFile bounds a configuration file, in bytes.
const maxFile = 4 << 20

// option is a line of a configuration file.
type option struct {
	name, value string
	place       string // FILE:LINE
	used        bool   // it was converted, or there is a note about it
}

var optionName = regexp.MustCompile(`^[a-z][\w.-]*$`)

// read returns the options of a file. As in mosquitto, only the main file can include others.
func read(path string, main bool) (all []*option, err error) {
	text, err := reload.ReadText(path, maxFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(strings.ReplaceAll(string(text), "\r", "\n"), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		o := &option{name: line, place: fmt.Sprintf("%s:%d", path, i+1)}
		if at := strings.IndexFunc(line, unicode.IsSpace); at >= 0 {
			o.name, o.value = line[:at], strings.TrimSpace(line[at:])
		}
		if err := reload.CheckUTF8(line); err != nil {
			return nil, fmt.Errorf("%s: %w", o.place, err)
		}
		switch {
		case !optionName.MatchString(o.name) || o.value == "":
			return nil, fmt.Errorf("%s: this is no line of mosquitto.conf: want a name in lower case, a space and a value", o.place)
		case o.name != "include_dir":
			all = append(all, o)
		case main:
			more, err := readDir(o.value)
			if err != nil {
				return nil, fmt.Errorf("%s: include_dir: %w", o.place, err)
			}
			all = append(all, more...)
		}
	}
	return all, nil
}

// readDir returns the options of a directory's .conf files, in alphabetical order.
func readDir(dir string) (all []*option, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(files, func(a, b os.DirEntry) int {
		return strings.Compare(strings.ToLower(a.Name()), strings.ToLower(b.Name()))
	})
	for _, f := range files {
		if f.IsDir() || filepath.Ext(f.Name()) != ".conf" {
			continue
		}
		more, err := read(filepath.Join(dir, f.Name()), false)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}
