package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/internal/promise"
)

//go:generate go test -count=1 -run ^TestKeysArePromised$ -update .

// The keys of the configuration file and of profiles must stay, and so must the environment
// variables.
func TestKeysArePromised(t *testing.T) {
	offered := []string{FileEnv}
	for _, s := range settings(Default()) {
		offered = append(offered, s.name+" "+s.env())
	}
	offered = append(offered, keys("apps.NAME", reflect.TypeFor[App]())...)
	offered = append(offered, keys("bridges", reflect.TypeFor[Bridges]())...)
	offered = append(offered, keys("webhooks", reflect.TypeFor[Webhooks]())...)
	offered = append(offered, keys("profile", reflect.TypeFor[Native]())...)
	promise.Check(t, "keys.txt", offered, *update)
}

// keys returns the keys below above, whose value has type typ. NAME stands for any key of a map.
func keys(above string, typ reflect.Type) (names []string) {
	if typ.Kind() == reflect.Map && typ.Elem().Kind() == reflect.Struct {
		return keys(above+".NAME", typ.Elem())
	}
	if typ.Kind() != reflect.Struct {
		return []string{above}
	}
	for f := range typ.Fields() {
		key, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		names = append(names, keys(above+"."+key, f.Type)...)
	}
	return names
}
