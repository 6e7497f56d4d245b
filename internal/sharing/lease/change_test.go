package lease_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Counts survive when nodes join and leave, and no token is counted twice. That holds even if
// nodes learn of the change at different times.
func TestAPoolThatChangesKeepsItsCounts(t *testing.T) {
	suite.Only(t, suite.Long)
	for _, c := range []struct {
		name   string
		change func(p *pool)
	}{
		{"one node joins", func(p *pool) {
			p.join()
			p.sendViews()
		}},
		{"three nodes join at once", func(p *pool) {
			for range 3 {
				p.join()
			}
			p.sendViews()
		}},
		{"two nodes join one after the other", func(p *pool) {
			p.join()
			p.sendViews()
			p.world.Run(100 * ms)
			p.join()
			p.sendViews()
		}},
		{"an owner leaves", func(p *pool) { p.owner(7).leave() }},
		{"an owner leaves while another node joins", func(p *pool) {
			p.owner(7).leave()
			p.join()
			p.sendViews()
		}},
		{"half of the nodes leave", func(p *pool) {
			for _, m := range p.nodes[:5] {
				m.leave()
			}
		}},
	} {
		for name, lag := range map[string]limit.Span{"": 0, ", noticed at different times": 400 * ms} {
			t.Run(c.name+name, func(t *testing.T) {
				for seed := range uint64(2) {
					p := newPool(t, seed, 10, bucket(100, sec, 1000))
					p.load(20_000, func(i int) uint64 { return uint64(i % 50) }, p.anywhere)
					p.world.Run(2 * sec)
					p.lag = lag
					before := p.world.Now()
					c.change(p)
					p.world.Run(4 * sec)
					p.exact(t, .9)
					if got, exact := p.part(&p.params, before); float64(got) < .85*float64(exact) {
						t.Errorf("%d tokens were admitted since the change, want nearly %d", got, exact)
					}
				}
			})
		}
	}
}

// Tokens leave a sliding window in time after another node has taken it over.
func TestASlidingWindowContinuesAtAnotherNode(t *testing.T) {
	sliding, _ := decide.SlidingWindow(1000, sec)
	p := newPool(t, 1, 10, sliding)
	p.load(2000, oneKey, p.anywhere)
	p.world.Run(3 * sec)
	p.owner(7).leave()
	begin := p.world.Now()
	p.world.Run(sec)
	if got := p.between(begin, p.world.Now(), anyAdmission); got < 800 {
		t.Errorf("%d tokens were admitted in a second, want nearly 1000", got)
	}
	if over := p.over(&p.params); over > 0 {
		t.Errorf("%d tokens above the limit", over)
	}
}

func TestARollingRestart(t *testing.T) {
	p := newPool(t, 5, 6, bucket(1000, sec, 1000))
	p.lag = 200 * ms
	p.load(4000, func(i int) uint64 { return uint64(i % 4) }, p.anywhere)
	p.world.Run(sec)
	for _, m := range p.alive() {
		p.join()
		p.sendViews()
		p.world.Run(sec)
		m.leave()
		p.world.Run(sec)
	}
	if n := len(p.alive()); n != 6 {
		t.Errorf("%d nodes are up, want 6", n)
	}
	p.exact(t, .95)
}

// A new owner waits at most a second for the confirmations of the other nodes. On an overloaded
// machine, one node does not answer, and the views of the pool change all the time.
func TestATakeoverEndsWhileViewsChange(t *testing.T) {
	p := newPool(t, 1, 4, bucket(1, limit.Hour, 100))
	p.nodes[0].sim.Pause(limit.Minute)
	owner := p.join()
	p.sendViews()
	p.world.Every(p.world.Now(), 300*ms, func() bool {
		p.sendViews()
		return true
	})
	key := uint64(0)
	for owner.node.Owner(id(key).Key) != limit.NodeID(owner.name) {
		key++
	}
	p.world.Run(sec + 100*ms)
	if r := owner.request(key, 1); r.charge.Outcome != lease.Admitted {
		t.Errorf("the outcome of the first request is %d, want Admitted", r.charge.Outcome)
	}
}

func TestARunDependsOnlyOnItsSeed(t *testing.T) {
	run := func(seed uint64) (uint64, int) {
		p := newPool(t, seed, 5, bucket(500, sec, 100))
		p.world.Link = func(string, string) sim.Link { return sim.Link{Loss: .05, Repeat: .05, Min: ms, Max: 4 * ms} }
		p.load(2000, func(i int) uint64 { return uint64(i % 20) }, p.anywhere)
		p.world.Run(sec)
		p.join()
		p.owner(3).leave()
		p.sendViews()
		p.world.Run(sec)
		return p.world.Trace(), len(p.admissions)
	}
	trace, admitted := run(1)
	if again, n := run(1); again != trace || n != admitted {
		t.Errorf("the same seed admitted %d, then %d; traces %x and %x", admitted, n, trace, again)
	}
	if other, _ := run(2); other == trace {
		t.Error("two seeds have the same trace")
	}
}

// The pool never exceeds the limit during any mix of joins, departures, pauses, lost frames,
// late views, and crashes of nodes that own no key of the test.
func TestNoMixOfEventsAdmitsTooMuch(t *testing.T) {
	for seed := range suite.Size[uint64](5, 20) {
		p := newPool(t, seed, 4, bucket(300, sec, 200))
		r := p.world.Rand()
		p.lag = limit.Span(r.Int64N(int64(500 * ms)))
		p.world.Link = func(string, string) sim.Link {
			return sim.Link{Loss: .02, Repeat: .02, Min: ms / 2, Max: 5 * ms}
		}
		p.load(2000, func(i int) uint64 { return uint64(i % 3) }, p.anywhere)
		for range 12 {
			p.world.Run(limit.Span(r.Int64N(int64(sec))))
			m := p.anywhere(0)
			switch r.IntN(4) {
			case 0:
				p.join()
				p.sendViews()
			case 1:
				if len(p.alive()) > 2 && !m.leaving {
					m.leave()
				}
			case 2:
				if !m.ownsAny(3) && !m.leaving && len(p.alive()) > 2 {
					m.crash()
				}
			default:
				m.sim.Pause(limit.Span(r.Int64N(int64(200 * ms))))
			}
		}
		p.world.Run(3 * sec)
		if over := p.over(&p.params); over > 0 || !linearizable(&p.params, p.admissions) {
			t.Errorf("seed %d: %d tokens above the limit", seed, over)
		}
		if got, exact := p.part(&p.params, start); float64(got) < .7*float64(exact) {
			t.Errorf("seed %d: %d tokens were admitted, one limiter would have admitted %d", seed, got, exact)
		}
	}
}

// ownsAny reports whether any node sees this one as the owner of one of the first keys.
func (m *member) ownsAny(keys uint64) bool {
	for _, o := range m.alive() {
		for k := range keys {
			if o.node.Owner(id(k).Key) == limit.NodeID(m.name) {
				return true
			}
		}
	}
	return false
}

// The owner's last Grant has already counted with the lower burst, so the node must not subtract the difference again.
func TestANodeThatLearnsLateOfALowerBurstDeniesNothing(t *testing.T) {
	p := newTrio(t, quota(1000))
	higher := quota(2000)
	for range 100 {
		r := &request{member: p.third, began: p.world.Now()}
		r.charge = lease.Charge{ID: id(p.key), Params: &higher, Cost: 1}
		r.try(r)
		p.world.Run(2 * ms)
	}
	p.expectOutcome(p.third, 1, lease.Admitted)
	p.expectOutcome(p.third, 900, lease.Denied)
}

func TestAnOwnerThatLearnsLateOfAHigherQuotaDeniesOnlyBriefly(t *testing.T) {
	p := newTrio(t, quota(10))
	p.expectOutcome(p.third, 10, lease.Admitted)
	higher := quota(20)
	take := func() lease.Outcome {
		c := lease.Charge{ID: id(p.key), Params: &higher, Cost: 1}
		p.third.node.Take(p.third.sim.Now(), &c, &request{member: p.third})
		return c.Outcome
	}
	take()
	p.world.Run(2 * lease.Patience)
	if got := take(); got != lease.Pending {
		t.Errorf("the outcome is %v, but the node should ask again", got)
	}
}
