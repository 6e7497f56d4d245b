package recent

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// watchedFor is how long requests are sampled after a call of Busiest. So enforcers without an
	// open console do not sample.
	watchedFor = 30 * limit.Second

	// countedFor is the time over which Busiest counts requests.
	countedFor = 20 * limit.Second

	// sampleEvery is the average time between two sampled requests, and sampleBurst how many may
	// follow each other at once. Fewer requests than that are all counted. A sampled request
	// takes a few microseconds for each limit that applies to it.
	sampleEvery = 20 * limit.Millisecond
	sampleBurst = 100

	// maxVisits is the number of visits in memory. A request has one for each limit.
	maxVisits = 2048

	// maxKeyPart is the number of bytes that operators see of each part of a key that is not secret.
	maxKeyPart = 100

	// maxKey is the number of bytes of the longest key that a visit keeps whole. It fits a usual token, and bounds
	// the keys and IDs of all visits to 8 MiB.
	maxKey = 2 << 10
)

// Clients finds the busiest clients of the limits, by a sample of the latest requests. The zero
// value is ready. Safe for concurrent use.
type Clients struct {
	watched atomic.Bool

	mu      sync.Mutex
	until   limit.Instant // when sampling ends
	since   limit.Instant // when it began
	skipped int64         // requests since the last sampled one
	nextAt  limit.Instant // when the next request is due, if sampleBurst of them came at once
	visits  []visit       // a ring
	next    int           // its oldest visit, when it is full
}

// visit is a sampled request of a client to a limit. It counts for all requests since the
// previous sampled one.
type visit struct {
	at     limit.Instant
	client inspect.Client
	id     string // of the client
	weight int64
	denied bool
	plain  bool     // the limit had keyVisibility: Plain
	shown  []string // see setKey
	chosen Chosen
}

// Chosen is what the overrides of a limit have chosen for a request.
type Chosen struct {
	Override  int  // index, or -1 for the limit's own rate
	Uncounted bool // the client is denied or unlimited
}

func chosenBy(s *policy.Snapshot, c *match.Charge) Chosen {
	if c.Deny || c.Unlimited {
		return Chosen{Override: -1, Uncounted: true}
	}
	return Chosen{Override: int(s.Meters[c.Meter].Variant) - 1}
}

// Busy is a client and its requests per second to one limit, admitted or not.
type Busy struct {
	inspect.Client
	PerSecond float64
	Denied    float64 // denied requests per second
	Latest    Chosen  // for its latest sampled request

	plain bool     // as in visit, for any of the requests
	shown []string // as in visit
}

// Add counts a request if the sample runs. It calls now and snapshot only then.
func (c *Clients) Add(req *request.Request, ans *request.Answer, now func() limit.Instant, snapshot func() *policy.Snapshot) {
	if !c.watched.Load() {
		return
	}
	at := now()
	weight := c.take(at)
	if weight == 0 {
		return
	}
	s := snapshot()
	if s == nil {
		return
	}
	domain := s.Domain(req.Domain)
	if domain == nil {
		return
	}
	for _, f := range match.AppliedAt(at, domain, req) {
		q := f.Limit.Quota
		denied := slices.ContainsFunc(ans.Applied, func(v request.Verdict) bool { return v.Denied && *v.Quota == *f.Charge.Quota })
		v := visit{at: at, weight: weight, denied: denied, plain: f.Limit.PlainKey, chosen: chosenBy(s, f.Charge)}
		v.client.Name = inspect.Name{Namespace: q.Namespace, Policy: q.Policy, Limit: q.Limit}
		var key []string
		for _, part := range f.Key {
			key = append(key, part.Value)
		}
		v.setKey(key)
		c.keep(v)
	}
}

// setKey takes over a key, and copies its parts, because a request may reuse their memory. Of a key above maxKey, it
// keeps only the two forms that operators see: the names in client.Key, and the hashes in shown.
func (v *visit) setKey(key []string) {
	size := 0
	for _, part := range key {
		size += len(part)
	}
	keep := strings.Clone
	if size > maxKey {
		v.shown = Shown(key)
		keep = PlainPart
	}
	for i, part := range key {
		key[i] = keep(part)
	}
	v.client.Key = key
	v.id = v.client.ID()
}

// take returns the number of requests that a sampled request at this time counts for. It returns
// 0 if the request is not sampled. It ends the sample watchedFor after the last call of Busiest.
func (c *Clients) take(at limit.Instant) (weight int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at > c.until {
		c.watched.Store(false)
		c.visits = nil
		c.next = 0
		return 0
	}
	c.skipped++
	c.nextAt = max(c.nextAt, at.Add(-sampleBurst*sampleEvery))
	if c.nextAt > at {
		return 0
	}
	c.nextAt = c.nextAt.Add(sampleEvery)
	weight = c.skipped
	c.skipped = 0
	return weight
}

func (c *Clients) keep(v visit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.visits) < maxVisits {
		c.visits = append(c.visits, v)
		return
	}
	c.visits[c.next] = v
	c.next = (c.next + 1) % maxVisits
}

// Busiest returns the clients with the most requests, at most the given number. It also starts
// the sample, so the first answer is empty.
func (c *Clients) Busiest(now limit.Instant, most int) []Busy {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.watched.Load() {
		c.since = now
		c.skipped = 0
		c.visits = nil
		c.next = 0
	}
	c.until = now.Add(watchedFor)
	c.watched.Store(true)

	from := max(c.since, now.Add(-countedFor))
	if len(c.visits) == maxVisits {
		from = max(from, c.visits[c.next].at)
	}
	seconds := max(now.Sub(from), limit.Second).Duration().Seconds()
	sums := highest(c.sumsSince(from), most)
	out := make([]Busy, len(sums))
	for i, s := range sums {
		out[i] = Busy{
			Client: s.latest.client, PerSecond: float64(s.requests) / seconds, Denied: float64(s.denied) / seconds,
			Latest: s.latest.chosen, plain: s.plain, shown: s.latest.shown,
		}
	}
	return out
}

// sum adds up the visits of one client. It is small, because most clients of a large pool have a single visit.
type sum struct {
	latest           *visit
	requests, denied int64
	plain            bool
}

// sumsSince returns a sum for each client. The caller holds the lock.
func (c *Clients) sumsSince(from limit.Instant) []sum {
	sums := make([]sum, 0, len(c.visits))
	places := make(map[string]int, len(c.visits))
	for i := range c.visits {
		v := &c.visits[(c.next+i)%len(c.visits)] // oldest first
		if v.at < from {
			continue
		}
		place, isKnown := places[v.id]
		if !isKnown {
			place = len(sums)
			places[v.id] = place
			sums = append(sums, sum{})
		}
		s := &sums[place]
		s.latest = v
		s.requests += v.weight
		s.plain = s.plain || v.plain
		if v.denied {
			s.denied += v.weight
		}
	}
	return sums
}

// highest returns the n sums with the most requests, in that order. It does not sort the others.
func highest(sums []sum, n int) (best []sum) {
	order := func(a, b sum) int {
		if a.requests != b.requests {
			return cmp.Compare(b.requests, a.requests)
		}
		return strings.Compare(a.latest.id, b.latest.id)
	}
	for _, s := range sums {
		if len(best) == n && (n == 0 || order(s, best[n-1]) > 0) {
			continue
		}
		place, _ := slices.BinarySearchFunc(best, s, order)
		best = slices.Insert(best[:min(len(best), n-1)], place, s)
	}
	return best
}

// PlainKey returns the key as text, or nil if it may be a secret. The limit must have keyVisibility:
// Plain now, and must have had it at a request of the client: an earlier version of the limit may
// have had a secret as its key. Long parts are cut.
func (b *Busy) PlainKey(plainNow bool) (parts []string) {
	switch {
	case !b.plain || !plainNow:
		return nil
	case b.IsCut():
		return b.Key
	}
	for _, part := range b.Key {
		parts = append(parts, PlainPart(part))
	}
	return parts
}

// PlainPart returns a part of a key as text. A long one is cut and ends with its hash, so that clients whose keys begin
// alike do not look the same.
func PlainPart(part string) string {
	if len(part) <= maxKeyPart {
		return clip(part, maxKeyPart)
	}
	return clip(part, maxKeyPart) + hashed(part)
}

// IsCut reports whether the key was too long to keep. Key then does not identify the client's counter.
func (b *Busy) IsCut() bool { return b.shown != nil }

// ShownKey returns Shown of the whole key.
func (b *Busy) ShownKey() []string {
	if b.IsCut() {
		return b.shown
	}
	return Shown(b.Key)
}

// Shown returns what operators see of the key of a client: networks of addresses, and hashes.
func Shown(key []string) []string {
	out := make([]string, len(key))
	for i, part := range key {
		out[i] = address(part)
	}
	return out
}
