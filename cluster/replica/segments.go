package replica

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentList is raft-wal's list of its files, with a repair. The library seals a full file by writing
// an index to it, and lists the next file a moment later. After a crash in between, it would refuse all
// entries for ever.
type segmentList struct{ metadb.BoltMetaDB }

// Load implements types.MetaStore.
func (s *segmentList) Load(dir string) (types.PersistentState, error) {
	state, err := s.BoltMetaDB.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return state, err
	}
	tail := &state.Segments[len(state.Segments)-1]
	w, err := segment.NewFiler(dir, fs.New()).RecoverTail(*tail)
	if errors.Is(err, os.ErrNotExist) { // the library creates it
		return state, nil
	} else if err != nil {
		return state, err
	}
	defer w.Close()
	path := filepath.Join(dir, segment.FileName(*tail))
	if err := syncPath(path); err != nil { // the process may have died before it did that
		return state, err
	}
	sealed, indexAt, err := w.Sealed()
	if !sealed || err != nil {
		return state, err
	}
	if torn, err := dropTornIndex(path, int64(indexAt), w.LastIndex()+1-tail.BaseIndex); torn || err != nil {
		return state, err
	}
	next := *tail
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), w.LastIndex(), indexAt
	next.ID, next.BaseIndex, next.MinIndex = state.NextSegmentID, tail.MaxIndex+1, tail.MaxIndex+1
	state.Segments = append(state.Segments, next)
	state.NextSegmentID++
	return state, s.CommitState(state)
}

// dropTornIndex erases the header of an index that lists other entries than those that the file has.
// The write that sealed the file was cut short then.
func dropTornIndex(path string, indexAt int64, entries uint64) (torn bool, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	header := make([]byte, 8) // a kind, three zeros, and a length: 4 bytes for each entry
	at := indexAt - int64(len(header))
	if _, err := f.ReadAt(header, at); err != nil || uint64(binary.LittleEndian.Uint32(header[4:])) == 4*entries {
		return false, err
	}
	clear(header)
	_, err = f.WriteAt(header, at)
	return true, errors.Join(err, f.Sync())
}
