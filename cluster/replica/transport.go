package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// transport sends a Raft's requests. Each request has a connection to itself until it is answered, so a
// heartbeat never waits behind entries.
type transport struct {
	r         *Raft
	requests  chan raft.RPC
	heartbeat func(raft.RPC) // set before anything is received

	mu   sync.Mutex
	idle map[raft.ServerID][]*conn
}

var _ raft.WithPreVote = (*transport)(nil)

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// LocalAddr implements raft.Transport.
func (t *transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.r.id) }

// EncodePeer implements raft.Transport.
func (t *transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport.
func (t *transport) SetHeartbeatHandler(f func(raft.RPC)) { t.heartbeat = f }

// AppendEntriesPipeline implements raft.Transport. A shard has one batch under way, so it needs no
// pipeline. The library's can block for ever when a follower refuses an entry.
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return len(q.Entries) == 0 && q.PrevLogEntry == 0 && q.LeaderCommitIndex == 0
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	r, asked, limit := t.r, uptime(), t.r.cfg.patience()
	if isHeartbeat(q) {
		limit = r.cfg.Timeout
	}
	n, err := t.call(id, kindAppend, q, a, limit)
	if err != nil && !isHeartbeat(q) {
		t.awaitPeer(id, q.Term)
	}
	if err != nil || !a.Success || a.Term != q.Term {
		return err
	}
	if recent(asked, maxSkew/4) {
		r.clocks.note(id, n.wall)
	}
	r.peers.update(id, q.Term, func(p *peer) {
		p.asked, p.trouble = max(p.asked, asked), n.trouble
		if isHeartbeat(q) {
			return
		}
		if p.match, p.copying = q.PrevLogEntry+uint64(len(q.Entries)), 0; p.match >= q.LeaderCommitIndex {
			p.level = asked
		}
	})
	if n := len(q.Entries); r.shard != nil && n > 0 {
		t.spare(q.Entries[n-1].Index)
	}
	return nil
}

// spareStep is by how much spare can delay a commit, twice at most.
const spareStep = 20 * time.Millisecond

// spare lets a follower rest that has just stored the entry sent, if others were faster to form the
// majority. It then takes several entries with one sync. The rest ends when the others fall behind.
func (t *transport) spare(sent uint64) {
	r, due := t.r, sent
	for range 5 {
		if r.CommitIndex() < due || r.shard.serving.Load() == nil {
			return
		}
		if due = r.LastIndex(); due > sent+cachedEntries/2 || !pause(r.ctx, spareStep) {
			return
		}
	}
}

// awaitPeer waits until a heartbeat shows that a member can store entries again. The library would
// double its pauses up to 10 s, and leave a member that has come back without entries for that long.
func (t *transport) awaitPeer(id raft.ServerID, term uint64) {
	r, failed := t.r, uptime()
	for r.leads(term) && slices.ContainsFunc(r.members(), func(s raft.Server) bool { return s.ID == id }) {
		if p := r.peers.get(id, term); p.asked > failed && p.trouble&disabling == 0 {
			return
		}
		pause(r.ctx, r.cfg.tick())
	}
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	n, err := t.call(id, kindVote, q, a, 2*t.r.cfg.Timeout)
	if err == nil && a.Granted && !t.r.leads(q.Term) { // a late vote is not needed, and may include a promise to this node
		t.r.peers.promise(n.promise)
	}
	return err
}

// RequestPreVote implements raft.WithPreVote. It asks again and again, because the other member may
// notice a moment later that the leader is gone. The library would wait for another Timeout or two.
func (t *transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	r := t.r
	for began := uptime(); ; {
		_, err := t.call(id, kindPreVote, q, a, r.cfg.Timeout)
		a.Granted = err == nil && a.Granted && r.peers.back(r.id, id, r.cfg.Timeout/2)
		if a.Granted || a.Term > q.Term || !recent(began, r.cfg.Timeout) {
			return err
		}
		wait := r.cfg.tick() / 2
		if err != nil {
			wait *= 4
		}
		if !pause(r.ctx, wait) || r.State() != raft.Candidate || r.CurrentTerm() >= q.Term {
			return err
		}
	}
}

// TimeoutNow implements raft.Transport.
func (t *transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	_, err := t.call(id, kindTimeoutNow, q, a, t.r.cfg.Timeout)
	return err
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) (err error) {
	if m := t.r.shard; m != nil {
		err = m.sendSnapshot(id, q, a)
	} else {
		err = t.stream(t.r.ctx, id, q, a, func(w io.Writer) error {
			_, err := io.Copy(w, data)
			return err
		})
	}
	if err != nil {
		t.awaitPeer(id, q.Term)
	}
	return err
}

// streamPatience is how long the receiver of a stream waits. The sender verifies its tables first.
const streamPatience = 5 * time.Minute

// stream sends a snapshot at the Host's rate.
func (t *transport) stream(ctx context.Context, id raft.ServerID, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, write func(io.Writer) error) error {
	c, err := t.dial(ctx, id)
	if err != nil {
		return err
	}
	defer c.close()
	c.limit = 4 * t.r.cfg.patience() // other snapshots wait for this one
	if err := c.send(appendRequest(c.frame(), kindSnapshot, t.r.note(0), q)); err != nil {
		return err
	}
	w := c.stream(func(n int) bool { return t.r.host.rate.wait(ctx, n) })
	if err := write(w); err != nil {
		return err
	}
	if err := w.end(); err != nil {
		return err
	}
	_, err = readAnswer(c, a)
	return err
}

// call sends a request and waits for its answer. A node whose disk has stalled sends nothing, so that
// the others elect a new leader.
func (t *transport) call(id raft.ServerID, kind int, request, answer any, limit time.Duration) (n note, err error) {
	<-t.r.ready
	if err := t.r.disabled(); err != nil {
		return n, err
	}
	for {
		c := t.take(id)
		reused := c != nil
		if !reused {
			if c, err = t.dial(t.r.ctx, id); err != nil {
				return n, err
			}
		}
		c.limit = limit
		if err = c.send(appendRequest(c.frame(), kind, t.r.note(t.r.cfg.Timeout), request)); err == nil {
			n, err = readAnswer(c, answer)
		}
		if err == nil || errors.Is(err, errRefused) {
			t.put(id, c)
			return n, err
		}
		for ; c != nil; c = t.take(id) { // the others have had the same fate
			c.close()
		}
		if !reused || errors.Is(err, os.ErrDeadlineExceeded) { // otherwise the peer may only have restarted
			return n, err
		}
	}
}

func readAnswer(c *conn, answer any) (note, error) {
	b, err := c.receive(maxAnswer)
	if err != nil {
		return note{}, err
	}
	return decodeAnswer(b, answer)
}

// dial returns a connection that is closed when ctx ends.
func (t *transport) dial(ctx context.Context, id raft.ServerID) (*conn, error) {
	address := t.r.cfg.Address(string(id))
	if address == "" {
		return nil, fmt.Errorf("the address of %s is not known", id)
	}
	return t.r.cfg.dial(ctx, address, t.r.service(id))
}

func (c *Config) dial(ctx context.Context, address, service string) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	socket, err := c.Network.Dial(dialing, address, service)
	if err != nil {
		return nil, err
	}
	return newConn(ctx, socket, c.patience()), nil
}

// take returns an idle connection, or nil.
func (t *transport) take(id raft.ServerID) *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	idle := t.idle[id]
	if len(idle) == 0 {
		return nil
	}
	t.idle[id] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

// put keeps a connection for the next request. Two are enough: for entries and for heartbeats.
func (t *transport) put(id raft.ServerID, c *conn) {
	t.mu.Lock()
	keep := len(t.idle[id]) < 2
	if keep {
		t.idle[id] = append(t.idle[id], c)
	}
	t.mu.Unlock()
	if !keep {
		c.close()
	}
}
