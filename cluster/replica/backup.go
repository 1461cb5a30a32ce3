package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// A backup has a connection to each shard's leader. Each step is a frame with the shard's number, and is
// answered with an error text, which is empty if all is well:
//
//  1. Do you serve the shard? The leader syncs first, so that a slow disk shows before others wait for it.
//  2. Stop committing.
//  3. Go on. This is sent when all shards stand still, so their states are those of one moment.
//  4. Send that state. The stream comes before the answer.
const backupService = "backup"

// Backup writes all shards of the cluster to w, as they were at one moment, and the values that are shared.
// Writes wait for two round trips meanwhile, and for Timeout at most in each of a few attempts. Each shard
// needs a leader among the nodes.
//
// Backup blocks until it is done or ctx ends. With badger.ErrDamaged, the backup is usable but
// lacks what a disk has lost.
func (h *Host) Backup(ctx context.Context, w io.Writer, shards int, nodes []shard.Node, shared map[string][]byte) error {
	for began := uptime(); ; {
		attempt, cancel := context.WithCancel(ctx) // closes the connections
		leaders, err := h.cut(attempt, shards, nodes)
		if err == nil {
			defer cancel()
			return collect(badger.NewClusterBackup(w, shards, shared), leaders)
		}
		cancel()
		if !recent(began, h.cfg.patience()) || !pause(ctx, h.cfg.Timeout) {
			return err
		}
	}
}

// cut does the first three steps, and returns the connections.
func (h *Host) cut(ctx context.Context, shards int, nodes []shard.Node) ([]*conn, error) {
	leaders, errs := make([]*conn, shards), make([]error, shards)
	for step := range 3 {
		var all sync.WaitGroup
		for n := range shards {
			all.Go(func() {
				if step == 0 {
					leaders[n], errs[n] = h.findLeader(ctx, n, nodes)
				} else {
					errs[n] = ask(leaders[n], n)
				}
			})
		}
		all.Wait()
		for n, err := range errs {
			if err != nil {
				return nil, fmt.Errorf("shard %d: %w", n, err)
			}
		}
	}
	return leaders, nil
}

func (h *Host) findLeader(ctx context.Context, n int, nodes []shard.Node) (*conn, error) {
	for _, node := range nodes {
		c, err := h.cfg.dial(ctx, node.Address, backupService)
		if err != nil {
			continue
		}
		if ask(c, n) == nil {
			return c, nil
		}
		c.close()
	}
	return nil, errors.New("no node serves it; see 'holdfast nodes'")
}

// ask does one step.
func ask(c *conn, n int) error {
	if err := c.send(append(c.frame(), byte(n))); err != nil {
		return err
	}
	_, err := readAnswer(c, nil)
	return err
}

// collect does the last step, for one shard after the other.
func collect(b *badger.ClusterBackup, leaders []*conn) (damaged error) {
	for n, c := range leaders {
		c.limit = streamPatience
		var about note
		err := c.send(append(c.frame(), byte(n)))
		if err == nil {
			err = b.AddShard(&streamReader{c: c})
		}
		if err == nil {
			about, err = readAnswer(c, nil)
		}
		if err != nil {
			return fmt.Errorf("shard %d on %s: %w", n, shard.PeerOf(c.socket), err)
		}
		if about.trouble&diskDamaged != 0 {
			damaged = fmt.Errorf("shard %d on %s: %w", n, shard.PeerOf(c.socket), badger.ErrDamaged)
		}
	}
	if err := b.End(); err != nil {
		return err
	}
	return damaged
}

// serveBackup is the leader's side of a backup.
func (h *Host) serveBackup(c *conn) {
	request, err := c.receive(maxAnswer)
	if err != nil || len(request) == 0 {
		return
	}
	var about note
	err = ErrNotLeader
	if g := h.group(int(request[0])); g != nil {
		m := g.member.Load()
		err = m.use(h.ctx, func(ctx context.Context) error { return m.sendBackup(ctx, c) })
	}
	if errors.Is(err, badger.ErrDamaged) {
		about.trouble, err = diskDamaged, nil
	}
	_ = c.send(appendAnswer(c.frame(), about, nil, err)) // the other node notices
}

func (m *member) sendBackup(ctx context.Context, c *conn) error {
	defer context.AfterFunc(ctx, c.close)()
	t := m.serving.Load()
	confirm := func() error {
		if t.until.Load() == 0 || !t.holds() {
			return ErrNotLeader
		}
		return c.send(appendAnswer(c.frame(), note{}, nil, nil))
	}
	next := func() error {
		_, err := c.receive(maxAnswer)
		return err
	}
	if t == nil {
		return ErrNotLeader
	}
	if err := steps(m.data.Sync, confirm, c.idle, next); err != nil {
		return err
	}
	c.limit = m.cfg.Timeout
	stream := c.stream(nil)
	w := lateWriter{stream, sync.OnceValue(func() error {
		c.limit = streamPatience
		return steps(c.idle, next)
	})}
	err := m.data.Backup(ctx, w, func() error { return steps(confirm, next, confirm) })
	if err == nil || errors.Is(err, badger.ErrDamaged) {
		return errors.Join(err, stream.end())
	}
	return err
}

// steps calls the functions until one fails.
func steps(all ...func() error) error {
	for _, f := range all {
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// lateWriter waits for its turn before it writes.
type lateWriter struct {
	w    io.Writer
	turn func() error
}

// Write implements io.Writer.
func (l lateWriter) Write(b []byte) (int, error) {
	if err := l.turn(); err != nil {
		return 0, err
	}
	return l.w.Write(b)
}
