package scenario

import "github.com/sluice-dev/sluice/internal/limit"

// bin is the time resolution of a record.
const bin = limit.Millisecond

// recorder records the requests with the first key. All numbers are tokens, except where noted.
type recorder struct {
	limit    Limit
	warm     limit.Span
	requests int64 // number of requests

	// By time since the load began, in bins.
	arrived, admitted []int64

	// By node, since Scenario.Warm.
	arrivedAt, admittedAt []int64

	// strict is an exact limiter that gets the admitted requests. Above is the sum of the tokens
	// that it would have denied.
	strict referee
	above  float64
}

func newRecorder(s *Scenario) recorder {
	n := int(s.Duration / bin)
	return recorder{
		limit: s.Limit, warm: s.Warm, arrived: make([]int64, n), admitted: make([]int64, n),
		arrivedAt: make([]int64, s.Nodes), admittedAt: make([]int64, s.Nodes),
		strict: newReferee(s.Limit, origin),
	}
}

// request records one request that has been decided now.
func (r *recorder) request(node int, arrival, now limit.Instant, cost int64, admitted bool) {
	r.requests++
	at := int(arrival.Sub(origin) / bin)
	decided := int(now.Sub(origin) / bin)
	if at < 0 || decided >= len(r.arrived) {
		return
	}
	r.arrived[at] += cost
	warm := now.Sub(origin) >= r.warm
	if warm {
		r.arrivedAt[node] += cost
	}
	if !admitted {
		return
	}
	r.admitted[decided] += cost
	r.above += r.strict.excess(now, cost)
	if warm {
		r.admittedAt[node] += cost
	}
}

// Result is the result of a run. Its methods compute the figures. Their times count from the start
// of the load.
type Result struct {
	Scenario *Scenario
	Seed     uint64

	// Trace is a hash of the run (see sim.World.Trace).
	Trace uint64

	// Requests is the number of decided requests.
	Requests int64

	// Cumulative tokens. Element i is the sum of the first i bins.
	arrived  []float64
	admitted []float64
	ideal    []float64 // arrived tokens that one exact limiter would have admitted
	excess   []float64 // admitted tokens that one exact limiter would have denied

	arrivedAt, admittedAt []int64
	above                 float64
	marks                 []mark
}

// mark is the traffic of the pool up to a time.
type mark struct {
	at                     limit.Span
	entries, frames, bytes uint64
}

// newResult returns the Result of a record.
func newResult(s *Scenario, r *recorder) *Result {
	res := &Result{Scenario: s, Requests: r.requests, arrivedAt: r.arrivedAt, admittedAt: r.admittedAt, above: r.above}
	n := len(r.arrived)
	sums := make([]float64, 4*(n+1))
	for i, sum := range []*[]float64{&res.arrived, &res.admitted, &res.ideal, &res.excess} {
		*sum = sums[i*(n+1) : (i+1)*(n+1)]
	}
	ideal, strict := newReferee(r.limit, origin), newReferee(r.limit, origin)
	for i := range n {
		now := origin.Add(limit.Span(i) * bin)
		res.arrived[i+1] = res.arrived[i] + float64(r.arrived[i])
		res.admitted[i+1] = res.admitted[i] + float64(r.admitted[i])
		res.ideal[i+1] = res.ideal[i] + float64(ideal.admit(now, r.arrived[i]))
		res.excess[i+1] = res.excess[i] + strict.excess(now, r.admitted[i])
	}
	return res
}
