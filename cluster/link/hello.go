package link

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"regexp"
)

const maxHello = 4096

// Versions is a range of versions of everything that nodes say to each other. Two nodes work together if
// their ranges overlap. A release that raises Newest must still speak the version before it.
type Versions struct {
	Oldest int `json:"oldest"`
	Newest int `json:"newest"`
}

func (v Versions) overlap(w Versions) bool { return min(v.Newest, w.Newest) >= max(v.Oldest, w.Oldest) }

// Current is what this release speaks. A service sends what version 2 has added only on a connection of that version.
var Current = Versions{Oldest: 1, Newest: 2}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// ValidName reports whether a node may have this name: up to 63 letters, digits, dots, dashes and
// underscores, the first a letter or digit.
func ValidName(name string) bool { return validName.MatchString(name) }

// hello is what a node says about itself.
type hello struct {
	Node      string   `json:"node"`
	Cluster   string   `json:"cluster"`
	ClusterID string   `json:"cluster_id,omitempty"` // empty until the node has joined
	Shards    int      `json:"shards"`
	KeyHash   []byte   `json:"key_hash,omitempty"`
	Versions  Versions `json:"versions"`
	Service   string   `json:"service,omitempty"` // empty in an answer if nobody listens to it
	Refused   string   `json:"refused,omitempty"` // only in an answer
}

func (n *Network) hello(service string) hello {
	h := hello{Node: n.cfg.Node, Cluster: n.cfg.Cluster, Shards: n.cfg.Shards, Versions: n.cfg.Versions, Service: service}
	if len(n.cfg.Key) > 0 {
		mac := hmac.New(sha256.New, n.cfg.Key)
		mac.Write([]byte("holdfast gossip key"))
		h.KeyHash = mac.Sum(nil)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h.ClusterID = n.clusterID
	return h
}

// agree returns the version that two nodes speak with each other, or a *Refusal. The reason names both,
// because both log it.
func agree(a, b hello) (int, error) {
	switch {
	case !ValidName(b.Node):
		return 0, refuse("%.70q is not a valid node name", b.Node)
	case !a.Versions.overlap(b.Versions):
		return 0, refuse("%s speaks versions %d to %d of the cluster protocol and %s speaks %d to %d: upgrade all nodes one release at a time",
			a.Node, a.Versions.Oldest, a.Versions.Newest, b.Node, b.Versions.Oldest, b.Versions.Newest)
	case a.Cluster != b.Cluster:
		return 0, refuse("%s has the cluster name %q and %s has %.70q: check cluster.name and --join", a.Node, a.Cluster, b.Node, b.Cluster)
	case !hmac.Equal(a.KeyHash, b.KeyHash):
		return 0, refuse("%s and %s have different gossip keys: give all nodes the same gossip.key", a.Node, b.Node)
	case a.Shards != b.Shards:
		return 0, refuse("%s has %d shards and %s has %d: give all nodes the same cluster.shards", a.Node, a.Shards, b.Node, b.Shards)
	case a.ClusterID != "" && b.ClusterID != "" && a.ClusterID != b.ClusterID:
		return 0, refuse("%s and %s belong to clusters that were formed separately: check --join; a node needs an empty data directory to join another cluster", a.Node, b.Node)
	}
	return min(a.Versions.Newest, b.Versions.Newest), nil
}

// meet checks the other node's hello, and notes in c who it is.
func (c *conn) meet(ours, theirs hello) (err error) {
	if c.version, err = agree(ours, theirs); err != nil {
		return err
	}
	c.peer = theirs.Node
	return c.checkCertificate()
}

// call greets the node that c was dialled to.
func (n *Network) call(c *conn, service string) error {
	if err := n.secure(c, true); err != nil {
		return err
	}
	ours := n.hello(service)
	sent := writeHello(c, ours) // if the peer has closed, its reason may still be there to read
	theirs, err := readHello(c)
	switch {
	case err != nil:
		return explainTLS(err)
	case sent != nil:
		return sent
	case theirs.Refused != "":
		return &Refusal{Reason: theirs.Refused, Versions: theirs.Cluster == ours.Cluster && !ours.Versions.overlap(theirs.Versions)}
	}
	if err := c.meet(ours, theirs); err != nil {
		return err
	}
	if theirs.Service != service {
		return ErrNoService
	}
	return nil
}

// answer greets a node that has called, and returns the listener that it asks for.
func (n *Network) answer(c *conn) (*listener, error) {
	if err := n.secure(c, false); err != nil {
		return nil, err
	}
	theirs, err := readHello(c)
	if err != nil {
		return nil, err
	}
	ours := n.hello("")
	n.mu.Lock()
	l := n.services[theirs.Service]
	n.mu.Unlock()
	switch err = c.meet(ours, theirs); {
	case err != nil:
		ours.Refused = err.Error()
	case l == nil:
		err = ErrNoService
	default:
		ours.Service = l.service
	}
	return l, errors.Join(err, writeHello(c, ours))
}

func writeHello(w io.Writer, h hello) error {
	body, err := json.Marshal(h)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	}
	return err
}

func readHello(r io.Reader) (h hello, err error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return h, err
	}
	if size > maxHello {
		return h, refuse("the peer announces a hello of %d bytes, and %d are allowed", size, maxHello)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return h, err
	}
	if err := json.Unmarshal(body, &h); err != nil {
		return h, refuse("the peer's hello is malformed: %v", err)
	}
	return h, nil
}
