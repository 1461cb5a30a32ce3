package config

import (
	"reflect"
	"slices"
)

// Reloaded says what changes when a running node reads its configuration again.
type Reloaded struct {
	// Config is the configuration that the node continues with: its own, with limits, apps and webhooks from
	// the one that was read.
	Config *Config
	// Changed names the settings whose values differ in Config.
	Changed []string
	// Restart names the settings that were changed but only take effect when the node is restarted.
	Restart []string
}

// Reload compares c, which is in effect, with next, which must be valid. The error is that of
// [Config.Validate] for the combination of both.
func (c *Config) Reload(next *Config) (Reloaded, error) {
	merged := *c
	merged.Limits, merged.Apps, merged.Webhooks = next.Limits, next.Apps, next.Webhooks
	merged.Limits.AllowFile, merged.Limits.DenyFile = c.Limits.AllowFile, c.Limits.DenyFile // their content is watched; other names need a restart
	return Reloaded{Config: &merged, Changed: differing(c, &merged), Restart: differing(&merged, next)}, merged.Validate()
}

// differing returns the names of the settings whose values differ between a and b.
func differing(a, b *Config) (names []string) {
	other := settings(b)
	for i, s := range settings(a) {
		x, y := s.value.Interface(), other[i].value.Interface()
		if !reflect.DeepEqual(x, y) && !bothEmpty(s.value, other[i].value) {
			names = append(names, s.name)
		}
	}
	slices.Sort(names)
	return names
}

// bothEmpty reports whether a and b are both lists or both maps, and empty. One may be nil.
func bothEmpty(a, b reflect.Value) bool {
	k := a.Kind()
	return (k == reflect.Slice || k == reflect.Map) && a.Len() == 0 && b.Len() == 0
}
