package transport

import (
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
)

// logEvery is the shortest time between two log lines with the same message and reason. An
// attacker could otherwise fill the log.
const logEvery = 10 * time.Second

// reason is why a frame, a packet or a connection was dropped.
type reason int

const (
	garbled reason = iota
	otherVersion
	unsealed
	noKey
	forged
	replayed
	tooLong
	socketFull
	queueFull
	unreachable
	sendFailed
	membershipFull
	tooManyConnections
	reasons // number of reasons
)

// reasonNames are label values of a metric. They must not change.
var reasonNames = [reasons]string{
	garbled:            "garbled",
	otherVersion:       "other_version",
	unsealed:           "unsealed",
	noKey:              "no_key",
	forged:             "forged",
	replayed:           "replayed",
	tooLong:            "too_long",
	socketFull:         "socket_full",
	queueFull:          "queue_full",
	unreachable:        "unreachable",
	sendFailed:         "send_failed",
	membershipFull:     "membership_full",
	tooManyConnections: "too_many_connections",
}

// reasonOf returns the reason that belongs to an error of package seal. It returns false for any
// other error.
func reasonOf(err error) (reason, bool) {
	for _, known := range []struct {
		err    error
		reason reason
	}{
		{seal.ErrGarbled, garbled},
		{seal.ErrVersion, otherVersion},
		{seal.ErrUnsealed, unsealed},
		{seal.ErrNoKey, noKey},
		{seal.ErrForged, forged},
		{seal.ErrRevoked, forged},
		{seal.ErrReplayed, replayed},
	} {
		if errors.Is(err, known.err) {
			return known.reason, true
		}
	}
	return 0, false
}

// Traffic counts frames and their bytes, envelopes included.
type Traffic struct{ Frames, Bytes uint64 }

// Stats are counts since the start.
type Stats struct {
	SentUDP, SentTCP, ReceivedUDP, ReceivedTCP Traffic // gossip
	MembershipSent, MembershipReceived         Traffic // membership datagrams

	// Refused counts received frames for which Node.Receive returned an error.
	Refused uint64

	// Dropped counts dropped frames, packets and connections by reason. It contains every reason.
	//
	// Incoming:
	//
	//	garbled              damaged, or not from an enforcer
	//	other_version        the envelope has another version
	//	unsealed             not encrypted, although this enforcer has a key
	//	no_key               encrypted, but this enforcer has no key
	//	forged               no key of this enforcer fits
	//	replayed             received before
	//	socket_full          the enforcer did not read fast enough; counted on Linux only
	//	membership_full      membership did not take the packet or stream fast enough
	//	too_many_connections there are too many TCP connections
	//
	// Outgoing:
	//
	//	too_long             longer than MaxFrame
	//	queue_full           the queue of the peer's TCP connection is full
	//	unreachable          the peer accepts no TCP connection
	//	send_failed          the system refused it, the connection failed, or the address is not ip:port
	Dropped map[string]uint64
}

// traffic is a Traffic for concurrent use.
type traffic struct{ frames, bytes atomic.Uint64 }

func (t *traffic) count(bytes int) {
	t.frames.Add(1)
	t.bytes.Add(uint64(bytes))
}

func (t *traffic) load() Traffic { return Traffic{t.frames.Load(), t.bytes.Load()} }

type counters struct {
	sentUDP, sentTCP, receivedUDP, receivedTCP traffic
	membershipSent, membershipReceived         traffic
	refused                                    atomic.Uint64
	dropped                                    [reasons]atomic.Uint64
}

func (c *counters) drop(r reason) { c.dropped[r].Add(1) }

// Stats returns the counts so far.
func (t *Transport) Stats() Stats {
	c := &t.counters
	s := Stats{
		SentUDP: c.sentUDP.load(), SentTCP: c.sentTCP.load(), ReceivedUDP: c.receivedUDP.load(), ReceivedTCP: c.receivedTCP.load(),
		MembershipSent: c.membershipSent.load(), MembershipReceived: c.membershipReceived.load(),
		Refused: c.refused.Load(), Dropped: make(map[string]uint64, reasons),
	}
	for r, name := range reasonNames {
		s.Dropped[name] = c.dropped[r].Load()
	}
	return s
}

// limitedLog logs dropped frames, but each kind only once in logEvery. It is safe for concurrent
// use.
type limitedLog struct {
	log *slog.Logger

	mu   sync.Mutex           // guards last
	last map[string]time.Time // of the last line, by message and reason
}

// warn logs a problem with a peer, unless it has logged the same message and reason within
// logEvery.
func (l *limitedLog) warn(message string, peer netip.AddrPort, err error) {
	now := time.Now()
	key := message
	if r, ok := reasonOf(err); ok {
		key += reasonNames[r]
	}
	l.mu.Lock()
	recent := now.Sub(l.last[key]) < logEvery
	if !recent {
		if l.last == nil {
			l.last = map[string]time.Time{}
		}
		l.last[key] = now
	}
	l.mu.Unlock()
	if !recent {
		l.log.Warn(message+"; repetitions within 10 s are not logged", "peer", peer, "error", err)
	}
}
