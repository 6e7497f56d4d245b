package guest

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// guestLife is how long after its last question a guest counts as running.
	guestLife = 5 * time.Second

	// sampleTime is how long guests sample their clients after a call of Clients.
	sampleTime = 30 * time.Second
)

// HostOptions configure a Host. All fields but Names, Denials and UnavailableStatus are required.
type HostOptions struct {
	Node string // name of this enforcer

	// Document returns the policies in force with their digest. It returns nil if this enforcer has
	// none yet, or is a guest itself.
	Document func() (*policy.Document, string)

	// Unavailable counts calls whose limits a guest could not check.
	Unavailable func(calls int64)

	// UnavailableStatus is the HTTP status that guests should give to such calls, or 0 for their default.
	UnavailableStatus int

	// Names gets the names of the guests' clients. With nil, guests send none.
	Names *names.Table

	// Denials gets the sums of the guests' denials. With nil, guests send none.
	Denials func([]denial.Sum)

	// Send sends a message to a guest.
	Send func(node string, message []byte) error

	Log *slog.Logger
}

// Host answers the guests of a pool. Make one with NewHost.
type Host struct {
	opts HostOptions
	id   string // differs after a restart

	mu          sync.Mutex
	guests      map[string]hosted // by name
	usage       hostedUsage
	sampleUntil time.Time
	encoded     encodedDocument
}

// hosted is what a guest said in its last question.
type hosted struct {
	report.Guest
	clients []inspect.Share
	recent  []inspect.RecentClient // nil if it has never sent any
	waiting map[uint64]int64       // as in Usage
}

// NewHost returns a Host.
func NewHost(o HostOptions) *Host {
	return &Host{opts: o, id: rand.Text(), guests: map[string]hosted{}}
}

// Receive handles a message of another enforcer. It returns false if the message is not a question from a
// guest.
func (h *Host) Receive(message []byte) bool {
	q, _, err := decode(message)
	if err != nil || q == nil {
		return false
	}
	reply := h.answer(q)
	if table := h.opts.Names; table != nil && !reply.Refers {
		if q.Names != nil {
			q.Names.noteIn(table)
			reply.NameBatch = q.Names.Number
		}
		reply.NameTable = fmt.Sprint(h.id, "-", table.Generation())
	}
	if err := h.opts.Send(q.Node, reply.encode()); err != nil { // the guest asks again
		h.opts.Log.Debug("a guest could not be reached", "guest", q.Node, "error", err)
	}
	return true
}

// answer returns the answer to a question, and records the state and the usage of the guest. If the
// answer has Refers, nothing is recorded.
func (h *Host) answer(q *question) *answer {
	a := &answer{Host: h.opts.Node}
	document, digest := h.opts.Document()
	if document == nil {
		a.Refers = true
		return a
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if q.Received != digest {
		var err error
		if a.policies, err = h.encoded.of(document, digest); err != nil {
			h.opts.Log.Error("the policies could not be encoded for a guest", "error", err)
			a.Refers = true
			return a
		}
	}
	if _, known := h.guests[q.Node]; !known {
		h.pruneLocked()
	}
	q.LastHeard = time.Now()
	h.guests[q.Node] = hosted{q.Guest, slices.Clone(busiest(q.Clients)), h.recentLocked(q), q.Usage.Waiting}
	h.usage.add(document, digest, q.Usage.Limits)
	a.LogsDenials = h.opts.Denials != nil
	if a.LogsDenials {
		h.opts.Denials(q.Denials)
	}
	if q.Usage.Unavailable > 0 {
		h.opts.Unavailable(q.Usage.Unavailable)
	}
	a.Digest = digest
	a.Sample = q.LastHeard.Before(h.sampleUntil)
	a.UnavailableStatus = h.opts.UnavailableStatus
	return a
}

// pruneLocked forgets the guests that no longer ask.
func (h *Host) pruneLocked() {
	maps.DeleteFunc(h.guests, func(_ string, g hosted) bool { return time.Since(g.LastHeard) > guestLife })
}

// Guests returns the guests that ask this enforcer, ordered by name.
func (h *Host) Guests() (all []report.Guest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pruneLocked()
	for _, name := range slices.Sorted(maps.Keys(h.guests)) {
		all = append(all, h.guests[name].Guest)
	}
	return all
}

// Usage returns the sum of what guests have reported to this enforcer, by policy.LimitID.
func (h *Host) Usage() map[uint64]LimitUsage {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.usage.limits)
}

// Clients returns the sampled clients of all guests. A client may appear once for each guest. Clients also
// asks the guests to sample, so the results begin about two seconds after the first call.
func (h *Host) Clients() (all []inspect.Share) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pruneLocked()
	h.sampleUntil = time.Now().Add(sampleTime)
	for _, g := range h.guests {
		all = append(all, g.clients...)
	}
	return all
}
