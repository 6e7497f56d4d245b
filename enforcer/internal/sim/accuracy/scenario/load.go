package scenario

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Load determines the rate of requests over time. Make one with Constant, Step, OnOff or Flash.
type Load struct {
	Name string

	// Begins is the time of the first requests.
	Begins limit.Span

	// times returns the load at t as a multiple of the limit's rate, and the time of its next
	// change.
	times func(l Limit, t limit.Span) (x float64, until limit.Span)
}

// Constant returns a load of x times the limit's rate.
func Constant(x float64) Load { return Step(x, 0) }

// Step returns a load of x times the limit's rate that begins at a given time.
func Step(x float64, at limit.Span) Load {
	name := fmt.Sprintf("%gx", x)
	if at > 0 {
		name = fmt.Sprintf("step to %gx", x)
	}
	return Load{name, at, func(_ Limit, t limit.Span) (float64, limit.Span) {
		if t < at {
			return 0, at
		}
		return x, limit.Forever
	}}
}

// OnOff returns a load that pauses in each period. Duty is the part of the period with requests, at
// x times the limit's rate.
func OnOff(x float64, period limit.Span, duty float64) Load {
	on := limit.Span(duty * float64(period))
	return Load{fmt.Sprintf("on and off %gx", x), 0, func(_ Limit, t limit.Span) (float64, limit.Span) {
		begin := t / period * period
		if t-begin < on {
			return x, begin + on
		}
		return 0, begin + period
	}}
}

// Flash returns a single burst of requests: x times the limit's burst within width.
func Flash(x float64, at, width limit.Span) Load {
	return Load{fmt.Sprintf("flash of %gx", x), at, func(l Limit, t limit.Span) (float64, limit.Span) {
		switch {
		case t < at:
			return 0, at
		case t < at+width:
			return x * l.Depth() / l.Rate() * float64(limit.Second) / float64(width), at + width
		}
		return 0, limit.Forever
	}}
}

// Spread determines how requests are distributed over the nodes. Make one with Uniform, Zipf, One,
// Hop, Rotating or Weights.
type Spread struct {
	Name string

	// period is the time after which the weights change; 0 means never.
	period limit.Span

	// weights returns the weights of n nodes in the i-th period.
	weights func(n, i int) []float64
}

// Uniform distributes the requests evenly.
func Uniform() Spread {
	return Spread{Name: "uniform", weights: func(n, _ int) []float64 { return slices.Repeat([]float64{1}, n) }}
}

// Zipf gives node i a weight of 1/(i+1).
func Zipf() Spread {
	return Spread{Name: "zipf", weights: func(n, _ int) []float64 { return zipf(n, 0) }}
}

// Rotating is like Zipf, but the weights move by three nodes in each period.
func Rotating(period limit.Span) Spread {
	return Spread{"rotating", period, func(n, i int) []float64 { return zipf(n, 3*i) }}
}

// One sends all requests to one node.
func One(node int) Spread {
	return Spread{Name: "one node", weights: func(n, _ int) []float64 { return one(n, node) }}
}

// Hop sends all requests to one node, which changes in each period.
func Hop(period limit.Span) Spread {
	return Spread{fmt.Sprintf("hop %v", period.Duration()), period, func(n, i int) []float64 {
		return one(n, int(uint32(i)*2654435761>>8)) // a pseudo-random node
	}}
}

// Weights gives each node a weight. Nodes without one get no requests.
func Weights(w ...float64) Spread {
	return Spread{Name: "weights", weights: func(n, _ int) []float64 {
		return append(slices.Clone(w[:min(n, len(w))]), make([]float64, max(0, n-len(w)))...)
	}}
}

// zipf returns the weights of Zipf, moved by some nodes.
func zipf(n, by int) []float64 {
	w := make([]float64, n)
	for i := range w {
		w[(i+by)%n] = 1 / float64(i+1)
	}
	return w
}

// one returns weights of 0 for all nodes except one.
func one(n, node int) []float64 {
	w := make([]float64, n)
	w[node%n] = 1
	return w
}

// source creates the requests of a run. It is one Poisson process for the whole pool, and selects a
// random node for each request. That is equivalent to a process for each node, but needs only one
// scheduled event.
type source struct {
	pool     *Pool
	rand     *rand.Rand
	perSpan  float64 // arrivals per nanosecond at a load of 1
	hot      int     // number of keys with ten times the load; they are the first ones
	hotShare float64 // part of the requests with these keys
	fire     func()  // handles an arrival and schedules the next one
	begun    limit.Instant
	until    limit.Span

	period int  // number of the current period of the Spread
	stale  bool // the set of serving nodes has changed
	weight []float64
	sums   []float64 // cumulative weights of the serving nodes
}

func newSource(p *Pool, seed uint64) *source {
	s := p.scenario
	src := &source{pool: p, rand: rand.New(rand.NewPCG(seed, 0x10ad)), until: s.Duration, period: -1}
	src.hot = int(s.Hot * float64(s.Keys))
	shares := float64(s.Keys + 9*src.hot)
	src.hotShare = 10 * float64(src.hot) / shares
	src.perSpan = s.Limit.Rate() / float64(limit.Second) * shares / float64(s.Train) / float64(s.Cost)
	src.fire = func() {
		src.arrive()
		src.next()
	}
	return src
}

// start starts the load now.
func (s *source) start() {
	s.begun = s.pool.Now()
	s.next()
}

// next schedules the next arrival. If the rate changes before it, next draws a new random time from
// the change on. This is correct because a Poisson process has no memory.
func (s *source) next() {
	t := s.pool.Now().Sub(s.begun)
	for t < s.until {
		x, until := s.pool.scenario.Load.times(s.pool.scenario.Limit, t)
		if x > 0 {
			gap := s.rand.ExpFloat64() / (x * s.perSpan)
			if gap < float64(min(until, s.until)-t) {
				s.pool.At(s.begun.Add(t+limit.Span(gap)), s.fire)
				return
			}
		}
		t = until
	}
}

// arrive sends Train requests with the same key to one node.
func (s *source) arrive() {
	key := s.key()
	m := s.pick()
	if m == nil {
		return
	}
	for range s.pool.scenario.Train {
		s.pool.arrive(m, key)
	}
}

// key returns a random key.
func (s *source) key() int {
	switch keys := s.pool.scenario.Keys; {
	case keys == 1:
		return 0
	case s.hot > 0 && (s.hot == keys || s.rand.Float64() < s.hotShare):
		return s.rand.IntN(s.hot)
	default:
		return s.hot + s.rand.IntN(keys-s.hot)
	}
}

// pick returns a random serving node, or nil if no node serves.
func (s *source) pick() *member {
	period := 0
	if length := s.pool.scenario.Spread.period; length > 0 {
		period = int(s.pool.Now().Sub(s.begun) / length)
	}
	if period != s.period || s.stale {
		s.updateWeights(period)
	}
	total := s.sums[len(s.sums)-1]
	if total <= 0 {
		return nil
	}
	u := s.rand.Float64() * total
	return s.pool.members[sort.Search(len(s.sums)-1, func(i int) bool { return s.sums[i] > u })]
}

// updateWeights computes the cumulative weights of the serving nodes. If all of them have the
// weight 0, each gets the same part of the requests.
func (s *source) updateWeights(period int) {
	members := s.pool.members
	if period != s.period {
		s.weight = s.pool.scenario.Spread.weights(len(members), period)
	}
	s.period = period
	s.stale = false
	s.sums = slices.Grow(s.sums[:0], len(members))[:len(members)]
	sum := func(weight func(i int) float64) float64 {
		total := 0.0
		for i, m := range members {
			if m.serving {
				total += weight(i)
			}
			s.sums[i] = total
		}
		return total
	}
	if sum(func(i int) float64 { return s.weight[i] }) < math.SmallestNonzeroFloat64 {
		sum(func(int) float64 { return 1 })
	}
}
