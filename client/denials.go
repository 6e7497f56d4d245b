package client

import (
	"iter"
	"sync"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// maxDenialAge is how long a denial is remembered at most. An operator may have reset the client meanwhile.
const maxDenialAge = time.Hour

// denials remembers whom the pool has denied, so that an outage does not admit them. They apply only while no enforcer
// answers: a reset, a refund or a new policy can end a denial early, and only the pool knows.
type denials struct {
	mu  sync.Mutex
	all recent[denial] // by all that the limit reads, so the limit applies to a request with the same identity
}

type denial struct {
	cost    int64 // a lower cost may be admitted
	expires time.Time
	retryAt time.Time // zero for Never
}

// remember notes a denial by a limit of the description. The cost may be Unknown.
func (s *denials) remember(d *description, r *limitsv1.Request, cost int64, answer *limitsv1.Decision) {
	l := d.limitNamed[answer.GetLimit()]
	if l == nil || answer.GetUnavailable() || cost < 0 {
		return
	}
	now := time.Now()
	latest := denial{cost: cost, expires: now.Add(maxDenialAge)}
	if answer.RetryAfterUs != nil {
		after := time.Duration(answer.GetRetryAfterUs()) * time.Microsecond
		latest.retryAt, latest.expires = now.Add(after), now.Add(min(after, maxDenialAge))
	}
	id := l.identify(l.GetReads(), r)
	l.hasDenied.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	// A denial of a high cost says less than one of a low cost, unless the client has tokens again.
	if old, ok := s.all.get(id); !ok || cost <= old.cost || now.After(old.expires) || answer.GetRemaining() >= max(old.cost, 1) {
		s.all.set(id, latest)
	}
}

// forget drops the denials of a request. The description may be nil.
func (s *denials) forget(d *description, r *limitsv1.Request) {
	for _, id := range d.denyingLimits(r) {
		s.mu.Lock()
		s.all.delete(id)
		s.mu.Unlock()
	}
}

// find returns the remembered denial of a request. The description may be nil.
func (s *denials) find(d *description, r *limitsv1.Request, cost int64) (Decision, bool) {
	now := time.Now()
	for l, id := range d.denyingLimits(r) {
		s.mu.Lock()
		found, ok := s.all.get(id)
		s.mu.Unlock()
		if !ok || cost < found.cost || !now.Before(found.expires) {
			continue
		}
		decision := Decision{Limit: l.GetLimit(), RetryAfter: Never}
		if !found.retryAt.IsZero() {
			decision.RetryAfter = found.retryAt.Sub(now)
		}
		return decision, true
	}
	return Decision{}, false
}

// denyingLimits lists the limits that may have denied a request before, each with the identity of the denial.
func (d *description) denyingLimits(r *limitsv1.Request) iter.Seq2[*describedLimit, identity] {
	return func(yield func(*describedLimit, identity) bool) {
		if d == nil {
			return
		}
		for _, l := range d.limits {
			if l.hasDenied.Load() && l.mayApply(r) && !yield(l, l.identify(l.GetReads(), r)) {
				return
			}
		}
	}
}

// maxRecent is the number of entries in a recent.
const maxRecent = 20_000

// recent is a map that drops the entries that were not used for longest. It keeps at least the last maxRecent/2.
// The zero value is empty.
type recent[V any] struct {
	newer, older map[identity]V // older is dropped when newer is full
}

func (r *recent[V]) get(id identity) (V, bool) {
	v, ok := r.newer[id]
	if ok {
		return v, true
	}
	if v, ok = r.older[id]; ok {
		r.set(id, v)
	}
	return v, ok
}

func (r *recent[V]) set(id identity, v V) {
	if r.newer == nil || len(r.newer) >= maxRecent/2 {
		r.older = r.newer
		r.newer = map[identity]V{}
	}
	r.newer[id] = v
}

func (r *recent[V]) delete(id identity) {
	delete(r.newer, id)
	delete(r.older, id)
}
