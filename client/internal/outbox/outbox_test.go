package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-mqtt/holdfast/client/conn"
)

// stored is a file of format 1, which every later version must read: "x" to "a", with QoS 2 and
// Packet Identifier 7, released.
const stored = "\xe2\x91\x4e\xb7\x01\x01\x00\x07\x34\x07\x00\x01a\x00\x01\x00x"

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"0000000000000001.msg":     stored, // complete, but its removal did not reach the disk
		"0000000000000002.msg":     stored[:len(stored)-1] + "y",
		"0000000000000003.msg":     "",
		"0000000000000004.msg":     stored,
		"0000000000000005.msg.tmp": stored[:5],
		"notes.txt":                "not ours",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []int{2, 0} { // damage is reported once
		var damaged []error
		o := New(1, 1)
		if err := o.Load(dir, func(err error) { damaged = append(damaged, err) }); err != nil || len(damaged) != want {
			t.Fatalf("got %v and %v, want %d damaged files", err, damaged, want)
		}
		if e := o.After(0); e.Number != 4 || e.PacketID != 7 || !e.Released || e.Topic != "a" || string(e.Payload) != "x" || o.After(4) != nil {
			t.Errorf("got %+v, want message 4 alone", e)
		}
	}
	if files, _ := os.ReadDir(dir); len(files) != 4 {
		t.Errorf("got %v, want the message, the damaged ones and the notes", files)
	}
}

func TestIdentifierInUseIsSkipped(t *testing.T) {
	o, stuck := New(2, 1), new(Entry)
	_ = o.Add(stuck)
	for range conn.MaxPacketID + 2 {
		e := new(Entry)
		if err := errors.Join(o.Add(e), o.Remove(e)); err != nil || e.PacketID <= stuck.PacketID || e.PacketID > conn.MaxPacketID || o.After(0) != stuck {
			t.Fatalf("got Packet Identifier %d beside %d, %v", e.PacketID, stuck.PacketID, err)
		}
	}
}
