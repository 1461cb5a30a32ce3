package config

import (
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// setting is one field of Config that is not a struct, as the environment and the flags see it.
type setting struct {
	name    string // the YAML path: broker.max_inflight
	usage   string // one line for --help; "" for a setting without a flag
	short   string // the name of its flag; "" if that follows from the path
	doc     string // its place in the manual: first, hidden, or "" for the rest
	example string // a value in YAML, for the manual; "" for none
	value   reflect.Value
}

// Values of the tag doc.
const (
	docFirst  = "first"
	docHidden = "hidden"
)

func (s setting) env() string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(s.name, ".", "_"))
}

func (s setting) flag() string {
	if s.short != "" {
		return s.short
	}
	return strings.ReplaceAll(strings.ReplaceAll(s.name, "_", "-"), ".", "-")
}

// settings returns the settings of c in the order of their fields. Setting a value changes c.
func settings(c *Config) []setting { return appendSettings(nil, "", reflect.ValueOf(c).Elem()) }

func appendSettings(out []setting, prefix string, v reflect.Value) []setting {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name := prefix + field.Tag.Get("yaml")
		if field.Type.Kind() == reflect.Struct {
			out = appendSettings(out, name+".", v.Field(i))
			continue
		}
		tag := field.Tag
		out = append(out, setting{name: name, usage: tag.Get("usage"), short: tag.Get("flag"), doc: tag.Get("doc"), example: tag.Get("example"), value: v.Field(i)})
	}
	return out
}

// set parses text, the value of a variable or a flag, and stores it in the configuration.
func (s setting) set(text string) error {
	switch p := s.value.Addr().Interface().(type) {
	case *string:
		*p = text
	case *[]string:
		*p = splitList(text, s.name == "listen")
	case *Subscriptions:
		*p = splitSubscriptions(text)
	case *Apps:
		apps, err := parseNamed[Apps](text, "max_connections: 100")
		if err != nil {
			return err
		}
		*p = apps
	case *Webhooks:
		hooks, err := parseNamed[Webhooks](text, "url: https://HOST/PATH, topics: [TOPIC], secret_file: PATH")
		if err != nil {
			return err
		}
		*p = hooks
	case *Bridges:
		bridges, err := parseNamed[Bridges](text, "url: mqtts://HOST, topics: [TOPIC out]")
		if err != nil {
			return err
		}
		*p = bridges
	case *Size:
		size, err := ParseSize(text)
		if err != nil {
			return err
		}
		*p = size
	default:
		node := yaml.Node{Kind: yaml.ScalarNode, Value: text}
		// YAML's null would keep the old value, but an empty variable is a mistake and does not ask
		// for the default.
		if err := node.Decode(p); err != nil || node.ShortTag() == "!!null" {
			return fmt.Errorf("%q is not a %s", text, kindName(s.value.Type()))
		}
	}
	return nil
}

// splitList splits a list at commas and spaces. A listener's options may contain commas too, as in
// protocols=mqtt,ximp. An item after such an option belongs to it unless it begins with the scheme
// of a listener.
func splitList(text string, listeners bool) []string {
	items := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
	if !listeners {
		return items
	}
	urls := items[:0]
	for _, item := range items {
		scheme, _, isURL := strings.Cut(item, "://")
		last := len(urls) - 1
		if _, ok := schemes[scheme]; (!isURL || !ok) && last >= 0 && strings.Contains(urls[last], "?") {
			urls[last] += "," + item
			continue
		}
		urls = append(urls, item)
	}
	return urls
}

// kindName returns a description of the values that a setting of type t takes.
func kindName(t reflect.Type) string {
	switch t.String() {
	case "time.Duration":
		return "duration (as in 30s or 5m)"
	case "config.Size":
		return "size (as in 1MiB)"
	case "[]string":
		return "list"
	case "bool":
		return "boolean (true or false)"
	case "int":
		return "number"
	}
	return t.String()
}
