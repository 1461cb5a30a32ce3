package mqtt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// clusterPlayer plays one script on a cluster.
type clusterPlayer struct {
	t        *testing.T
	stage    *clusterStage
	listener int
	app      string
	counters bool          // compare them
	wait     time.Duration // for each answer

	clients map[string]*client
	ids     []string // Client Identifiers, in the order of their first use
	dialed  int
	before  map[string]int64 // counters
}

// play returns the first difference from the transcript.
func (p *clusterPlayer) play(s script) error {
	p.clients, p.before = make(map[string]*client), p.stage.counters(p.app)
	// These scripts have Client Identifiers in other places than id=, so the hash decides on their shards.
	keepIDs := s.contains(`"MQ`) || s.contains("inbox/") || s.contains("response-info")
	for _, step := range s.steps {
		line := step.line
		if !keepIDs {
			line = p.placeClient(line)
		}
		if err := p.step(line, step.wants); err != nil {
			return fmt.Errorf("%s\n%w", step.line, err)
		}
	}
	if err := p.stage.settle(); err != nil {
		return err
	}
	return p.nothingElse()
}

var clientID = regexp.MustCompile(`^(\S+ connect .*\bid=)(\w{1,8})( .*|)$`)

// placeClient changes the Client Identifier of a connect command. Each new one is in the next shard.
func (p *clusterPlayer) placeClient(line string) string {
	m := clientID.FindStringSubmatch(line)
	if m == nil {
		return line
	}
	if !slices.Contains(p.ids, m[2]) {
		p.ids = append(p.ids, m[2])
	}
	return m[1] + p.stage.ClientID(m[2]+"x", p.listener+slices.Index(p.ids, m[2])) + m[3]
}

// step executes a command, and waits for its answers.
func (p *clusterPlayer) step(line string, wants []string) error {
	w := strings.Fields(line)
	if len(w) == 0 || w[0] == "#" || w[0] == "config" {
		return nil
	}
	var err error
	switch w[0] {
	case "stats":
		return p.stats(w[1:], wants[len(wants)-1])
	case "shutdown":
		p.stage.shutdown()
	case "advance":
		d, _ := time.ParseDuration(w[1]) // TestScripts checks it
		err = p.stage.advance(d)
	default:
		err = (&player{t: p.t, stage: dialer{p: p}, clients: p.clients}).command(line)
	}
	if err != nil {
		return err
	}
	if err := p.expect(wants, w[0] == "advance"); err != nil {
		return err
	}
	if w[0] != "advance" && !answered(w, wants) {
		if err := p.stage.settle(); err != nil {
			return err
		}
	}
	return p.nothingElse()
}

// dialer is the stage for the commands of clients.
type dialer struct {
	stage
	p *clusterPlayer
}

// newClient goes round the nodes. It skips one each time, so that a client seldom arrives at its home's node.
func (d dialer) newClient(v packet.Version) *client {
	d.p.dialed++
	return d.p.stage.dial(d.p.t, 2*d.p.dialed, d.p.listener, v)
}

// answered reports whether the answers show that a command has had its whole effect.
func answered(command, wants []string) bool {
	answers := map[string]string{"connect": "CONNACK", "sub": "SUBACK", "unsub": "UNSUBACK", "ping": "PINGRESP", "pubrel": "PUBCOMP", "pub": "PUB(ACK|REC)"}
	if len(command) < 2 || answers[command[1]] == "" {
		return false
	}
	all := strings.Join(wants, "\n")
	ok, _ := regexp.MatchString("(?m)^"+command[0]+" < "+answers[command[1]], all)
	return ok && !strings.Contains(all, "< EOF")
}

func (p *clusterPlayer) expect(wants []string, clockRan bool) error {
	var got []string
	for _, want := range wants {
		name, _, _ := strings.Cut(want, " < ")
		wait := p.wait
		if slices.ContainsFunc(got, func(g string) bool { return strings.HasSuffix(g, "< nothing") }) {
			wait = time.Millisecond
		}
		line := "EOF"
		if c := p.clients[name]; c != nil {
			line = c.lineWithin(wait)
		}
		if line == "EOF" {
			delete(p.clients, name)
		}
		got = append(got, name+" < "+line)
	}
	if clockRan {
		got, wants = withoutTravelTime(got), withoutTravelTime(wants)
	}
	if !sameButLatePing(got, wants) {
		return fmt.Errorf("got  %s\nwant %s", strings.Join(got, "\n     "), strings.Join(wants, "\n     "))
	}
	return nil
}

var expiryLeft = regexp.MustCompile(` expiry=\d+`)

// withoutTravelTime removes what depends on how far the fake clock runs while messages are between shards: the time
// that they have left, and the order of different topics.
func withoutTravelTime(lines []string) []string {
	var out []string
	for _, line := range lines {
		out = append(out, expiryLeft.ReplaceAllString(line, " expiry"))
	}
	topic := func(line string) string {
		_, rest, _ := strings.Cut(line, " < PUBLISH ")
		name, _, _ := strings.Cut(rest, " ")
		return name
	}
	slices.SortStableFunc(out, func(a, b string) int { return strings.Compare(topic(a), topic(b)) })
	return out
}

// sameButLatePing reports whether the lines are equal, except that a PINGRESP may come later than wanted. In a cluster
// it also waits for packets that were sent right behind its PINGREQ.
func sameButLatePing(got, wants []string) bool {
	isPing := func(line string) bool { return strings.HasSuffix(line, "< PINGRESP") }
	is, wanted := slices.IndexFunc(got, isPing), slices.IndexFunc(wants, isPing)
	if 0 <= wanted && wanted < is {
		got = slices.Insert(slices.Delete(slices.Clone(got), is, is+1), wanted, got[is])
	}
	return slices.Equal(got, wants)
}

func (p *clusterPlayer) nothingElse() error {
	for name, c := range p.clients {
		if c.frozen {
			continue
		}
		if f, ok, ended := c.next(); ok {
			return fmt.Errorf("got %s < %s, want nothing more", name, render(f, c.version))
		} else if ended {
			return fmt.Errorf("got %s < EOF, want nothing more", name)
		}
	}
	return nil
}

// stats waits until the counters are as wanted.
func (p *clusterPlayer) stats(names []string, want string) error {
	for end := time.Now().Add(p.wait); ; {
		if err := p.stage.settle(); err != nil {
			return err
		}
		got := p.stage.stats(p.app, names, p.before)
		if got == want || !p.counters {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
