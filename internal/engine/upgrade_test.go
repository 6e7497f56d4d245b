package engine_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// setRevision makes all nodes see each other with a revision, within half a second.
func (p *pool) setRevision(revision uint8) {
	p.revision = revision
	for i, e := range p.nodes {
		p.At(p.Now().Add(limit.Span(p.Rand().Int64N(int64(limit.Second/2)))), func() { e.SetView(p.Now(), p.view(i)) })
	}
}

func (p *pool) wantRecording(want bool) {
	p.t.Helper()
	for i, e := range p.nodes {
		if got, _ := e.Recording(); got != want {
			p.t.Fatalf("node %d records: %v, want %v", i, got, want)
		}
	}
}

// A busy client and an idle one use a quota while the pool gets records, loses them, and gets them again.
func TestAnUpgradeAndARollbackKeepTheCounts(t *testing.T) {
	const quota = 2000
	for sharing, tolerance := range map[string]int{"Exact": 0, "Gossip": quota / 100} {
		for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
			for seed := range seeds(3) {
				t.Run(fmt.Sprint(sharing, algorithm, seed), func(t *testing.T) {
					l := perClient("quota", quota, "8760h", 0)
					l.Sharing = sharing
					l.Algorithm = algorithm
					p := newPool(t, seed, 3, lan, compile(t, l))
					used := map[string]int{}
					use := func(name string, perSecond float64, d limit.Span) {
						used[name] += p.offerPatiently(client(name), perSecond, d)
					}
					use("idle", 300, 2*limit.Second)
					for _, revision := range []uint8{gossip.NewestRevision(), 1, gossip.NewestRevision()} {
						p.setRevision(revision)
						use("busy", 50, 5*limit.Second)
						p.wantRecording(revision == gossip.NewestRevision())
					}
					p.Run(3 * limit.Second)
					before := p.Frames
					p.Run(limit.Second)
					if p.Frames-before > 20 {
						t.Errorf("the idle pool sends %d frames a second", p.Frames-before)
					}
					for _, name := range []string{"idle", "busy"} {
						use(name, 200, 15*limit.Second)
						lacks := max(tolerance, 5)
						if name == "busy" && sharing == "Exact" { // the rollback counts its allowances as used
							lacks = quota / 64
						}
						if used[name] > quota+tolerance || used[name] < quota-lacks {
							t.Errorf("the %s client got %d of %d", name, used[name], quota)
						}
					}
				})
			}
		}
	}
}

// offerPatiently is like offer for requests that go to any node, and wait for an owner.
func (p *pool) offerPatiently(req *request.Request, perSecond float64, d limit.Span) (total int) {
	gap := limit.Span(float64(limit.Second) / perSecond)
	for i := range d / gap {
		e := p.nodes[p.Rand().IntN(len(p.nodes))]
		var try func()
		try = func() {
			var ans request.Answer
			if !e.DecideOrWait(p.Now(), req, &ans, wakeFunc(func() { p.At(p.Now(), try) })) && ans.Outcome == request.Admitted {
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
		p.setRevision(gossip.NewestRevision())
		p.Run(4 * limit.Second)
		used := 0
		for _, per := range []string{"1h", "1m", "1h"} {
			used += p.offerPatiently(client("alice"), 30, limit.Second)
			p.Run(3 * limit.Second)
			for _, e := range p.nodes {
				e.SetPolicy(p.Now(), windowOf(per))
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
			p.setRevision(gossip.NewestRevision())
			p.Run(4 * limit.Second)
			served := 0
			for i := range 6 * period * 10 * perSecond {
				e := p.nodes[p.Rand().IntN(len(p.nodes))]
				var try func()
				try = func() {
					var ans request.Answer
					if e.DecideOrWait(p.Now(), costing(0), &ans, wakeFunc(func() { p.At(p.Now(), try) })) || ans.Outcome != request.Admitted {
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
	used := 0
	for _, revision := range []uint8{gossip.NewestRevision(), 1, gossip.NewestRevision()} {
		p.setRevision(revision)
		used += p.offerPatiently(req, 30, 5*limit.Second)
	}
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
	p.setRevision(gossip.NewestRevision())
	p.Run(4 * limit.Second)
	used := 0
	for _, sharing := range []string{"Exact", "Gossip", "Exact"} {
		used += p.offerPatiently(client("alice"), 40, limit.Second)
		for _, e := range p.nodes {
			e.SetPolicy(p.Now(), shared(sharing))
			p.Run(100 * limit.Millisecond)
		}
	}
	used += p.offerPatiently(client("alice"), 40, 4*limit.Second)
	if used != 200 {
		t.Errorf("the client got %d of 200", used)
	}
}

// Requests go on while an earlier release joins a node that has had no view so far.
func TestARollbackGivesNoConcurrentRequestANewQuota(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := perClient("quota", 1, "8760h", 0)
		l.Sharing = sharing
		l.OnUnreachable = map[string]string{"Exact": "Deny"}[sharing]
		e := newEngine(t, compile(t, l))
		if sharing == "Exact" {
			e.SetView(start, gossip.View{Expected: 1})
		}
		const clients = 2000
		admitted := func() (n int) {
			for i := range clients {
				if ask(e, start, client(fmt.Sprint(i))).Outcome == request.Admitted {
					n++
				}
			}
			return n
		}
		if got := admitted(); got != clients {
			t.Fatalf("%s: %d of %d new clients are admitted", sharing, got, clients)
		}
		var rollback sync.WaitGroup
		rollback.Go(func() {
			e.SetView(start, gossip.View{Members: []gossip.Member{{Name: "old", Address: "old", State: gossip.Alive}}})
		})
		again := admitted()
		rollback.Wait()
		if again+admitted() > 0 {
			t.Errorf("%s: clients are admitted again", sharing)
		}
	}
}

// Just after its start, node 1 notices an earlier release later than node 0. Then node 0 stops.
func TestARollbackJustAfterAStartLosesNoCount(t *testing.T) {
	const clients = 40
	p := newPool(t, 1, 2, sim.Link{Max: limit.Millisecond}, compile(t, yearly("quota", 10, "Gossip")))
	p.revision = gossip.NewestRevision()
	p.boot(0)
	p.boot(1)
	p.join()
	for i := range clients {
		admitted(p.nodes[0], p.Now(), client(fmt.Sprint(i)), 10)
	}
	p.Run(limit.Second / 2)
	p.revision = 1
	for i, e := range p.nodes {
		e.SetView(p.Now(), p.view(i))
		p.Run(100 * limit.Millisecond)
	}
	leaving := p.view(0)
	leaving.Leaving = true
	p.nodes[0].SetView(p.Now(), leaving)
	for !p.nodes[0].Left() {
		p.Run(gossip.Interval)
	}
	p.kill(0)
	again := 0
	for i := range clients {
		again += admitted(p.nodes[1], p.Now(), client(fmt.Sprint(i)), 1)
	}
	if again > 0 {
		t.Errorf("%d of %d clients are admitted again", again, clients)
	}
}
