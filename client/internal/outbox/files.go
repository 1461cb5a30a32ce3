package outbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/internal/disk"
)

const (
	format     = 1
	headerSize = 8
)

func (o *Outbox) path(number uint64) string {
	return filepath.Join(o.dir, fmt.Sprintf("%016x.msg", number))
}

func (o *Outbox) store(e *Entry) error {
	if o.dir == "" {
		return nil
	}
	b := append(make([]byte, headerSize, headerSize+len(e.encoded)), e.encoded...)
	b[4] = format
	if e.Released {
		b[5] = 1
	}
	binary.BigEndian.PutUint16(b[6:], uint16(e.PacketID))
	binary.BigEndian.PutUint32(b, crc32.ChecksumIEEE(b[4:]))
	return disk.Write(o.path(e.Number), b)
}

// erase does not wait for the disk: a file that comes back is only sent again.
func (o *Outbox) erase(e *Entry) error {
	if o.dir == "" {
		return nil
	}
	return os.Remove(o.path(e.Number))
}

// Load makes a new Outbox durable, and reads the messages in dir, even if they exceed the bounds.
// A damaged file gets ".damaged" added to its name, and report is told.
func (o *Outbox) Load(dir string, report func(error)) error {
	o.dir = dir
	files, err := os.ReadDir(dir) // sorted by name, and so by number
	if err != nil {
		return err
	}
	for _, f := range files {
		digits, _, _ := strings.Cut(f.Name(), ".")
		number, err := strconv.ParseUint(digits, 16, 63)
		if err != nil || number == 0 {
			continue
		}
		o.last = max(o.last, number)
		switch path := filepath.Join(dir, f.Name()); path {
		case o.path(number) + disk.Unfinished: // Add has not returned for it
			err = os.Remove(path)
		case o.path(number):
			if err = o.load(number); errors.Is(err, ErrDamaged) {
				report(fmt.Errorf("%w: it is kept as %s.damaged", err, path))
				err = os.Rename(path, path+".damaged")
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *Outbox) load(number uint64) error {
	b, err := os.ReadFile(o.path(number))
	if err != nil {
		return err
	}
	if len(b) < headerSize || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[4:]) {
		return ErrDamaged
	}
	if b[4] != format {
		return fmt.Errorf("%s has format %d, which needs a newer version of the client", o.path(number), b[4])
	}
	id := packet.PacketID(binary.BigEndian.Uint16(b[6:]))
	e, err := Parse(b[headerSize:])
	if err != nil || id == 0 || id > conn.MaxPacketID {
		return ErrDamaged
	}
	if o.used[id] { // the older message was complete, or its identifier would not have been free
		if err := o.Remove(o.entries[slices.IndexFunc(o.entries, func(e *Entry) bool { return e.PacketID == id })]); err != nil {
			return err
		}
	}
	e.Number, e.PacketID, e.Released, e.Dup = number, id, b[5] == 1, e.QoS > packet.AtMostOnce
	e.Cleared = true // if the server holds the identifier, it is taken to be for this message
	o.lastID = id
	o.append(e)
	return nil
}
