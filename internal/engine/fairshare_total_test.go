package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// capacityRun sends requests to a pool with one capacity, and records the admitted tokens.
type capacityRun struct {
	*pool
	rate, burst float64 // tokens per second, and tokens
	admissions  []admission
	ans         request.Answer
}

type admission struct {
	at     limit.Instant
	tokens float64
}

func newCapacityRun(t *testing.T, seed uint64, nodes int, l policy.Limit) *capacityRun {
	per, _, _ := policy.ParsePer(l.Rate.Per)
	r := &capacityRun{pool: newPool(t, seed, nodes, lan, compile(t, l)), burst: float64(l.Rate.Requests)}
	r.rate = r.burst / per.Duration().Seconds()
	if l.Burst > 0 {
		r.burst = float64(l.Burst)
	}
	return r
}

func capacityOf(requests int64, per string, burst int64) policy.Limit {
	l := sharedRate(requests)
	l.Rate.Per = per
	l.Burst = burst
	return l
}

func requestOf(name string, cost limit.Amount) *request.Request {
	r := costing(cost)
	r.HTTP.Headers = request.Values{"x-api-key": name}
	return r
}

// send reports whether a node admits a request. A node of -1, or one that is down, means any node.
func (r *capacityRun) send(node int, name string, cost limit.Amount) bool {
	for node < 0 || r.nodes[node] == nil {
		node = r.Rand().IntN(len(r.nodes))
	}
	r.nodes[node].Decide(r.Now(), requestOf(name, cost), &r.ans, nil)
	if r.ans.Outcome == request.Admitted && cost > 0 {
		r.admissions = append(r.admissions, admission{r.Now(), float64(cost)})
	}
	return r.ans.Outcome == request.Admitted
}

// repeat calls f at random times, from some seconds from now, and for some seconds.
func (r *capacityRun) repeat(from, seconds, perSecond float64, f func()) {
	end := r.Now().Add(spanOf(from + seconds))
	var next func()
	next = func() {
		if r.Now() < end {
			f()
			r.At(r.Now().Add(spanOf(r.Rand().ExpFloat64()/perSecond)), next)
		}
	}
	r.At(r.Now().Add(spanOf(from)), next)
}

// greedy adds a client that asks for a burst per second. Every other client stays at one node.
func (r *capacityRun) greedy(i int, from, seconds float64) {
	cost := max(1, limit.Amount(r.burst/200))
	node := -1
	if i%2 == 1 {
		node = r.Rand().IntN(len(r.nodes))
	}
	name := fmt.Sprint([]int{1, 1, 2, 4}[i%4], "-", i)
	r.repeat(from, seconds, max(r.burst, 2*r.rate)/float64(cost), func() { r.send(node, name, cost) })
}

// load returns the highest ratio of the admitted tokens to burst + 1.02 × rate × time, over all times of at
// least 10 s that begin and end with an admission, or last exactly 10 s.
func (r *capacityRun) load() (highest float64) {
	sums := make([]float64, len(r.admissions)+1)
	for i, a := range r.admissions {
		sums[i+1] = sums[i] + a.tokens
	}
	// The ratio is the lowest one for which no time exceeds the bound. Each round finds a worse time.
	for {
		worst := r.worstTime(sums, highest)
		if worst <= highest {
			return highest
		}
		highest = worst
	}
}

// worstTime returns the ratio of the time in which the tokens exceed a multiple of the bound the most.
func (r *capacityRun) worstTime(sums []float64, multiple float64) (ratio float64) {
	seconds := func(i, j int) float64 { return r.admissions[j].at.Sub(r.admissions[i].at).Duration().Seconds() }
	bound := func(i, j int) float64 { return r.burst + 1.02*r.rate*max(10, seconds(i, j)) }
	excess := func(i, j int) float64 { return sums[j+1] - sums[i] - multiple*bound(i, j) }
	best := 0
	recent := 0
	highest := 0.0 // the best start that is 10 s ago or more, and the first later one
	for j := range r.admissions {
		for ; seconds(recent, j) >= 10; recent++ {
			if excess(recent, j) > excess(best, j) {
				best = recent
			}
		}
		for _, i := range []int{best, recent} {
			if e := excess(i, j); e > highest {
				highest = e
				ratio = (sums[j+1] - sums[i]) / bound(i, j)
			}
		}
	}
	return ratio
}

func poolSizes() []int { return suite.Size([]int{3}, []int{1, 3, 10}) }

// capacities are small and large ones, for seconds and hours.
var capacities = []policy.Limit{
	capacityOf(10, "1s", 0), capacityOf(2000, "1s", 0), capacityOf(500, "1s", 20), capacityOf(100, "1s", 2000),
	capacityOf(600, "1m", 0), capacityOf(100, "1h", 0), capacityOf(100_000, "1h", 0),
}

// arrivals are ways in which clients arrive within 20 s.
var arrivals = map[string]func(*capacityRun){
	"in turn": func(r *capacityRun) {
		for i := range 10 {
			r.greedy(i, 1.5*float64(i), 1)
		}
	},
	"one more each second": func(r *capacityRun) {
		for i := range 6 {
			r.greedy(i, float64(i), 14)
		}
	},
	"together, twice": func(r *capacityRun) {
		for i := range 10 {
			r.greedy(i, float64(i/5*9), 4)
		}
	},
	"a crowd of new clients": func(r *capacityRun) {
		cost := max(1, limit.Amount(r.burst/200))
		n := 0
		r.repeat(0, 15, max(r.burst, 2*r.rate)/float64(cost), func() {
			n++
			r.send(-1, fmt.Sprint("1-", n), cost)
		})
	},
}

func TestFairShareKeepsItsCapacity(t *testing.T) {
	suite.Only(t, suite.Long)
	for _, nodes := range poolSizes() {
		for _, l := range capacities {
			t.Run(fmt.Sprintf("%d nodes, %d per %s, burst %d", nodes, l.Rate.Requests, l.Rate.Per, l.Burst), func(t *testing.T) {
				g := newGoals(t)
				for name, arrive := range arrivals {
					for seed := range fairSeeds(1) {
						r := newCapacityRun(t, seed, nodes, l)
						arrive(r)
						r.Run(20 * limit.Second)
						g.want(name, r.load(), .25, 1)
					}
				}
			})
		}
	}
}

// Ten greedy clients arrive in turn, and stay. Then a newcomer asks for half of its part.
func TestFairShareAdmitsANewcomerAfterGreedyClients(t *testing.T) {
	for _, nodes := range poolSizes() {
		g := newGoals(t)
		for _, l := range []policy.Limit{capacityOf(2000, "1s", 0), capacityOf(100, "1s", 2000), capacityOf(600, "1m", 0), capacityOf(100_000, "1h", 0)} {
			for seed := range fairSeeds(1) {
				r := newCapacityRun(t, seed, nodes, l)
				for i := range 10 {
					r.greedy(i, .3*float64(i), 10-.3*float64(i))
				}
				r.Run(4 * limit.Second)
				const weights = 19 // of all eleven clients
				asked := 0.
				admitted := 0.
				end := r.Now().Add(6 * limit.Second)
				r.Every(r.Now(), spanOf(2*weights/r.rate), func() bool {
					asked++
					if r.send(-1, "1-newcomer", 1) {
						admitted++
					}
					return r.Now() < end
				})
				r.Run(6 * limit.Second)
				g.want(fmt.Sprintf("%d nodes, %d per %s, burst %d", nodes, l.Rate.Requests, l.Rate.Per, l.Burst), admitted/asked, .99, 1)
			}
		}
	}
}

// A reserve of 20 tokens does not last for ten greedy newcomers. The next newcomer waits, though not as long
// as its part needs to refill one request.
func TestFairShareOfASmallCapacityAfterGreedyClients(t *testing.T) {
	r := newCapacityRun(t, 1, 1, capacityOf(100, "1h", 0))
	for i := range 10 {
		r.greedy(i, .3*float64(i), 4)
		r.repeat(5, 1000, .2, func() { r.send(0, fmt.Sprint([]int{1, 1, 2, 4}[i%4], "-", i), 1) })
	}
	r.Run(8 * limit.Second)
	began := r.Now()
	for !r.send(0, "1-newcomer", 1) {
		r.Run(r.ans.Verdict.RetryAfter)
		if waited := r.Now().Sub(began); waited > spanOf(19/r.rate) {
			t.Fatalf("the newcomer has waited for %v", waited.Duration())
		}
	}
	t.Logf("the newcomer waited for %v", r.Now().Sub(began).Duration())
}
