package miop

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
)

// fault is a violation of the protocol that the codec cannot detect. It is an error.
type fault uint8

const (
	faultOrder     fault = iota // a frame that is not allowed at this point
	faultDirection              // a frame that only servers send
	faultVersion                // a change between versions with and without opcodes on one connection
	faultLegacy                 // versions 0-4, which are not allowed
	faultAck                    // the ack of an upload is too long for the response
	faultSize                   // too large a frame before the first bind
	faultBinds                  // too many binds
	faults
)

var faultTexts = [faults]struct{ name, text string }{
	faultOrder:     {"order", "frame does not belong here"},
	faultDirection: {"direction", "only servers send this frame"},
	faultVersion:   {"version_change", "version changes on the connection"},
	faultLegacy:    {"legacy", "versions 0 to 4 are not let in"},
	faultAck:       {"ack_size", "ack is too long to be answered"},
	faultSize:      {"size", "frame is too large without a bind"},
	faultBinds:     {"binds", "too many binds on one connection"},
}

// Error returns a description.
func (f fault) Error() string { return faultTexts[f].text }

// uncertain is something whose meaning is not known for certain, or that perhaps no client sends.
type uncertain uint8

const (
	uncertainC          uncertain = iota // prop c of a bind
	uncertainAuthType                    // prop authtype
	uncertainRebind                      // Rebind
	uncertainHandshake                   // Handshake
	uncertainUpload                      // UploadData
	uncertainUploadUser                  // UploadData without u
	uncertainLegacy                      // a bind of versions 0-4
	uncertainUnbindAll                   // Unbind without u
	uncertainAckNone                     // MsgAck with the number 0 or none
	uncertainAckUnknown                  // MsgAck for a delivery that is not in flight
	uncertains
)

var uncertainNames = [uncertains]string{
	uncertainC: "bind_c", uncertainAuthType: "bind_authtype", uncertainRebind: "rebind", uncertainHandshake: "handshake",
	uncertainUpload: "upload", uncertainUploadUser: "upload_without_user", uncertainLegacy: "bind_legacy",
	uncertainUnbindAll: "unbind_all", uncertainAckNone: "ack_none", uncertainAckUnknown: "ack_unknown",
}

type serverStats struct {
	binds          atomic.Uint64
	refused        atomic.Uint64
	tooManyApps    atomic.Uint64
	overloaded     atomic.Uint64
	timeouts       atomic.Uint64
	unacknowledged atomic.Uint64
	uploads        atomic.Uint64
	uploadsRefused atomic.Uint64
	codecFaults    [packet.Faults]atomic.Uint64
	faults         [faults]atomic.Uint64
	uncertain      [uncertains]atomic.Uint64
}

// Stats contains a Server's counters since it was created.
type Stats struct {
	Binds           uint64 // accepted binds, including Rebinds
	Refused         uint64 // binds answered with an r other than 0
	Unauthenticated uint64 // of these, clients with wrong credentials
	TooManyApps     uint64 // of these, clients for whose appid no further App may be created
	Overloaded      uint64 // connections closed without an answer to a bind, because of overload or an internal error
	Timeouts        uint64 // connections closed because the client was too slow or silent
	Unacknowledged  uint64 // connections closed because the client acknowledged nothing
	Denied          uint64 // uploads that the client was not allowed to make
	Uploads         uint64 // accepted uploads
	UploadsRefused  uint64 // uploads answered with r:1

	AuthTime  time.Duration          // total time for authentication
	Frames    [packet.Opcodes]uint64 // received frames, by packet.Frame.Kind
	Malformed map[string]uint64      // connections closed because of a violation of the protocol, by its kind
	Uncertain map[string]uint64      // uncertain events, by their kind
}

// Stats returns the server's counters.
func (srv *Server) Stats() Stats {
	s, front := &srv.stats, srv.front.Stats()
	st := Stats{
		Binds: s.binds.Load(), Refused: s.refused.Load(), Unauthenticated: front.Denied + front.Failed,
		TooManyApps: s.tooManyApps.Load(), Overloaded: s.overloaded.Load() + front.TurnedAway + front.Unavailable, Timeouts: s.timeouts.Load(), Unacknowledged: s.unacknowledged.Load(),
		Denied: front.Forbidden, Uploads: s.uploads.Load(), UploadsRefused: s.uploadsRefused.Load(),
		AuthTime:  front.Took,
		Malformed: make(map[string]uint64), Uncertain: make(map[string]uint64),
	}
	for f := range s.codecFaults {
		st.Malformed[packet.Fault(f).Name()] = s.codecFaults[f].Load()
	}
	for f := range s.faults {
		st.Malformed[faultTexts[f].name] = s.faults[f].Load()
	}
	for u := range s.uncertain {
		st.Uncertain[uncertainNames[u]] = s.uncertain[u].Load()
	}
	for _, ls := range srv.loops {
		for k := range ls.frames {
			st.Frames[k] += ls.frames[k].Load()
		}
	}
	return st
}

func count(n *atomic.Uint64) { n.Add(1) }

// wonder counts and logs an uncertain event.
func (c *conn) wonder(u uncertain) {
	if c.inner { // the outer front has seen the same
		return
	}
	count(&c.ls.srv.stats.uncertain[u])
	log := c.ls.srv.cfg.Logger
	if !log.Enabled(context.Background(), slog.LevelDebug) { // checked first, because some of these come with every message
		return
	}
	log.Debug("miop_uncertain", "what", uncertainNames[u], "remote", c.nc.RemoteAddr())
}
