package config

import (
	"fmt"
	"reflect"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// AddFlags defines --config on fs, and a flag for each setting that has one. The defaults are those
// of [Default].
func AddFlags(fs *pflag.FlagSet) {
	fs.String("config", "", "read settings from this YAML `file` (see docs/reference/configuration.md)")
	for _, s := range settings(Default()) {
		if s.usage == "" {
			continue
		}
		switch v := s.value.Interface().(type) {
		case string:
			fs.String(s.flag(), v, s.usage)
		case bool:
			fs.Bool(s.flag(), v, s.usage)
		case int:
			fs.Int(s.flag(), v, s.usage)
		case []string:
			fs.StringArray(s.flag(), v, s.usage)
		case Subscriptions:
			fs.StringArray(s.flag(), v, s.usage)
		default:
			panic(fmt.Sprintf("config: flag for a %v is not implemented", s.value.Type()))
		}
	}
}

// Load returns the configuration in effect. It starts with the defaults, then applies the file that
// --config or HOLDFAST_CONFIG names, then environ (in the form of [os.Environ]), then the flags of
// fs that were given. fs must have been through [AddFlags] and parsed. The result is valid.
// Otherwise the error joins all faults that were found.
func Load(fs *pflag.FlagSet, environ []string) (*Config, error) {
	c, err := Read(fs, environ)
	if err != nil {
		return nil, err
	}
	return c, c.Validate()
}

// Read is like [Load], but does not validate the result. fs must have --config and may have any of
// the other flags.
func Read(fs *pflag.FlagSet, environ []string) (*Config, error) {
	c := Default()
	path, err := fs.GetString("config")
	if err != nil {
		return nil, err
	}
	if path == "" {
		path = lookupEnv(environ, FileEnv)
	}
	if path != "" {
		if err := decodeFile(c, path); err != nil {
			return nil, err
		}
	}
	if err := applyEnv(c, environ); err != nil {
		return nil, err
	}
	if err := applyFlags(c, fs); err != nil {
		return nil, err
	}
	c.follow()
	return c, nil
}

// follow raises settings that have their default to others that they have to keep up with. So
// whoever allows very large packets, or lets clients be away for a month, needs one setting for it.
func (c *Config) follow() {
	usual := Default()
	for _, bound := range []struct{ size, usual *Size }{
		{&c.Broker.MaxWaitingBytes, &usual.Broker.MaxWaitingBytes},
		{&c.Storage.MaxPending, &usual.Storage.MaxPending},
	} {
		if *bound.size == *bound.usual {
			*bound.size = max(*bound.size, c.Broker.MaxPacketSize)
		}
	}
	for _, life := range []struct{ age, usual *time.Duration }{
		{&c.Broker.InboxExpiry, &usual.Broker.InboxExpiry},
		{&c.Storage.MailboxAge, &usual.Storage.MailboxAge},
	} {
		if *life.age == *life.usual {
			*life.age = max(*life.age, min(c.Broker.SessionExpiryMax, maxAge))
		}
	}
}

func applyFlags(c *Config, fs *pflag.FlagSet) error {
	for _, s := range settings(c) {
		if s.usage == "" || !fs.Changed(s.flag()) {
			continue
		}
		if s.value.Kind() == reflect.Slice {
			list, err := fs.GetStringArray(s.flag())
			if err != nil {
				return err
			}
			s.value.Set(reflect.ValueOf(list).Convert(s.value.Type()))
			continue
		}
		if err := s.set(fs.Lookup(s.flag()).Value.String()); err != nil {
			return fmt.Errorf("--%s: %w", s.flag(), err)
		}
	}
	return nil
}

// Format returns c as a YAML file from which [ReadFile] reads the same values.
func (c *Config) Format() ([]byte, error) { return yaml.Marshal(c) }
