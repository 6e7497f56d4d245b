package client

import (
	"math"
	"sync"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Fallback decides requests while no enforcer answers: Admit, Deny or a LocalShare. With each of them, a client that the
// pool has denied stays denied until its RetryAfter.
type Fallback interface {
	// decide decides a request with a cost. The description is nil if no enforcer has sent one.
	decide(d *description, r *limitsv1.Request, cost int64) Decision

	// learn receives the answers of enforcers. They have rates only if learns is true.
	learns() bool
	learn(d *description, r *limitsv1.Request, answer *limitsv1.Decision)
}

// Admit admits all requests, and Deny none. The decisions of Deny are Unavailable.
const (
	Admit always = true
	Deny  always = false
)

type always bool

func (a always) decide(*description, *limitsv1.Request, int64) Decision {
	if a {
		return Decision{Admitted: true}
	}
	return Decision{Unavailable: true, RetryAfter: time.Second}
}

func (always) learns() bool { return false }

func (always) learn(*description, *limitsv1.Request, *limitsv1.Decision) {}

// LocalShare admits a part of each limit, such as 0.1 for ten replicas of a program. It learns the limits from the
// answers of enforcers, and identifies clients by the values that the key of each limit reads. A new client gets a part
// of the limit's own rate.
//
// A limit with conditions applies only if it has applied to a request with the same values in them. Limits on
// requests in flight do not apply, nor do those whose cost reads the response. Nothing applies before the first answer for a domain.
func LocalShare(part float64) Fallback { return &localShare{part: part} }

type localShare struct {
	part float64

	mu         sync.Mutex
	conditions recent[struct{}]               // the values for which the conditions of a limit hold
	overrides  recent[*limitsv1.AppliedLimit] // by key, for clients without the limit's own rate
	buckets    recent[*bucket]                // by key, since the last answer for the client
}

func (s *localShare) learns() bool { return true }

func (s *localShare) learn(d *description, r *limitsv1.Request, answer *limitsv1.Decision) {
	for _, applied := range answer.GetApplied() {
		if l := d.limitNamed[applied.GetLimit()]; l != nil {
			s.learnLimit(l, r, applied)
		}
	}
}

func (s *localShare) learnLimit(l *describedLimit, r *limitsv1.Request, applied *limitsv1.AppliedLimit) {
	key := l.identify(l.GetKey(), r)
	own := l.GetRate()
	rate := applied.GetRate()
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.GetWhen() != nil {
		s.conditions.set(l.identify(l.GetWhen(), r), struct{}{})
	}
	if rate.GetRequests() != own.GetRequests() || rate.GetBurst() != own.GetBurst() || rate.GetPer().AsDuration() != own.GetPer().AsDuration() {
		s.overrides.set(key, applied)
	} else {
		s.overrides.delete(key)
	}
	s.buckets.delete(key) // the pool counts again
}

// decide charges all limits of a request, or none.
func (s *localShare) decide(d *description, r *limitsv1.Request, cost int64) Decision {
	if d == nil {
		return Decision{Admitted: true}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	charges := map[*bucket]float64{}
	decision := Decision{Admitted: true}
	for _, l := range d.limits {
		b := s.bucketLocked(l, r, now)
		if b == nil {
			continue
		}
		charges[b] = float64(max(cost, 0))
		if l.GetComputesCost() {
			charges[b] = min(charges[b], 1)
		}
		wait := b.wait(charges[b], now)
		left := int64(max(0, b.tokens-charges[b]))
		switch {
		case wait > decision.RetryAfter:
			decision = Decision{Limit: b.limit, RetryAfter: wait, Remaining: int64(max(0, b.tokens))}
		case decision.Admitted && (decision.Limit == "" || left < decision.Remaining):
			decision.Limit = b.limit
			decision.Remaining = left
		}
	}
	if decision.Admitted {
		for b, charge := range charges {
			b.tokens -= charge
		}
	}
	return decision
}

// bucketLocked returns the bucket of a request's client, or nil if the limit is not known to apply.
func (s *localShare) bucketLocked(l *describedLimit, r *limitsv1.Request, now time.Time) *bucket {
	if !l.mayApply(r) || l.GetReadsResponse() {
		return nil
	}
	if l.GetWhen() != nil {
		if _, hold := s.conditions.get(l.identify(l.GetWhen(), r)); !hold {
			return nil
		}
	}
	key := l.identify(l.GetKey(), r)
	if b, ok := s.buckets.get(key); ok {
		return b
	}
	name := l.GetLimit()
	rate := l.GetRate()
	if override, ok := s.overrides.get(key); ok && !override.GetUnlimited() {
		name = override.GetLimit()
		rate = override.GetRate()
	} else if ok || rate == nil {
		return nil
	}
	b := &bucket{limit: name, maxCost: float64(rate.GetBurst()), at: now}
	if rate != nil { // otherwise an override denies the client
		b.rate = s.part * float64(rate.GetRequests()) / rate.GetPer().AsDuration().Seconds()
		b.burst = max(1, math.Floor(s.part*b.maxCost))
	}
	b.tokens = b.burst
	s.buckets.set(key, b)
	return b
}

// bucket is a token bucket with a part of a client's rate. A full one also admits a cost above its burst, which becomes a
// debt. Otherwise a cost that the pool admits might never be admitted here.
type bucket struct {
	limit   string
	rate    float64 // tokens per second
	burst   float64
	maxCost float64 // the burst of the whole limit

	tokens float64
	at     time.Time
}

// wait refills the bucket, and returns the time until it admits a cost.
func (b *bucket) wait(cost float64, now time.Time) time.Duration {
	b.tokens = min(b.burst, b.tokens+b.rate*now.Sub(b.at).Seconds())
	b.at = now
	missing := min(max(cost, 1), b.burst) - b.tokens
	switch {
	case max(cost, 1) > b.maxCost:
		return Never
	case missing <= 0:
		return 0
	case b.rate <= 0 || missing/b.rate >= Never.Seconds()/2:
		return Never
	}
	return time.Duration(math.Ceil(missing / b.rate * float64(time.Second)))
}
