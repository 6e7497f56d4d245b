package guest

import (
	"math"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
)

// The bounds of one question, which keep it below about 500 kB, or 1 MB with queues. Limits that do not fit go into a later
// question. Clients that do not fit are omitted.
const (
	maxLimits  = 2000
	maxClients = 500
)

// Usage is what a guest has decided in some period.
type Usage struct {
	Limits      map[uint64]LimitUsage `json:"limits,omitempty"`      // by policy.LimitID
	Unavailable int64                 `json:"unavailable,omitempty"` // calls whose limits could not be checked

	// Waiting has the requests that wait at the end of the period, for the limits that have any.
	Waiting map[uint64]int64 `json:"waiting,omitempty"`
}

// LimitUsage is the usage of one limit, as in report.Usage.
type LimitUsage struct {
	Admitted      int64 `json:"admitted,omitempty"`
	Limited       int64 `json:"limited,omitempty"`
	AdmittedCalls int64 `json:"admittedCalls,omitempty"`
	LimitedCalls  int64 `json:"limitedCalls,omitempty"`
	Uncounted     int64 `json:"uncounted,omitempty"`

	Queue *QueueUsage `json:"queue,omitempty"` // nil if no request has waited or tried to
}

// combine applies f to each pair of counters.
func combine(a, b LimitUsage, f func(a, b int64) int64) LimitUsage {
	return LimitUsage{
		f(a.Admitted, b.Admitted), f(a.Limited, b.Limited),
		f(a.AdmittedCalls, b.AdmittedCalls), f(a.LimitedCalls, b.LimitedCalls), f(a.Uncounted, b.Uncounted),
		combineQueues(a.Queue, b.Queue, f),
	}
}

// add ignores a negative increment, because a counter must never decrease. It saturates.
func add(total, increment int64) int64 { return total + min(max(0, increment), math.MaxInt64-total) }

// increase returns how much a counter has grown. If it has decreased, it started again at zero.
func increase(before, after int64) int64 {
	if after < before {
		return after
	}
	return after - before
}

// addLimit adds to the usage of a limit.
func (u *Usage) addLimit(id uint64, more LimitUsage) {
	if more == (LimitUsage{}) {
		return
	}
	if u.Limits == nil {
		u.Limits = map[uint64]LimitUsage{}
	}
	u.Limits[id] = combine(u.Limits[id], more, add)
}

// backlog is the usage that a guest has not reported yet. It is safe for concurrent use.
type backlog struct {
	mu     sync.Mutex
	totals Usage // at the last take
	unsent Usage
}

// take reads the guest's totals, and removes the usage of up to maxLimits limits from the backlog.
func (b *backlog) take(read func() Usage) (taken Usage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	totals := read()
	for id, u := range totals.Limits {
		b.unsent.addLimit(id, combine(b.totals.Limits[id], u, increase))
	}
	taken.Unavailable = b.unsent.Unavailable + increase(b.totals.Unavailable, totals.Unavailable)
	b.totals = totals
	b.unsent.Unavailable = 0
	taken.Waiting = totals.Waiting
	for id, u := range b.unsent.Limits { // in random order, so no limit waits forever
		if len(taken.Limits) == maxLimits {
			break
		}
		taken.addLimit(id, u)
		delete(b.unsent.Limits, id)
	}
	return taken
}

// putBack returns usage that no host has counted.
func (b *backlog) putBack(u Usage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unsent.Unavailable += u.Unavailable
	for id, l := range u.Limits {
		b.unsent.addLimit(id, l)
	}
}

// hostedUsage is what the guests of a host have reported. It has only limits that are in force, which
// bounds its size.
type hostedUsage struct {
	digest string // of the document with these limits
	limits map[uint64]LimitUsage
}

func (h *hostedUsage) add(d *policy.Document, digest string, reported map[uint64]LimitUsage) {
	if h.limits == nil || h.digest != digest {
		kept := map[uint64]LimitUsage{}
		for i := range d.Policies {
			p := &d.Policies[i]
			for j := range p.Limits {
				id := policy.LimitID(p, &p.Limits[j])
				kept[id] = h.limits[id]
			}
		}
		h.digest = digest
		h.limits = kept
	}
	for id, u := range reported {
		if total, inForce := h.limits[id]; inForce {
			h.limits[id] = combine(total, u, add)
		}
	}
}

// busiest returns the first maxClients of a list that has the busiest clients first.
func busiest(clients []inspect.Share) []inspect.Share { return clients[:min(len(clients), maxClients)] }
