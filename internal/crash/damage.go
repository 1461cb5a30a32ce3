package crash

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// harm is a way to damage a file.
type harm uint8

const (
	flipBit harm = iota
	zeroBlock
	garbleBlock
	truncateFile
	deleteFile
	harms // their number
)

// harmsInPlace is the number of harms that keep a file's size. Only these are for a running process: a file that
// it has mapped into memory cannot shrink without ending it.
const harmsInPlace = truncateFile

const blockBytes = 4096

var shardKey = regexp.MustCompile(` shard=(\d+)`)

// readDamage applies the rule intact to a line of a node's log. harmed reports whether the test has damaged that
// node's replica of a shard, by the name of its directory.
func readDamage(line string, harmed func(dir string) bool) (found, unexplained bool) {
	if !strings.Contains(line, `msg="replica is damaged`) {
		return false, strings.Contains(line, `msg="replicas differ`)
	}
	shard := shardKey.FindStringSubmatch(line)
	return true, shard == nil || !harmed(fmt.Sprintf("shard-%02s", shard[1]))
}

var errNoFile = errors.New("there is no file with contents")

// chooseFile returns a file below dir, and how many bytes were written to it. Every other time it is a file of
// the Raft log, if there is one. Files may come and go meanwhile.
func chooseFile(dir string, rng *rand.Rand) (name string, written int64, err error) {
	var all, logs []string
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if all = append(all, path); filepath.Ext(path) == ".wal" {
				logs = append(logs, path)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return "", 0, err
	}
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if len(logs) > 0 && rng.IntN(2) == 0 {
		all = append([]string{logs[rng.IntN(len(logs))]}, all...)
	}
	for _, name := range all {
		if written, err := writtenBytes(name); err == nil && written > 0 {
			return name, written, nil
		}
	}
	return "", 0, errNoFile
}

// damageFile harms a random file below dir at a random place of what was written, and says what it has done.
func damageFile(dir string, how harm, rng *rand.Rand) (string, error) {
	name, written, err := chooseFile(dir, rng)
	if err != nil {
		return "", err
	}
	at := rng.Int64N(written)
	switch how {
	case deleteFile:
		return "deletes " + name, os.Remove(name)
	case truncateFile:
		return fmt.Sprintf("cuts %s from %d to %d bytes", name, written, at), os.Truncate(name, at)
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	verb, b := "flips a bit of", make([]byte, 1)
	if how == flipBit {
		if _, err := f.ReadAt(b, at); err != nil {
			return "", err
		}
		b[0] ^= 1 << rng.IntN(8)
	} else {
		at -= at % blockBytes
		verb, b = "zeroes", make([]byte, min(blockBytes, written-at))
	}
	if how == garbleBlock {
		verb = "garbles"
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
	}
	_, err = f.WriteAt(b, at)
	return fmt.Sprintf("%s %d byte(s) at %d of %d in %s", verb, len(b), at, written, name), err
}
