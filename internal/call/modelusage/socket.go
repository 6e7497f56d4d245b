package modelusage

import (
	"cmp"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// A socket pays an estimate in advance once this many tokens are unreported. The higher bound is for the output of a
	// server that is going to report it.
	maxUnreported       = 1024
	maxUnreportedOutput = 32 << 10

	// askEvery is the number of the server's messages after which the budget is checked, because other requests use it too.
	askEvery = 64
)

// socket charges the responses on a WebSocket.
type socket struct {
	budget   Budget
	upgraded bool // the server has accepted; the budget is not used before
	closed   bool

	client, server frames
	prompt         prompt   // reads the client's current message
	document       document // reads the server's messages
	model          string   // that the client has named
	known          bool     // the events of the server are understood
	reports        bool     // it has reported usage, or is Gemini Live, whose responses do not announce themselves
	messages       int      // of the server

	// These describe what is not paid yet. The numbers are units.
	waiting int64 // input that no response has begun to answer
	asked   bool  // that input asks for a response
	open    bool  // a response has begun
	input   int64 // of that response
	unknown int64 // output that was not understood

	advance request.Usage // paid as an estimate, to deduct from the next report
}

func newSocket(h *request.HTTP, b Budget) *socket {
	s := &socket{budget: b, model: strings.Clone(request.Find(h.Query, "model"))}
	s.document = document{stream: true, framed: true, keepsText: true}
	return s
}

func (s *socket) request(p []byte) {
	for len(p) > 0 && !s.closed {
		p = p[s.client.read(p, fromClient{s}):]
	}
}

// response forwards messages until the budget is used up. It still charges later ones, because the model has done the work.
func (s *socket) response(out *sink, p []byte) {
	for len(p) > 0 {
		wasClosed := s.closed
		n := s.server.read(p, fromServer{s})
		if !wasClosed {
			out.write(p[:n])
			if s.closed {
				out.write([]byte(closeFrame))
			}
		}
		p = p[n:]
	}
}

func (s *socket) ask() { s.closed = s.closed || s.upgraded && s.budget.UsedUp() }

type fromClient struct{ *socket }

func (s fromClient) beginMessage() {
	s.prompt = prompt{live: true}
	s.ask()
}

func (s fromClient) payload(p []byte) { s.prompt.write(p) }

// endMessage ignores a message that has closed the socket, because the server never gets it.
func (s fromClient) endMessage() {
	if s.closed {
		return
	}
	s.model = cmp.Or(strings.TrimPrefix(s.prompt.model, "models/"), s.model)
	s.asked = s.asked || !s.prompt.passive
	if s.prompt.complete {
		s.waiting += s.prompt.text.units
		return
	}
	s.waiting += s.client.unitsBySize(false)
	if s.upgraded {
		s.payInAdvance()
	}
}

type fromServer struct{ *socket }

func (s fromServer) beginMessage() {
	d := &s.document
	d.scanner.Reset()
	d.text.units, d.deltas = d.uncovered() // the last message may be damaged
	d.event = event{}
	d.counts = counts{}
	d.extra = extraIterations{}
	d.report = request.Usage{}
}

func (s fromServer) payload(p []byte) { s.document.read(p) }

func (s fromServer) endMessage() {
	e := &s.document.event
	u := s.document.reported()
	u.Final = u.Seen
	if s.document.counts.onlyTotal() {
		u = withUnknownParts(u, s.unpaid().Input)
	}
	s.reports = s.reports || u.Seen || e.isGreeting
	s.known = s.known || e.known || s.reports
	if !e.complete || !s.known && e.textSize == 0 {
		s.unknown += s.server.unitsBySize(e.complete)
	}
	switch {
	case u.Seen && e.phase == aside:
		s.charge(u)
	case u.Seen:
		u.Input, u.Output = max(0, u.Input-s.advance.Input), max(0, u.Output-s.advance.Output)
		if s.document.counts.onlyTotal() { // that total also includes the input that was paid in advance
			u.Overlap = u.Input + min(s.advance.Input, u.Output)
		}
		s.finish()
		s.charge(u)
	case e.phase == closing:
		u = s.unpaid()
		s.finish()
		if u.Output > 0 {
			s.charge(u)
		}
	case e.phase == opening:
		s.open = true
		s.input += s.waiting
		s.waiting = 0
		s.asked = false
	case e.phase == refusal && !s.open:
		s.asked = false
	case !s.known || s.output() > 0:
		s.payInAdvance()
	}
	s.messages++
	if s.messages%askEvery == 0 {
		s.ask()
	}
}

func (s *socket) output() int64 { return s.document.unreported() + roundUp(s.unknown) }

// unpaid estimates the current response, with all input that may belong to it.
func (s *socket) unpaid() request.Usage {
	u := request.Usage{Input: roundUp(s.input), Output: s.output(), Model: cmp.Or(s.document.model, s.model), Estimated: true}
	if !s.open {
		u.Input = roundUp(s.waiting)
	}
	return u
}

// clear forgets what unpaid has returned.
func (s *socket) clear() {
	if !s.open {
		s.waiting = 0
		s.asked = false
	}
	s.input = 0
	s.unknown = 0
	s.document.progress = progress{}
}

// finish ends the current response.
func (s *socket) finish() {
	s.clear()
	s.open = false
	s.advance = request.Usage{}
}

func (s *socket) payInAdvance() {
	if u := s.unpaid(); !s.open && !s.reports && u.Total() >= maxUnreported || u.Output >= maxUnreportedOutput {
		s.clear()
		addCounts(&s.advance, &u)
		s.charge(u)
	}
}

func (s *socket) charge(u request.Usage) {
	u.Model = cmp.Or(u.Model, s.model)
	s.budget.Charge(&u)
	s.ask()
}

// rest returns what is left to pay when the socket has ended.
func (s *socket) rest() request.Usage {
	u := s.unpaid()
	if e := &s.document.event; s.server.inMessage && !e.open && !e.complete {
		u.Output += roundUp(s.server.unitsBySize(false))
	}
	if s.open && s.asked { // the client has already sent the next request
		u.Input += roundUp(s.waiting)
	}
	if u.Total() == 0 || u.Output == 0 && !s.open && !s.asked {
		return noWork()
	}
	return u
}
