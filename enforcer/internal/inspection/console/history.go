package console

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
)

const (
	// A plot has steps values, each the average over one step: 15 minutes.
	step  = 10 * time.Second
	steps = 90

	// intervals is the number of intervals between readings that an enforcer keeps. The extra ones
	// cover a plot whose steps begin at other times than the readings.
	intervals = steps + 2

	// maxPresences is the number of peers that an enforcer remembers. In a pool that replaces more
	// of them in 15 minutes, the remembered ones already mark the plots as incomplete.
	maxPresences = 2000
)

// Reading is what an enforcer has counted since its start, and which peers it knows now.
type Reading struct {
	Totals map[uint64]Totals // by policy.LimitID; a limit without requests may be missing
	Peers  []Peer
}

// Totals are the tokens of one limit.
type Totals struct {
	Admitted, Limited int64
	WouldDeny         int64 // the part of Limited from mode Shadow; the Console sets it

	Calls report.Calls
}

// recorder keeps the recent usage of one enforcer. It reads the counters that the metrics also use,
// once in each step, so requests do no work for it. It compares times only by the monotonic clock.
type recorder struct {
	mu     sync.Mutex
	times  []time.Time // of the readings, oldest first; the first one may be the enforcer's start
	taken  int         // number of readings; the interval before reading n has the index n % intervals
	limits map[uint64]*recorded
	peers  map[string]presence
}

// recorded is the recent usage of a limit.
type recorded struct {
	last Totals
	used int   // the last reading with new tokens
	ring *ring // nil if no interval has any
}

// ring has the tokens of each interval.
type ring [intervals]interval

// interval has the tokens between two readings.
type interval struct{ admitted, denied, wouldDeny float32 }

// presence has the first and the last reading with a peer.
type presence struct{ first, last time.Time }

func newRecorder(started time.Time) *recorder {
	return &recorder{times: []time.Time{started}, limits: map[uint64]*recorded{}, peers: map[string]presence{}}
}

// Run records the usage of this enforcer for the plots, until ctx ends.
func (c *Console) Run(ctx context.Context) {
	for {
		// Enforcers with the same time read at the same moments, which keeps the edges in a plot sharp.
		wait := step - sinceStep(time.Now())
		if wait < step/2 {
			wait += step // intervals are never short, so the ring covers a plot
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		c.recorder.record(c.read)
		c.dropOldRound()
	}
}

// sinceStep returns the time since the clock showed a multiple of step.
func sinceStep(t time.Time) time.Duration { return t.Sub(t.Truncate(step)) }

// record takes a reading, and ends the current interval.
func (r *recorder) record(read func() Reading) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reading := read()
	now := time.Now()
	r.taken++
	r.times = append(r.times[max(0, len(r.times)-intervals):], now)
	for id := range reading.Totals {
		if r.limits[id] == nil {
			r.limits[id] = &recorded{}
		}
	}
	for id, l := range r.limits {
		totals, present := reading.Totals[id]
		if !present {
			totals = l.last
		}
		l.add(r.taken, totals)
		if !present && l.ring == nil {
			delete(r.limits, id)
		}
	}
	r.notePeers(reading.Peers, now)
}

// add ends the interval before a reading.
func (l *recorded) add(reading int, totals Totals) {
	tokens := totals.since(l.last)
	l.last = totals
	switch {
	case tokens != interval{}:
		l.used = reading
		if l.ring == nil {
			l.ring = &ring{}
		}
	case l.ring == nil || reading-l.used >= intervals:
		l.ring = nil
		return
	}
	l.ring[reading%intervals] = tokens
}

// since returns the tokens since earlier totals. If a total has decreased, all have begun again at zero.
func (t Totals) since(before Totals) interval {
	if t.Admitted < before.Admitted || t.Limited < before.Limited {
		before = Totals{}
	}
	wouldDeny := max(0, t.WouldDeny-before.WouldDeny)
	return interval{float32(t.Admitted - before.Admitted), float32(t.Limited - before.Limited - wouldDeny), float32(wouldDeny)}
}

func (r *recorder) notePeers(peers []Peer, now time.Time) {
	maps.DeleteFunc(r.peers, func(_ string, p presence) bool { return now.Sub(p.last) > intervals*step })
	for _, peer := range peers {
		if p, known := r.peers[peer.Node]; known {
			r.peers[peer.Node] = presence{p.first, now}
		} else if len(r.peers) < maxPresences {
			r.peers[peer.Node] = presence{now, now}
		}
	}
}

// past answers a question for the history. It takes one more reading for the current interval.
func (r *recorder) past(q *pastQuestion, read func() Reading) *past {
	begin := time.Now().Add(-q.Age - steps*step)
	r.mu.Lock()
	defer r.mu.Unlock()
	reading := read()
	now := time.Now()
	r.notePeers(reading.Peers, now)
	position := func(t time.Time) float64 { return float64(t.Sub(begin)) / float64(step) }
	out := &past{Round: q.Round, Since: position(r.times[0]), Limits: map[uint64]tokens{}, Peers: map[string][2]float64{}}
	for node, p := range r.peers {
		out.Peers[node] = [2]float64{position(p.first), position(p.last)}
	}
	edges := make([]float64, 0, len(r.times)+1)
	for _, t := range r.times {
		edges = append(edges, position(t))
	}
	edges = append(edges, position(now))
	for _, id := range q.Limits[:min(len(q.Limits), maxLimits)] {
		var sums stepSums
		l := r.limits[id]
		if l == nil {
			l = &recorded{}
		}
		last := len(r.times) - 1
		for i := 0; i < last && l.ring != nil; i++ {
			at := (r.taken - last + i + 1) % intervals
			sums.add(edges[i], edges[i+1], l.ring[at])
		}
		if totals, present := reading.Totals[id]; present {
			sums.add(edges[last], edges[last+1], totals.since(l.last))
		}
		if sums != (stepSums{}) {
			out.Limits[id] = tokens{whole(&sums.admitted), whole(&sums.denied), whole(&sums.wouldDeny)}
		}
	}
	return out
}

// stepSums has the tokens of a limit in each step of a plot.
type stepSums struct{ admitted, denied, wouldDeny [steps]float64 }

// add spreads the tokens of an interval evenly between two positions.
func (s *stepSums) add(from, to float64, tokens interval) {
	for i := int(min(max(0, from), steps)); i < steps && float64(i) < to && from < to; i++ {
		part := (min(to, float64(i+1)) - max(from, float64(i))) / (to - from)
		s.admitted[i] += part * float64(tokens.admitted)
		s.denied[i] += part * float64(tokens.denied)
		s.wouldDeny[i] += part * float64(tokens.wouldDeny)
	}
}

// whole rounds tokens, and keeps their sum. It returns nil if all are zero.
func whole(sums *[steps]float64) []float32 {
	out := make([]float32, steps)
	rest := 0.0
	for i, n := range sums {
		rounded := max(0, math.Round(n+rest))
		out[i] = float32(rounded)
		rest = n + rest - rounded
	}
	if slices.Max(out) == 0 {
		return nil
	}
	return out
}
