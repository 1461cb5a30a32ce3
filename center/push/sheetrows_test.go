package push

import "testing"

// TestSheetRows reads rows as they are on disks, and nothing of one that is cut off.
func TestSheetRows(t *testing.T) {
	const stored, acks = "\x02\x05\x07\x80\x01\x50\x00\x01\x09\x02id", "\x02\x00\x06\x01\x00"
	f := fact{At: 1005, Mailbox: 7, Seq: 128, Size: 80, QoS: 1, Expires: 9}
	if a, b := appendStoredRow(nil, 2, "id", &f, 1000), appendAckRow(nil, 2, 6, 256); string(a) != stored || string(b) != acks {
		t.Errorf("got %q and %q, want %q and %q", a, b, stored, acks)
	}
	if device, h := readRow([]byte(stored), []byte(acks+acks[:3]), 2, 1000); device != "id" || h.place != f || h.sent != 1006 || h.end.At != 1256 {
		t.Errorf("got %q, %+v, want what was written", device, h)
	}
	for n := range len(stored) {
		if _, h := readRow([]byte(stored[:n]), []byte(acks), 2, 1000); h != nil {
			t.Errorf("%d bytes: got %+v, want nothing", n, h)
		}
	}
}
