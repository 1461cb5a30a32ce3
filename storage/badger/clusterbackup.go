package badger

import (
	"io"
	"maps"
	"slices"
)

// Keys that only the backup of a cluster has; see the package comment.
var (
	shardsKey    = []byte("cn")
	nextShardKey = []byte("cs")
	sharedPrefix = []byte("cv")
)

// ClusterBackup joins the backups of a cluster's shards into one, which RestoreShards reads.
type ClusterBackup struct{ w *backupWriter }

// NewClusterBackup begins a backup. shared are the values that the cluster keeps outside its shards.
func NewClusterBackup(w io.Writer, shards int, shared map[string][]byte) *ClusterBackup {
	b := newBackupWriter(w)
	b.buf[len(backupMagic)] = clusterBackupVersion
	_ = b.add(frame{key: shardsKey, value: appendNumber(nil, uint64(shards))}) // later writes return the error again
	for _, key := range slices.Sorted(maps.Keys(shared)) {
		_ = b.add(frame{key: slices.Concat(sharedPrefix, []byte(key)), value: shared[key]})
	}
	return &ClusterBackup{b}
}

// AddShard verifies and adds the next shard, as Copy.Backup has written it.
func (b *ClusterBackup) AddShard(r io.Reader) error {
	if err := b.w.add(frame{key: nextShardKey}); err != nil {
		return err
	}
	return readBackup(r, b.w.add)
}

// AddBatch adds a batch from its log to the last shard.
func (b *ClusterBackup) AddBatch(batch []byte) error {
	changes, err := decodeChanges(batch)
	for _, c := range changes {
		if c.deleted {
			c.until = 1
		}
		if err := b.w.add(frame{key: []byte(c.key), value: c.value, until: c.until}); err != nil {
			return err
		}
	}
	return err
}

// End completes the backup.
func (b *ClusterBackup) End() error { return b.w.end() }
