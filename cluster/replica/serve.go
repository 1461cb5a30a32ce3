package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// serve answers the requests on a connection.
func (r *Raft) serve(c *conn) {
	for c.idle() == nil {
		if err := r.serveOne(c); err != nil {
			if errors.Is(err, errMalformed) {
				r.host.malformed.Add(1)
				r.log.Debug("malformed message from another node", "remote", shard.PeerOf(c.socket), "error", err)
			}
			return
		}
	}
}

// serveOne answers a request. It returns an error if the connection can't take another one.
func (r *Raft) serveOne(c *conn) error {
	b, err := c.receive(maxFrame)
	if err != nil {
		return err
	}
	from, request, err := decodeRequest(b)
	if err != nil {
		return err
	}
	if name, _, _ := strings.Cut(from.id, "/"); name != shard.PeerOf(c.socket) {
		return fmt.Errorf("%w: it claims to come from %q", errMalformed, from.id)
	}
	var answer any
	switch q := request.(type) {
	case *raft.AppendEntriesRequest:
		answer, err = r.serveAppend(from, q)
	case *raft.InstallSnapshotRequest:
		r.serveSnapshot(c, q)
		return io.EOF
	default:
		answer, err = r.pass(q, nil)
	}
	if a, ok := answer.(*raft.RequestPreVoteResponse); ok && a.Granted {
		a.Granted = r.peers.back(raft.ServerID(from.id), "", r.cfg.Timeout/2)
	}
	return r.answer(c, answer, err)
}

func (r *Raft) answer(c *conn, answer any, err error) error {
	_, left := r.peers.left() // after a vote, so that it covers all promises to earlier leaders
	return c.send(appendAnswer(c.frame(), r.note(left), answer, cmp.Or(r.Err(), err)))
}

func (r *Raft) serveAppend(from note, q *raft.AppendEntriesRequest) (any, error) {
	term := r.CurrentTerm()
	if q.Term < term {
		return &raft.AppendEntriesResponse{Term: term}, nil
	}
	r.peers.promise(from.promise) // before Raft accepts it
	if !isHeartbeat(q) {
		last := q.PrevLogEntry + uint64(len(q.Entries))
		if r.shard != nil {
			if err := r.shard.admit(q); err != nil {
				return nil, err
			}
		}
		// The library would also commit entries behind these, which may be those of another leader.
		q.LeaderCommitIndex = min(q.LeaderCommitIndex, last)
		return r.pass(q, nil)
	}
	r.clocks.note(raft.ServerID(from.id), from.wall)
	r.ahead.Store(r.cfg.wall().UnixMilli() - int64(from.wall))
	if q.Term > term || r.State() != raft.Follower { // only Raft's own goroutine may change these
		return r.pass(q, nil)
	}
	answers := make(chan raft.RPCResponse, 1)
	r.transport.heartbeat(raft.RPC{Command: q, RespChan: answers})
	return r.result(answers)
}

func (r *Raft) serveSnapshot(c *conn, q *raft.InstallSnapshotRequest) {
	data := &streamReader{c: c}
	if r.shard == nil {
		answer, err := r.pass(q, io.LimitReader(data, q.Size+1))
		_ = r.answer(c, answer, err) // the leader tries again
		return
	}
	c.limit = streamPatience
	err := r.shard.receiveSnapshot(q, data)
	_ = r.answer(c, &raft.InstallSnapshotResponse{Term: q.Term, Success: true}, err) // the leader tries again
	if r.shard.replaced.Load() {
		r.fail(errReplaced)
	}
}

// pass gives a request to Raft's goroutine and returns the answer.
func (r *Raft) pass(request any, data io.Reader) (any, error) {
	if err := r.disabled(); err != nil {
		return nil, err
	}
	answers := make(chan raft.RPCResponse, 1)
	select {
	case r.transport.requests <- raft.RPC{Command: request, Reader: data, RespChan: answers}:
		return r.result(answers)
	case <-time.After(r.cfg.patience()):
		return nil, errors.New("too busy")
	case <-r.ctx.Done():
		return nil, r.Err()
	}
}

func (r *Raft) result(answers <-chan raft.RPCResponse) (any, error) {
	select {
	case a := <-answers:
		return a.Response, a.Error
	case <-r.ctx.Done():
		return nil, r.Err()
	}
}
