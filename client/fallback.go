package client

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Fallback decides requests while no enforcer answers: Admit, Deny or a LocalShare.
type Fallback interface {
	// decide decides a request with a cost.
	decide(r *Request, cost int64) Decision

	// learn receives the answers of enforcers. They have the rate only if learns is true.
	learns() bool
	learn(r *Request, d *limitsv1.Decision)
}

// Admit admits all requests, and Deny none. The decisions of Deny are Unavailable.
const (
	Admit always = true
	Deny  always = false
)

type always bool

func (a always) decide(*Request, int64) Decision {
	d := Decision{Admitted: bool(a), Alone: true}
	if !a {
		d.Unavailable, d.RetryAfter = true, time.Second
	}
	return d
}

func (always) learns() bool { return false }

func (always) learn(*Request, *limitsv1.Decision) {}

// maxShares is the number of clients for which a LocalShare knows the limit. It forgets the clients
// that it has not seen for longest.
const maxShares = 10_000

// LocalShare admits a part of each limit, such as 0.1 for ten replicas of a program. It remembers
// the limit that decided the latest request with the same domain, descriptor and source. A client
// without one is admitted.
func LocalShare(part float64) Fallback {
	return &localShare{part: part, recent: map[string]*share{}}
}

type localShare struct {
	part float64

	mu            sync.Mutex
	recent, older map[string]*share // older is dropped when recent is full
}

// share is the part of a limit that a client may use.
type share struct {
	limit  string
	rate   *limitsv1.Rate
	tokens *rate.Limiter // nil until it is needed
}

func (l *localShare) learns() bool { return true }

func (l *localShare) learn(r *Request, d *limitsv1.Decision) {
	if d.GetRate() == nil || d.GetInFlight() {
		return
	}
	key := identity(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.find(key)
	if s == nil {
		s = &share{}
		l.add(key, s)
	}
	if s.tokens != nil || s.limit != d.GetLimit() {
		*s = share{} // the pool counts again
	}
	s.limit, s.rate = d.GetLimit(), d.GetRate()
}

func (l *localShare) decide(r *Request, cost int64) Decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.find(identity(r))
	if s == nil {
		return Decision{Admitted: true, Alone: true}
	}
	if s.tokens == nil {
		s.tokens = s.limiter(l.part)
	}
	d := Decision{Admitted: true, Alone: true, Limit: s.limit}
	now, n := time.Now(), int(max(cost, 0))
	if !s.tokens.AllowN(now, n) {
		d.Admitted, d.RetryAfter = false, Never
		if wait := s.tokens.ReserveN(now, n); wait.OK() {
			d.RetryAfter = wait.DelayFrom(now)
			wait.CancelAt(now)
		}
	}
	d.Remaining = max(0, int64(s.tokens.TokensAt(now)))
	return d
}

// limiter returns a token bucket with a part of the rate. Each client can use at least one token.
func (s *share) limiter(part float64) *rate.Limiter {
	per := s.rate.GetPer().AsDuration().Seconds()
	return rate.NewLimiter(rate.Limit(part*float64(s.rate.GetRequests())/per), max(1, int(part*float64(s.rate.GetBurst()))))
}

// find returns the share of a client. The caller has locked l.
func (l *localShare) find(key string) *share {
	if s := l.recent[key]; s != nil {
		return s
	}
	s := l.older[key]
	if s != nil {
		l.add(key, s)
	}
	return s
}

func (l *localShare) add(key string, s *share) {
	if len(l.recent) >= maxShares/2 {
		l.recent, l.older = map[string]*share{}, l.recent
	}
	l.recent[key] = s
}

// identity returns a text that identifies the client of a request.
func identity(r *Request) string {
	var b strings.Builder
	for _, text := range []string{r.Domain, r.Source} {
		b.WriteString(text)
		b.WriteByte(0)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Descriptor)) {
		b.WriteString(name)
		b.WriteByte(0)
		b.WriteString(r.Descriptor[name])
		b.WriteByte(0)
	}
	return b.String()
}
