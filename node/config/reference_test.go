package config

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/reference"
)

var update = flag.Bool("update", false, "write the reference pages and new promises anew")

func TestReferenceIsCurrent(t *testing.T) {
	comments := fieldComments(t, reflect.TypeFor[Config]())
	var first, rest, rare strings.Builder
	rare.WriteString("| setting | default | meaning |\n|---|---|---|\n")
	for _, s := range settings(Default()) {
		switch s.doc {
		case docHidden:
			fmt.Fprintf(&rare, "| `%s` | %s | %s |\n", s.name, defaultText(s), inCell(t, comments[s.name]))
		case docFirst:
			describe(&first, s, comments[s.name])
		default:
			describe(&rest, s, comments[s.name])
		}
	}
	reference.Check(t, "configuration.md", "first", first.String(), *update)
	reference.Check(t, "configuration.md", "rest", rest.String(), *update)
	reference.Check(t, "configuration.md", "rare", rare.String(), *update)
}

// inCell returns what a comment says about its key, as one cell of a table.
func inCell(t *testing.T, comment string) string {
	t.Helper()
	_, text, _ := strings.Cut(comment, "` ")
	if strings.Contains(text, "\n\n") || strings.Contains(text, "|") {
		t.Errorf("%q does not fit into a table: write one paragraph", text)
	}
	text = strings.ReplaceAll(text, "\n", " ")
	for _, verb := range []string{"is ", "are "} {
		text = strings.TrimPrefix(text, verb)
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// describe writes the section of one setting.
func describe(b *strings.Builder, s setting, comment string) {
	fmt.Fprintf(b, "### %s\n\n%s\n", s.name, comment)
	fmt.Fprintf(b, "\nDefault: %s (%s). ", defaultText(s), valueKind(s.value))
	if s.usage != "" {
		fmt.Fprintf(b, "Flag: `--%s`. ", s.flag())
	}
	if s.example != "" {
		fmt.Fprintf(b, "Example: `%s`", inSection(s.name, s.example))
	}
	b.WriteString("\n\n")
}

// inSection returns a setting as one line of YAML.
func inSection(name, value string) string {
	if section, key, ok := strings.Cut(name, "."); ok {
		return section + ": {" + key + ": " + value + "}"
	}
	return name + ": " + value
}

func defaultText(s setting) string {
	text := fmt.Sprint(s.value.Interface())
	switch v := s.value.Interface().(type) {
	case []string:
		text = strings.Join(v, ",")
	case Subscriptions, Apps, Webhooks, Bridges:
		text = ""
	case time.Duration: // 168h, not 168h0m0s
		for _, zero := range []string{"m0s", "h0m"} {
			if strings.HasSuffix(text, zero) {
				text = text[:len(text)-len(zero)+1]
			}
		}
	}
	if text == "" {
		return "none"
	}
	return "`" + text + "`"
}

// valueKind says in a word what a setting's value is, with its unit.
func valueKind(v reflect.Value) string {
	switch v.Interface().(type) {
	case time.Duration:
		return "duration"
	case Size:
		return "size in bytes"
	case bool:
		return "`true` or `false`"
	case int:
		return "number"
	case string:
		return "text"
	case Apps, Webhooks, Bridges:
		return "section"
	}
	return "list"
}

// Examples in the manual are read without an error.
func TestExamples(t *testing.T) {
	n := 0
	for _, s := range settings(Default()) {
		if s.example == "" {
			continue
		}
		n++
		file := filepath.Join(t.TempDir(), "c.yaml")
		if err := os.WriteFile(file, []byte(inSection(s.name, s.example)), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := ReadFile(file)
		if err != nil {
			t.Errorf("%s: %v", s.name, err)
			continue
		}
		if changed := differing(c, Default()); !slices.Contains(changed, s.name) {
			t.Errorf("%s: the example changes %q, want this setting", s.name, changed)
		}
	}
	if n < 10 {
		t.Errorf("got %d examples, want some", n)
	}
}

// The reference of profiles has a table for each section.
func TestProfileReferenceIsCurrent(t *testing.T) {
	comments := fieldComments(t, reflect.TypeFor[Native]())
	var b, rare strings.Builder
	for _, section := range []struct {
		name string
		typ  reflect.Type
	}{
		{"ximp", reflect.TypeFor[NativeXIMP]()},
		{"ximp.rooms", reflect.TypeFor[NativeRooms]()},
		{"miop", reflect.TypeFor[NativeMIOP]()},
		{"miop.apps.APPID", reflect.TypeFor[NativeApp]()},
		{"dispatch", reflect.TypeFor[NativeDispatch]()},
	} {
		fmt.Fprintf(&b, "## %s\n\n| key | meaning |\n|---|---|\n", section.name)
		for f := range section.typ.Fields() {
			key := f.Tag.Get("yaml")
			text := inCell(t, comments[strings.Replace(section.name, "APPID", "NAME", 1)+"."+key])
			if f.Tag.Get("doc") == docHidden {
				fmt.Fprintf(&rare, "| `%s.%s` | %s |\n", section.name, key, text)
				continue
			}
			fmt.Fprintf(&b, "| `%s` | %s |\n", key, text)
		}
		b.WriteString("\n")
	}
	b.WriteString("## Rarely needed\n\n| key | meaning |\n|---|---|\n" + rare.String())
	reference.Check(t, "profile.md", "keys", b.String(), *update)
}

// ourPage matches the name of a page of the manual.
var ourPage = regexp.MustCompile(`docs/(\w+\.md)`)

// fieldComments returns the doc comments of the fields of a struct, and of the structs in it, by
// YAML path. The key replaces the Go name at the beginning of a comment. Every field must have one.
func fieldComments(t *testing.T, typ reflect.Type) map[string]string {
	t.Helper()
	docs := make(map[string]string) // by Type.Field
	for _, file := range []string{"config.go", "native.go", "dispatch.go", "webhooks.go", "bridges.go"} {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			if st, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range st.Fields.List {
					for _, name := range f.Names {
						docs[spec.Name.Name+"."+name.Name] = strings.TrimSpace(f.Doc.Text())
					}
				}
			}
			return false
		})
	}
	comments := make(map[string]string)
	var walk func(prefix string, typ reflect.Type)
	walk = func(prefix string, typ reflect.Type) {
		for f := range typ.Fields() {
			key := f.Tag.Get("yaml")
			text, ok := strings.CutPrefix(docs[typ.Name()+"."+f.Name], f.Name+" ")
			if !ok {
				t.Errorf("%s.%s: got %q, want a comment that begins with the field's name", typ.Name(), f.Name, text)
			}
			comments[prefix+key] = "`" + key + "` " + ourPage.ReplaceAllString(text, "[$1](../$1)")
			switch {
			case f.Type.Kind() == reflect.Struct:
				walk(prefix+key+".", f.Type)
			case f.Type.Kind() == reflect.Map && f.Type.Elem().Kind() == reflect.Struct && f.Type != reflect.TypeFor[Apps]():
				walk(prefix+key+".NAME.", f.Type.Elem())
			}
		}
	}
	walk("", typ)
	return comments
}
