package transport

import "time"

// The times between two probes to a peer.
const (
	// probeIdle applies while few frames go by UDP. It is the pace of the node's own heartbeats.
	probeIdle = time.Second

	// probeBusy applies after busyFrames frames. So a busy pool changes to TCP before its protocols give up on a peer,
	// and probes stay a small part of its traffic.
	probeBusy  = 100 * time.Millisecond
	busyFrames = 16

	// probeAgain applies while the state is in doubt. A probe without an answer in this time counts as lost.
	probeAgain = 30 * time.Millisecond
)

const (
	// lostProbes is the number of lost probes in a row after which the transport tries TCP.
	lostProbes = 3

	// answeredProbes is the number of answers in a row after which it returns to UDP. With fewer, a lossy path would
	// change back and forth more often.
	answeredProbes = 4
)

// pathState says how the datagrams for a peer travel.
type pathState uint8

// Only overTCP uses TCP. So a peer that is down, paused or cut off stays on UDP, and so does one that TCP cannot reach.
const (
	overUDP    pathState = iota // probes are answered
	connecting                  // probes are lost, and a link tries to connect
	connected                   // the peer is alive, so one more probe tells whether UDP is at fault
	overTCP                     // that probe was lost too
)

// path finds out whether datagrams reach a peer. It has no clock and does no I/O. The zero value wants a probe at once.
type path struct {
	state    pathState
	probedAt time.Time
	frames   int // sent by UDP since then
	pending  int // probes since the last answer, or since the link has connected
	answers  int // since the last lost probe
}

// due returns the time of the next probe.
func (p *path) due() time.Time {
	switch {
	case p.state == connected && p.pending == 0:
		return p.probedAt
	case p.state == connected, p.state == overUDP && p.pending > 0, p.state == overTCP && p.answers > 0:
		return p.probedAt.Add(probeAgain)
	case p.state == overUDP && p.frames >= busyFrames:
		return p.probedAt.Add(probeBusy)
	}
	return p.probedAt.Add(probeIdle)
}

// noteProbe notes a probe that was due.
func (p *path) noteProbe(now time.Time) {
	switch {
	case p.state == overUDP && p.pending >= lostProbes:
		p.state = connecting
	case p.state == connected && p.pending > 0:
		p.state = overTCP
	}
	if p.pending > 0 {
		p.answers = 0
	}
	p.pending++
	p.probedAt = now
	p.frames = 0
}

// noteAnswer notes the answer to any probe. A late one also shows that datagrams pass.
func (p *path) noteAnswer() {
	p.pending = 0
	p.answers++
	if p.state != overTCP || p.answers >= answeredProbes {
		p.state = overUDP
	}
}

// noteConnection notes that the peer has accepted a TCP connection.
func (p *path) noteConnection() {
	if p.state == connecting {
		p.state = connected
		p.pending = 0
	}
}
