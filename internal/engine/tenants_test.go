package engine_test

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

var (
	fairSeedsFlag = flag.Uint64("fair-seeds", 0, "number of seeds for the simulations of FairShare; 0 runs a few")
	fairClients   = flag.Int("fair-clients", 3000, "number of clients for the memory and traffic of FairShare")
)

// fairSeeds returns the number of seeds of a simulation: that of the flag, or as many as are quick.
func fairSeeds(quick uint64) uint64 { return cmp.Or(*fairSeedsFlag, seeds(quick)) }

// sharedRate returns a capacity per second. The name of a client begins with its weight: 1, 2 or 4.
func sharedRate(total int64) policy.Limit {
	l := perClient("shared", total, "1s", 0)
	l.Algorithm = policy.FairShare
	l.Overrides = []policy.Override{{Key: []string{"2-*"}, Weight: 2}, {Key: []string{"4-*"}, Weight: 4}}
	return l
}

// tenant is a client of a capacity.
type tenant struct {
	name      string
	weight    float64
	perSecond float64
	random    bool    // the times of its requests are random, not evenly spaced
	skew      float64 // the part of its requests that go to one node
	stopped   bool

	asked, admitted []limit.Instant
}

// between returns the events per second in a time, which is given in seconds after the start.
func between(events []limit.Instant, start limit.Instant, from, to float64) float64 {
	first, _ := slices.BinarySearch(events, start.Add(spanOf(from)))
	end, _ := slices.BinarySearch(events, start.Add(spanOf(to)))
	return float64(end-first) / (to - from)
}

func spanOf(seconds float64) limit.Span { return limit.Span(seconds * float64(limit.Second)) }

// mixedTenants returns 20 clients whose weights add up to 40. Demands are multiples of their parts, in
// turn. The first client asks for 100 times its part. Clients that ask for 0.8 of it do so at random.
func mixedTenants(total float64, demands ...float64) (all []*tenant) {
	for i := range 20 {
		weight := []float64{1, 2, 4, 1}[i%4]
		demand := demands[i%len(demands)]
		if i == 0 {
			demand = 100
		}
		all = append(all, &tenant{
			name: fmt.Sprint(weight, "-", i), weight: weight, perSecond: demand * total * weight / 40, random: demand == .8 || demand > 1,
		})
	}
	return all
}

// serve sends the requests of clients until they are stopped. Each client gets a random skew.
func (p *pool) serve(tenants ...*tenant) {
	for _, c := range tenants {
		c.skew = []float64{0, .5, .9, 1}[p.Rand().IntN(4)]
		req := client(c.name)
		ans := &request.Answer{}
		favourite := p.Rand().IntN(len(p.nodes))
		var send func()
		send = func() {
			if c.stopped {
				return
			}
			node := favourite
			if p.Rand().Float64() >= c.skew {
				node = p.Rand().IntN(len(p.nodes))
			}
			for p.nodes[node] == nil || !p.nodes[node].Joined() {
				node = p.Rand().IntN(len(p.nodes))
			}
			p.nodes[node].Decide(p.Now(), req, ans, nil)
			c.asked = append(c.asked, p.Now())
			if ans.Outcome == request.Admitted {
				c.admitted = append(c.admitted, p.Now())
			}
			gap := 1 / c.perSecond
			if c.random {
				gap *= p.Rand().ExpFloat64()
			}
			p.At(p.Now().Add(spanOf(gap)), send)
		}
		p.At(p.Now().Add(spanOf(p.Rand().Float64()/c.perSecond)), send)
	}
}

// admittedTo returns the admitted requests per second of all clients, like between.
func admittedTo(tenants []*tenant, start limit.Instant, from, to float64) (sum float64) {
	for _, c := range tenants {
		sum += between(c.admitted, start, from, to)
	}
	return sum
}

// announce gives all nodes a view in which the killed nodes are unreachable.
func (p *pool) announce() {
	for i, e := range p.nodes {
		v := p.view(i)
		for k, m := range v.Members {
			if p.nodes[slices.Index(p.addrs, m.Address)] == nil {
				v.Members[k].State = gossip.Unreachable
			}
		}
		if e != nil {
			e.Driver().SetView(p.Now(), v)
		}
	}
}

// goals collects figures over all seeds, and logs their range at the end of the test.
type goals struct {
	t      *testing.T
	ranges map[string]*[2]float64
}

func newGoals(t *testing.T) goals {
	return goals{t, map[string]*[2]float64{}}
}

// want fails the test if a figure is outside its goal.
func (g goals) want(name string, got, lowest, highest float64) {
	g.wantWithCeiling(name, got, lowest, highest, highest)
}

// wantWithCeiling is want for a goal that the engine is known to exceed. The test fails only above the
// ceiling. Never raise a ceiling to let a change pass.
func (g goals) wantWithCeiling(name string, got, lowest, goal, ceiling float64) {
	r := g.ranges[name]
	if r == nil {
		r = &[2]float64{got, got}
		g.ranges[name] = r
		g.t.Cleanup(func() {
			text := fmt.Sprintf("%s: %.3f to %.3f, the goal is %v to %v", name, r[0], r[1], lowest, goal)
			if ceiling > goal {
				text += fmt.Sprintf(" (known miss, the ceiling is %v)", ceiling)
			}
			if r[0] >= lowest && r[1] <= ceiling {
				g.t.Log(text)
			} else {
				g.t.Error(text)
			}
		})
	}
	r[0] = math.Min(r[0], got)
	r[1] = math.Max(r[1], got)
}
