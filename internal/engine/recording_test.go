package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// offerPatiently is like offer for requests that go to any node, and wait for an owner.
func (p *pool) offerPatiently(req *request.Request, perSecond float64, d limit.Span) (total int) {
	gap := limit.Span(float64(limit.Second) / perSecond)
	for i := range d / gap {
		e := p.nodes[p.Rand().IntN(len(p.nodes))]
		var try func()
		try = func() {
			var ans request.Answer
			if !e.Decide(p.Now(), req, &ans, &engine.Attempt{Waiter: wakeFunc(func() { p.At(p.Now(), try) })}) && ans.Outcome == request.Admitted {
				total++
			}
		}
		p.At(p.Now().Add(i*gap), try)
	}
	p.Run(d + limit.Second/2)
	return total
}

type wakeFunc func()

func (f wakeFunc) Wake() { f() }

func TestALimitKeepsItsUsageWhenItGetsOrLosesRecords(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		windowOf := func(per string) *policy.Snapshot {
			l := perClient("quota", 100, per, 0)
			l.Sharing = sharing
			l.Algorithm = policy.SlidingWindow
			return compile(t, l)
		}
		p := newPool(t, 1, 3, lan, windowOf("1m"))
		p.Run(4 * limit.Second)
		used := 0
		for _, per := range []string{"1h", "1m", "1h"} {
			used += p.offerPatiently(client("alice"), 30, limit.Second)
			p.Run(3 * limit.Second)
			for _, e := range p.nodes {
				e.Driver().SetPolicy(p.Now(), windowOf(per))
			}
		}
		used += p.offerPatiently(client("alice"), 20, 3*limit.Second)
		if used < 98 || used > 102 {
			t.Errorf("%s: the client got %d of 100", sharing, used)
		}
	}
}

// A client sends ten times its budget to five nodes, for five periods.
func TestABusyClientGetsItsBudget(t *testing.T) {
	suite.Only(t, suite.Long)
	const perSecond, period = 100, 4
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow} {
			l := perClient("budget", perSecond*period, fmt.Sprint(period, "s"), 0)
			l.Sharing = sharing
			l.Algorithm = algorithm
			l.Charge = policy.Always
			p := newPool(t, 1, 5, lan, compile(t, l))
			p.Run(4 * limit.Second)
			served := 0
			for i := range 6 * period * 10 * perSecond {
				e := p.nodes[p.Rand().IntN(len(p.nodes))]
				var try func()
				try = func() {
					var ans request.Answer
					if e.Decide(p.Now(), costing(0), &ans, &engine.Attempt{Waiter: wakeFunc(func() { p.At(p.Now(), try) })}) || ans.Outcome != request.Admitted {
						return
					}
					ask(e, p.Now(), costing(1))
					if i >= period*10*perSecond {
						served++
					}
				}
				p.At(p.Now().Add(limit.Span(i)*limit.Millisecond), try)
			}
			p.Run(6 * period * limit.Second)
			if want := 5 * period * perSecond; served < want*98/100 || served > want*102/100 {
				t.Errorf("%s, %s: %d requests served, want %d", sharing, algorithm, served, want)
			}
		}
	}
}

func TestALongLimitOfTheCallerHasARecord(t *testing.T) {
	const quota = 1000
	req := own("alice", quota, 30*limit.Day, "")
	p := newPool(t, 1, 3, lan, compile(t, total("all", 1_000_000, "1s")))
	used := p.offerPatiently(req, 30, 15*limit.Second)
	for i, e := range p.nodes {
		if e.Records().Len() != 1 {
			t.Errorf("node %d has %d records, want 1", i, e.Records().Len())
		}
	}
	used += p.offerPatiently(req, 100, 7*limit.Second)
	if used < quota*98/100 || used > quota*102/100 {
		t.Errorf("the client got %d of %d", used, quota)
	}
}

func TestARecordSurvivesAChangeOfSharing(t *testing.T) {
	shared := func(sharing string) *policy.Snapshot {
		l := perClient("quota", 200, "8760h", 0)
		l.Sharing = sharing
		return compile(t, l)
	}
	p := newPool(t, 1, 3, lan, shared("Gossip"))
	p.Run(4 * limit.Second)
	used := 0
	for _, sharing := range []string{"Exact", "Gossip", "Exact"} {
		used += p.offerPatiently(client("alice"), 40, limit.Second)
		for _, e := range p.nodes {
			e.Driver().SetPolicy(p.Now(), shared(sharing))
			p.Run(100 * limit.Millisecond)
		}
	}
	used += p.offerPatiently(client("alice"), 40, 4*limit.Second)
	if used != 200 {
		t.Errorf("the client got %d of 200", used)
	}
}
