package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Nodes call each other with JSON in HTTP POSTs, over this service of the links. Unknown fields are ignored.
const service = "cluster"

// Sizes in bytes.
const (
	maxRequest = 256 << 10 // also of an entry in the meta group's log: Raft sends 64 of them in one frame
	maxAnswer  = 1 << 20   // without a state
	maxState   = 4 * maxValueBytes
)

var errTooLarge = fmt.Errorf("too large for the cluster, which takes %d KiB at a time", maxRequest>>10)

const (
	maxCallsOfPeer = 128 // at one time
	callTimeout    = 5 * time.Second
	askTimeout     = 1500 * time.Millisecond // for questions that a node answers from memory
	retryEvery     = 100 * time.Millisecond
)

// What a request asks for.
const (
	opHello  = "hello"
	opState  = "state"
	opReport = "report" // only the leader of the meta group asks for it
	opStatus = "status"
	opOrder  = "order"

	// These are for the leader of the meta group.
	opAdmit   = "admit"
	opMove    = "move" // a member has a new address
	opDismiss = "dismiss"
	opWrite   = "write"
)

// sender is part of each request and answer.
type sender struct {
	placement.Member
	Run     string `json:"run"`
	Cluster string `json:"cluster,omitempty"` // ID and Index of its state; empty if it has none
	Index   uint64 `json:"index,omitempty"`
}

type request struct {
	From sender           `json:"from"`
	To   placement.NodeID `json:"to,omitempty"` // the member that the caller expects here
	Op   string           `json:"op"`

	Order  placement.Order `json:"order,omitzero"`
	Joiner sender          `json:"joiner,omitzero"`
	Name   string          `json:"name,omitempty"`
	Force  bool            `json:"force,omitempty"`
	Write  *write          `json:"write,omitempty"`
}

type answer struct {
	From  sender     `json:"from"`
	Error *callError `json:"error,omitempty"`

	Reach  placement.Reach    `json:"reach,omitzero"`
	Sees   []placement.NodeID `json:"sees,omitempty"`
	State  *state             `json:"state,omitempty"`
	Report placement.Report   `json:"report,omitzero"`
	Status overview.Local     `json:"status,omitzero"`
}

// errorKinds are the errors that errors.Is recognises after they have travelled.
var errorKinds = map[string]error{
	"name_taken": placement.ErrNameTaken, "no_member": placement.ErrNoMember, "unavailable": overview.ErrUnavailable,
}

// callError is an error of the node that was called.
type callError struct {
	Kind string `json:"kind,omitempty"`
	Text string `json:"text"`
}

func (e *callError) Error() string { return e.Text }
func (e *callError) Unwrap() error { return errorKinds[e.Kind] }

func newCallError(err error) *callError {
	e := &callError{Text: err.Error()}
	for kind, known := range errorKinds {
		if errors.Is(err, known) {
			e.Kind = kind
		}
	}
	return e
}

// calls carries requests and answers.
type calls struct {
	server    *http.Server
	transport *http.Transport
	answering sync.WaitGroup

	mu     sync.Mutex // guards the rest
	byPeer map[string]int
	closed bool
}

type peerKey struct{}

func newCalls(c *Cluster) *calls {
	return &calls{
		byPeer: make(map[string]int),
		server: &http.Server{
			Handler: http.HandlerFunc(c.serveCall), ErrorLog: slog.NewLogLogger(c.log.Handler(), slog.LevelDebug),
			ReadTimeout: callTimeout, WriteTimeout: 2 * callTimeout, IdleTimeout: time.Minute, MaxHeaderBytes: 4096,
			ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
				return context.WithValue(ctx, peerKey{}, shard.PeerOf(conn))
			},
		},
		transport: &http.Transport{
			DisableCompression: true, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 4096,
			DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
				return c.network.Dial(c.ctx, address, service)
			},
		},
	}
}

func (cs *calls) begin(peer string) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed || cs.byPeer[peer] >= maxCallsOfPeer {
		return false
	}
	cs.byPeer[peer]++
	cs.answering.Add(1)
	return true
}

func (cs *calls) end(peer string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byPeer[peer]--; cs.byPeer[peer] == 0 {
		delete(cs.byPeer, peer)
	}
	cs.answering.Done()
}

func (cs *calls) close() {
	cs.mu.Lock()
	cs.closed = true
	cs.mu.Unlock()
	_ = cs.server.Close()
	cs.answering.Wait()
}

func (c *Cluster) serveCall(w http.ResponseWriter, r *http.Request) {
	peer, _ := r.Context().Value(peerKey{}).(string)
	if !c.calls.begin(peer) {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	defer c.calls.end(peer)
	var req request
	if err := decode(r.Body, maxRequest, &req); err != nil || req.From.ID.Name() != peer || !req.From.valid() {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if req.To != "" && req.To != c.self.ID { // so that the caller looks the name up again
		w.Header().Set("Connection", "close")
	}
	ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
	defer cancel()
	a, err := c.answer(ctx, req)
	if err != nil {
		a.Error = newCallError(err)
	}
	a.From = c.sender()
	_ = json.NewEncoder(w).Encode(a) // the caller notices
}

// call sends a request to the node with that gossip address. If the node answers with an error, that is a
// *callError.
func (c *Cluster) call(ctx context.Context, address string, req request) (a answer, err error) {
	req.From = c.sender()
	body, err := json.Marshal(req)
	if err != nil {
		return a, err
	}
	if len(body) > maxRequest {
		return answer{Error: newCallError(errTooLarge)}, errTooLarge
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/", bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	post.URL.Host = linkAddress(address)
	resp, err := c.calls.transport.RoundTrip(post)
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	most := int64(maxAnswer)
	if req.Op == opState || req.Op == opAdmit {
		most = maxState
	}
	if err := decode(resp.Body, most, &a); err != nil || !a.From.valid() {
		return answer{}, fmt.Errorf("%s gives no valid answer (%s)", address, resp.Status)
	}
	if req.To != "" && a.From.ID != req.To {
		return answer{}, fmt.Errorf("another node is at %s", address)
	}
	if s := c.states.load(); s != nil && req.Op != opState && a.From.Cluster == s.ID && a.From.Index > s.Index {
		offer(c.ahead, address)
	}
	if a.Error != nil {
		return a, a.Error
	}
	return a, nil
}

// ask is call for what a node answers at once.
func (c *Cluster) ask(ctx context.Context, address string, req request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return c.call(ctx, address, req)
}

func (c *Cluster) sender() sender {
	from := sender{Member: c.self, Run: c.run}
	if s := c.states.load(); s != nil {
		from.Cluster, from.Index = s.ID, s.Index
	}
	return from
}

var validID = regexp.MustCompile(`^[^/]+/[a-z0-9]{1,32}$`)

func (s sender) valid() bool {
	return validID.MatchString(string(s.ID)) && link.ValidName(s.ID.Name()) && len(s.Address) < 300 && linkAddress(s.Address) != ""
}

func decode(r io.Reader, most int64, v any) error {
	text, err := io.ReadAll(io.LimitReader(r, most))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}

// linkAddress returns the address of the links that belong to a gossip address, or "" if that is none.
func linkAddress(gossip string) string {
	host, port, _ := net.SplitHostPort(gossip)
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, strconv.FormatUint(n+1, 10))
}
