// Package mosquitto converts the configuration file of the broker mosquitto, version 2, to one of holdfast.
// Each option is converted, has no meaning here, or gets a note.
package mosquitto

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-mqtt/holdfast/node/config"
)

// Result is a converted configuration.
type Result struct {
	// YAML is the configuration file.
	YAML []byte
	// Notes say what holdfast does differently. They are comments in the file, too.
	Notes []string
	// Unresolved says what somebody must decide, mostly because holdfast would allow more than mosquitto
	// did. It is in the file under a key that holdfast refuses, so that no node starts before.
	Unresolved []string
}

// settings are the settings that a conversion can give.
type settings struct {
	Unresolved     []string       `yaml:"unresolved,omitempty"`
	Listen         []string       `yaml:"listen"`
	Data           string         `yaml:"data,omitempty"`
	TLS            map[string]any `yaml:"tls,omitempty"`
	AllowAnonymous bool           `yaml:"allow_anonymous,omitempty"`
	Auth           map[string]any `yaml:"auth,omitempty"`
	Broker         map[string]any `yaml:"broker,omitempty"`
	Bridges        config.Bridges `yaml:"bridges,omitempty"`
}

type converter struct {
	settings
	notes  []string
	faults []error
}

// Convert reads the file at path and those that it includes. The error names each line that mosquitto
// would not take either.
func Convert(path string) (*Result, error) {
	options, err := read(path, true)
	if err != nil {
		return nil, err
	}
	c := &converter{settings: settings{TLS: map[string]any{}, Auth: map[string]any{}, Broker: map[string]any{}, Bridges: config.Bridges{}}}
	f := c.divide(options)
	c.listeners(f)
	c.general(f.general)
	for _, s := range f.bridges {
		c.bridge(s)
	}
	for _, o := range options {
		if !o.used {
			c.leftOver(o)
		}
	}
	if err := errors.Join(append(c.faults, c.validate())...); err != nil {
		return nil, err
	}
	text, err := c.format()
	return &Result{YAML: text, Notes: c.notes, Unresolved: c.Unresolved}, err
}

// validate adds to Unresolved what holdfast would refuse.
func (c *converter) validate() error {
	text, err := c.format()
	if err != nil {
		return err
	}
	made := config.Default()
	if err := yaml.Unmarshal(text, made); err != nil {
		return err
	}
	if err := made.Validate(); err != nil {
		c.Unresolved = append(c.Unresolved, strings.Split(err.Error(), "\n")...)
	}
	return nil
}

func (c *converter) format() ([]byte, error) {
	var text bytes.Buffer
	for _, n := range c.notes {
		fmt.Fprintf(&text, "# %s\n", n)
	}
	if len(c.Unresolved) > 0 {
		text.WriteString("# Deal with each point below unresolved, then delete that key. Until then holdfast refuses this file.\n")
	}
	enc := yaml.NewEncoder(&text)
	enc.SetIndent(2)
	err := errors.Join(enc.Encode(c.settings), enc.Close())
	return text.Bytes(), err
}

// about returns a remark about o. It leaves out the value, which may be secret.
func (o *option) about(text string) string { return o.place + ": " + o.name + ": " + text }

func (c *converter) note(o *option, text string) { c.notes = append(c.notes, o.about(text)) }

func (c *converter) unresolved(o *option, text string) {
	c.Unresolved = append(c.Unresolved, o.about(text))
}

func (c *converter) fault(o *option, text string) {
	c.faults = append(c.faults, errors.New(o.about(text)))
}

// word returns the first word of the value. Mosquitto ignores what follows a number or a keyword.
func (o *option) word() string { return append(strings.Fields(o.value), "")[0] }

// flag returns the value of o, or false if it has none.
func (c *converter) flag(o *option) bool {
	on, err := strconv.ParseBool(o.word())
	if err != nil && o.value != "" {
		c.fault(o, "write true or false")
	}
	return on
}

// number returns the value of o, or 0 if it has none or is negative.
func (c *converter) number(o *option) int {
	n, err := strconv.ParseInt(o.word(), 10, 32)
	if err != nil && o.value != "" {
		c.fault(o, "write a whole number below 2147483648")
	}
	return max(int(n), 0)
}

// set sets a key unless the value is zero.
func set[T comparable](section map[string]any, key string, value T) {
	if value != *new(T) {
		section[key] = value
	}
}
