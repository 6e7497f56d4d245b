package shipped

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
)

// This file has the clients of bursts_test.go.

const (
	ms = limit.Millisecond

	// forgivenAfter is how long after its last denial the promise covers a client again.
	forgivenAfter = 3 * limit.Second

	// edgeTime is how long before the edge of a window a request may already count in the next one.
	edgeTime = 20 * ms
)

// balancing is how a load balancer selects the node for a request.
type balancing uint8

const (
	roundRobin balancing = iota
	atRandom
	sticky // one node for each burst
	balancings
)

// visitor is one client. A single limiter gets each of its requests at the moment at which it reaches a node.
type visitor struct {
	*arena
	balancing balancing
	random    *rand.Rand
	request   request.Request
	node      int // of the last request

	single         decide.State
	singleAdmitted int
	lastSentAt     limit.Instant
	firstExcess    int // after the first burst of a flood
	deniedInBurst  int
	tally
}

// tally is what some clients got.
type tally struct {
	sent, denied, unchecked int

	mostInBurst int // denials
	longestWait limit.Span
}

func (t *tally) add(o tally) {
	t.sent += o.sent
	t.denied += o.denied
	t.unchecked += o.unchecked
	t.mostInBurst = max(t.mostInBurst, o.mostInBurst)
	t.longestWait = max(t.longestWait, o.longestWait)
}

func tallyOf(visitors []*visitor) (t tally) {
	for _, v := range visitors {
		t.add(v.tally)
	}
	return t
}

// percentDenied returns the denials in percent of the requests.
func (t *tally) percentDenied() float64 { return 100 * float64(t.denied) / float64(t.sent) }

// excess returns how many more requests the pool has admitted than the single limiter.
func (v *visitor) excess() int { return v.sent - v.denied - v.singleAdmitted }

func (v *visitor) between(low, high limit.Span) limit.Span {
	return low + limit.Span(v.random.Int64N(int64(high-low)+1))
}

// beginBurst begins a page or a batch. A sticky client opens a new connection then.
func (v *visitor) beginBurst() {
	v.node = v.random.IntN(len(v.nodes))
	v.deniedInBurst = 0
}

// send sends a request, and calls done with its verdict.
func (v *visitor) send(done func(*request.Verdict)) {
	switch v.balancing {
	case roundRobin:
		v.node = (v.node + 1) % len(v.nodes)
	case atRandom:
		v.node = v.random.IntN(len(v.nodes))
	}
	began := v.world.Now()
	v.lastSentAt = began
	if v.take(&v.single, began) {
		v.singleAdmitted++
	}
	n := v.nodes[v.node]
	check := &call.Check{Engine: n.engine, Request: &v.request, Answer: new(request.Answer)}
	v.open++
	n.run(check, func() {
		v.open--
		v.count(began, check.Answer)
		done(&check.Answer.Verdict)
	})
}

func ignore(*request.Verdict) {}

// count adds an answer to the tally.
func (v *visitor) count(began limit.Instant, answer *request.Answer) {
	v.sent++
	v.longestWait = max(v.longestWait, v.world.Now().Sub(began))
	if answer.Unavailable() {
		v.unchecked++
	}
	if answer.Outcome == request.Admitted {
		return
	}
	v.denied++
	v.deniedInBurst++
	v.mostInBurst = max(v.mostInBurst, v.deniedInBurst)
}

// take charges a request to a single limiter, and reports whether it was admitted.
func (v *visitor) take(s *decide.State, at limit.Instant) bool {
	next, admitted := v.meter.Params.Take(*s, at, 1)
	if admitted {
		*s = next
	}
	return admitted
}

// schedule is traffic that fits a single limiter.
type schedule struct {
	*visitor
	state decide.State
	late  decide.State  // the same if the requests at the edge of a window count in the next one
	end   limit.Instant // of the last request so far
}

func (v *visitor) newSchedule() *schedule { return &schedule{visitor: v, end: v.world.Now()} }

// add schedules requests at some offsets, after a pause. For a rate, they begin 20 to 200 ms after the first moment at which
// they all fit. For a quota, it leaves out those that do not fit.
func (s *schedule) add(pause limit.Span, offsets []limit.Span) {
	start := s.end.Add(pause)
	if !s.isQuota() {
		slack := s.between(20*ms, 200*ms)
		for !s.fits(start, offsets) || !s.fits(start.Add(slack), offsets) {
			start = start.Add(20 * ms)
		}
		start = start.Add(slack)
	}
	s.at(start, s.beginBurst)
	for _, offset := range offsets {
		s.end = start.Add(offset)
		s.sendAt(s.end)
	}
}

// fits reports whether a single limiter admits requests at some offsets, in whichever window those at an edge count.
func (s *schedule) fits(start limit.Instant, offsets []limit.Span) bool {
	trial := *s
	return !slices.ContainsFunc(offsets, func(d limit.Span) bool { return !trial.book(start.Add(d)) })
}

// book counts a request, and reports whether it fits.
func (s *schedule) book(t limit.Instant) bool {
	return s.take(&s.state, t) && s.take(&s.late, s.latest(t))
}

// latest returns the time at which a request counts if it just misses the end of its window.
func (v *visitor) latest(t limit.Instant) limit.Instant {
	if edge := v.meter.Params.StepEnd(t); edge < t.Add(edgeTime) {
		return edge
	}
	return t
}

// sendAt schedules a request, unless a single limiter would deny it.
func (s *schedule) sendAt(t limit.Instant) {
	if s.book(t) {
		s.at(t, func() { s.send(ignore) })
	}
}

// spread returns random offsets for some requests, in order.
func (v *visitor) spread(requests int, within limit.Span) (offsets []limit.Span) {
	for range requests {
		offsets = append(offsets, v.between(0, within))
	}
	slices.Sort(offsets)
	return offsets
}

// page returns the offsets of 30 to 200 requests within 5 to 300 ms.
func (v *visitor) page() []limit.Span {
	const fewest = 30
	most := min(200, v.burst())
	within := limit.Span(5 * float64(ms) * math.Pow(60, v.random.Float64()))
	return v.spread(fewest+v.random.IntN(most-fewest+1), within)
}

// pageCount returns how many pages a client loads. They use up a quota.
func (v *visitor) pageCount() int {
	if v.isQuota() {
		return 3 + v.burst()/80
	}
	return 5
}

// pauseAfter returns a pause in which a rate refills about so many requests.
func (v *visitor) pauseAfter(requests int) limit.Span {
	if v.isQuota() {
		return v.between(100*ms, 3*limit.Second)
	}
	refill := v.interval() * limit.Span(requests)
	return v.between(refill/2, refill*3/2)
}

// pages loads pages, with pauses between them.
func (v *visitor) pages() {
	s := v.newSchedule()
	pause := limit.Span(0)
	for range v.pageCount() {
		page := v.page()
		s.add(pause, page)
		pause = v.pauseAfter(len(page))
	}
}

// pollsAndPages also sends a few single requests before each page.
func (v *visitor) pollsAndPages() {
	s := v.newSchedule()
	for range v.pageCount() {
		for range 6 {
			s.add(v.between(100*ms, limit.Second), []limit.Span{0})
		}
		s.add(100*ms, v.page())
	}
}

// batches sends exactly its burst with 8 to 64 workers. With a rate, it does so three times, each 50 ms after a single limiter
// is full again.
func (v *visitor) batches() {
	if v.isQuota() {
		v.batch(1)
	} else {
		v.batch(3)
	}
}

func (v *visitor) batch(rounds int) {
	v.beginBurst()
	workers := 8 << v.random.IntN(4)
	work := 2 * ms << v.random.IntN(5)
	unsent := v.burst()
	var worker func()
	worker = func() {
		if unsent > 0 {
			unsent--
			v.send(func(*request.Verdict) { v.after(v.between(work/2, work*3/2), worker) })
			return
		}
		workers--
		if workers == 0 && rounds > 1 {
			v.at(v.fullAt().Add(50*ms), func() { v.batch(rounds - 1) })
		}
	}
	for range workers {
		v.after(v.between(0, ms), worker)
	}
}

// fullAt returns when the single limiter is full again, in whichever window the last request counts.
func (v *visitor) fullAt() limit.Instant {
	p := &v.meter.Params
	late := p.Debit(decide.State{}, v.latest(v.lastSentAt), 1)
	return max(v.world.Now(), p.IdleAt(v.single), p.IdleAt(late))
}

// tricklesAndBursts sends a few requests, slowly or together, and then its whole burst as soon as that fits. This is the worst
// case for Exact, because the owner learns late of those few tokens.
func (v *visitor) tricklesAndBursts() {
	s := v.newSchedule()
	for range 4 {
		few := 1 + v.random.IntN(max(1, v.burst()/5))
		within := []limit.Span{5 * ms, 500 * ms, 5 * limit.Second}[v.random.IntN(3)]
		s.add(forgivenAfter+v.pauseAfter(v.burst()), v.spread(few, within))
		s.add(0, v.spread(v.burst(), 5*ms))
	}
}

// obeys sends one request after another, and waits as long as RateLimit and Retry-After say.
func (v *visitor) obeys() {
	end := v.world.Now().Add(min(3*v.meter.Quota.Per, 30*limit.Second))
	var next func()
	next = func() {
		switch state := v.single; {
		case v.world.Now() > end:
		case !v.take(&state, v.world.Now()): // a denial would be right
			v.after(limit.Second, next)
		default:
			v.send(func(verdict *request.Verdict) { v.after(v.obediently(verdict), next) })
		}
	}
	v.beginBurst()
	next()
}

// obediently returns the pause that an answer asks for.
func (v *visitor) obediently(verdict *request.Verdict) limit.Span {
	if !verdict.Denied && verdict.Remaining > 0 {
		return v.between(ms, 3*ms)
	}
	v.deniedInBurst = 0
	return limit.Span(min(max(1, quotafields.WaitSeconds(verdict)), 31)) * limit.Second
}

// arrivesAtRandom uses 90 % of a rate. It leaves out a request that would not have fitted 10 ms earlier, because any limiter
// behind a network may deny that.
func (v *visitor) arrivesAtRandom() {
	if v.isQuota() {
		return
	}
	s := v.newSchedule()
	v.beginBurst()
	end := s.end.Add(max(4*v.meter.Quota.Per, 6*limit.Second))
	for t := s.end; t < end; t = t.Add(limit.Span(v.random.ExpFloat64() * float64(v.interval()) / .9)) {
		if s.fits(t, []limit.Span{-10 * ms}) {
			s.sendAt(t)
		}
	}
}

// paces sends a multiple of the rate while the limit refills 300 tokens. Its pauses vary by up to 5 %.
func (v *visitor) paces(multiple float64) {
	v.beginBurst()
	pause := limit.Span(float64(v.interval()) / multiple)
	end := v.world.Now().Add(300 * v.interval())
	var next func()
	next = func() {
		v.send(ignore)
		if v.world.Now() < end {
			v.after(v.between(pause*95/100, pause*105/100), next)
		}
	}
	next()
}

// triples sends three times its burst within 50 ms.
func (v *visitor) triples() {
	v.beginBurst()
	for _, offset := range v.spread(3*v.burst(), 50*ms) {
		v.after(offset, func() { v.send(ignore) })
	}
}

// floods sends such a burst, and then five times a rate, for three periods and at least 6 s.
func (v *visitor) floods() {
	v.triples()
	v.after(100*ms, func() { v.firstExcess = v.excess() })
	v.sendsAtRandom(5, max(3*v.meter.Quota.Per, 6*limit.Second))
}

// sendsAtRandom sends a multiple of the rate for some time, with random pauses.
func (v *visitor) sendsAtRandom(multiple float64, d limit.Span) {
	end := v.world.Now().Add(d)
	var next func()
	next = func() {
		v.send(ignore)
		if v.world.Now() < end {
			v.after(limit.Span(v.random.ExpFloat64()*float64(v.interval())/multiple), next)
		}
	}
	next()
}
