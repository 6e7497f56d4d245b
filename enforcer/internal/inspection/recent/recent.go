// Package recent keeps the latest requests of an enforcer, so that operators can see what
// their proxies send. Package observe fills it.
package recent

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// groups is the number of groups that domains are hashed into. A busy domain hides the
	// requests of another one only if both are in the same group.
	groups = 32

	// kinds is the number of kinds of requests: one for each outcome, and unknownDomain.
	kinds         = unknownDomain + 1
	unknownDomain = int(request.Abandoned) + 1

	// kept is the number of requests of each kind in each group, at most 2560 in total. A
	// typical one takes 1 kB, and none more than 12 kB.
	kept = 16

	// refillEvery is the time after which one more request of a kind may be kept. A burst of
	// up to kept requests is shown completely.
	refillEvery = 250 * time.Millisecond
)

// Requests keeps a sample of the latest requests. Each kind of request has its own room in
// each group of domains, so a rare denial stays visible among many admitted requests. Safe
// for concurrent use. Make one with New.
type Requests struct {
	now     func() limit.Instant
	shelves [groups * kinds]shelf
	samples [groups]allowance
}

// New returns an empty sample. Now is the enforcer's clock.
func New(now func() limit.Instant) *Requests {
	r := &Requests{now: now}
	for i := range r.shelves {
		r.shelves[i].room.Store(kept)
	}
	for i := range r.samples {
		r.samples[i].room.Store(kept)
	}
	return r
}

// Add keeps a decided request if there is room for it, and reports whether it did. Most
// calls cost one atomic load and allocate nothing.
func (r *Requests) Add(frontend string, req *request.Request, ans *request.Answer) bool {
	s := &r.shelves[shelfOf(req.Domain, ans)]
	return s.room.Load() > 0 && r.keep(s, frontend, req, ans)
}

// Sample selects a few requests a second in each group of domains. Unlike Add it does not favour rare outcomes.
func (r *Requests) Sample(domain string) bool {
	a := &r.samples[hash(domain)%groups]
	return a.room.Load() > 0 && a.take()
}

// keep is the part of Add that few calls need.
func (r *Requests) keep(s *shelf, frontend string, req *request.Request, ans *request.Answer) bool {
	if !s.take() {
		return false
	}
	seen := describe(req, ans)
	seen.Time = r.now().Time().UTC()
	seen.Frontend = frontend
	s.requests[(s.next.Add(1)-1)%kept].Store(seen)
	return true
}

// List returns the latest requests of a domain, or of all domains for "", as inspect.Latest
// selects them.
func (r *Requests) List(domain string, limit int) []inspect.Seen {
	var all []inspect.Seen
	for i := range r.shelves {
		for j := range r.shelves[i].requests {
			if seen := r.shelves[i].requests[j].Load(); seen != nil && selects(domain, seen) {
				all = append(all, *seen)
			}
		}
	}
	return inspect.Latest(all, limit)
}

// selects reports whether a request belongs to a domain. The domain of a route also selects the requests of its rules, and of
// all Gateways if it names none. That of a Gateway selects all its routes. NAMESPACE.NAME also selects the requests of
// routes to which that policy has applied.
func selects(domain string, seen *inspect.Seen) bool {
	switch {
	case domain == "" || domain == seen.Domain:
		return true
	case !request.IsRouteDomain(seen.Domain):
		return false
	case !request.IsRouteDomain(domain):
		return slices.ContainsFunc(seen.Limits, func(v inspect.Verdict) bool { return v.Namespace+"."+v.Policy == domain })
	}
	gateway, path := request.SplitRouteDomain(domain)
	through, paths := request.SplitRouteDomain(seen.Domain)
	return (gateway == "" || gateway == through) && (path == "" || slices.ContainsFunc(strings.Split(paths, ":"), func(p string) bool {
		return p == path || strings.HasPrefix(p, path+"/")
	}))
}

// shelf has the latest requests of one kind in one group of domains.
type shelf struct {
	allowance
	next     atomic.Uint32
	requests [kept]atomic.Pointer[inspect.Seen]
}

// allowance is a token bucket that reads no clock.
type allowance struct {
	room atomic.Int32 // requests that may be kept now; at or below 0: none
}

// take reports whether one more request may be kept. The first one that leaves room to fill
// starts the refill.
func (s *allowance) take() bool {
	left := s.room.Add(-1)
	if left == kept-1 {
		time.AfterFunc(refillEvery, panics.Func(s.refill))
	}
	return left >= 0
}

// refill makes room for one more request, and runs again until there is room for all.
func (s *allowance) refill() {
	for {
		room := s.room.Load()
		more := max(0, room) + 1
		if !s.room.CompareAndSwap(room, more) {
			continue
		}
		if more < kept {
			time.AfterFunc(refillEvery, panics.Func(s.refill))
		}
		return
	}
}

// shelfOf returns the position of a request's shelf.
func shelfOf(domain string, ans *request.Answer) int {
	kind := int(ans.Outcome)
	if !ans.KnownDomain {
		kind = unknownDomain
	}
	return kind*groups + int(hash(domain)%groups)
}

// hash returns a quick hash of the length, the first and the last 8 bytes. Domains of one
// enforcer differ there: their default is NAMESPACE.NAME.
func hash(domain string) uint64 {
	const odd = 0x9e3779b97f4a7c15 // spreads the bits to the top
	n := len(domain)
	if n < 8 {
		return short(domain) * odd >> 32
	}
	return (first8(domain) + 3*first8(domain[n-8:]) + uint64(n)) * odd >> 32
}

// first8 returns the first 8 bytes as a number.
func first8(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// short returns all bytes of a text of up to 7 as a number.
func short(s string) (n uint64) {
	for i := range len(s) {
		n = n<<8 | uint64(s[i])
	}
	return n + uint64(len(s))
}
