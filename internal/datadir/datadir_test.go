package datadir

import (
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Every setting arrives where it is used. The operator's 0, which means none, does not become the
// default.
func TestSettingsArrive(t *testing.T) {
	c := config.Default()
	c.Data = "dir"
	c.Storage = config.Storage{SyncEvery: time.Second, MaxPending: 1, MinFree: 2, MailboxAge: 3, LogMessages: 4, LogBytes: 5}
	for name, mode := range map[string]badger.SyncMode{
		config.SyncAlways: badger.SyncAlways, config.SyncInterval: badger.SyncInterval, config.SyncNever: badger.SyncNever,
	} {
		c.Storage.Sync = name
		want := badger.Options{
			Dir: "dir", Sync: mode, SyncEvery: time.Second, CommitDelay: -1, MaxPending: 1, MinFree: 2, MailboxAge: 3, LogMessages: 4, LogBytes: 5,
		}
		if got := Options(c); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
