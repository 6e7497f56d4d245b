package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var logins = policy.Name{Namespace: "shop", Policy: "web", Limit: "logins"}

// banning returns a limit of 5 requests per 10 s with a ban of a minute.
func banning(algorithm, sharing string) policy.Limit {
	l := perClient("logins", 5, "10s", 0)
	l.Algorithm = algorithm
	l.Sharing = sharing
	l.Ban = "1m"
	return l
}

func forSharings(t *testing.T, f func(*testing.T, policy.Limit)) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		for _, sharing := range []string{"Gossip", "Exact"} {
			t.Run(algorithm+" "+sharing, func(t *testing.T) { f(t, banning(algorithm, sharing)) })
		}
	}
}

func TestTheLastTokenBeginsABan(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		e := standalone(t, l)
		admitted(e, start, client("below"), 4)
		admitted(e, start, client("a"), 4)
		if v := ask(e, start, client("a")).Verdict; v.Denied || v.NextAfter != limit.Minute {
			t.Errorf("the fifth request gets %+v, want it admitted with the next token after a minute", v)
		}
		later := start.Add(45 * limit.Second)
		if v := ask(e, later, client("a")).Verdict; !v.Denied || v.RetryAfter != 15*limit.Second || v.Remaining != 0 {
			t.Errorf("after the quota has refilled, the client gets %+v, want a denial for 15 s", v)
		}
		if b := e.Balance(later, accountOf(e, "logins")); b.Left != 0 || b.ResetAt != start.Add(limit.Minute) {
			t.Errorf("the balance is %+v, want nothing left until the end of the ban", b)
		}
		if got := admitted(e, later, client("below"), 4); got != 4 {
			t.Errorf("a client below the limit gets %d of 4 requests", got)
		}
		if got := admitted(e, start.Add(limit.Minute), client("a"), 9); got != 5 {
			t.Errorf("after the ban, the client gets %d requests, want 5", got)
		}
	})
}

func TestWhatBeginsNoBan(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		for name, use := range map[string]func() *engine.Engine{
			"another limit denies the last token": func() *engine.Engine {
				e := standalone(t, l, perClient("other", 4, "10s", 0))
				admitted(e, start, client("a"), 9)
				return e
			},
			"a cost above the burst": func() *engine.Engine {
				e := standalone(t, l)
				ask(e, start, costing(6))
				return e
			},
			"open holds have all tokens": func() *engine.Engine {
				e := standalone(t, l)
				for range 9 {
					r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Second, WantsTickets: true}
					_, _ = e.Reserve(start, client("a"), new(request.Answer), &r, nil)
				}
				ask(e, start, client("a"))
				return e
			},
		} {
			if ask(use(), start.Add(30*limit.Second), client("a")).Outcome != request.Admitted {
				t.Errorf("%s: the client is banned", name)
			}
		}
	})
}

func TestADeniedCostBeginsABan(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		e := standalone(t, l)
		ask(e, start, costing(3))
		if v := ask(e, start, costing(3)).Verdict; !v.Denied || v.RetryAfter != limit.Minute {
			t.Errorf("got %+v, want a denial for a minute", v)
		}
	})
}

func TestWhatEndsABan(t *testing.T) {
	later := start.Add(30 * limit.Second)
	change := func(f func(*policy.Limit)) func(*engine.Engine, policy.Limit) {
		return func(e *engine.Engine, l policy.Limit) {
			f(&l)
			e.Driver().SetPolicy(later, compile(t, l))
		}
	}
	for name, tc := range map[string]struct {
		do   func(*engine.Engine, policy.Limit)
		left limit.Span
	}{
		"a reset":       {func(e *engine.Engine, _ policy.Limit) { e.Inspector().Fill(later, logins, []string{"a"}) }, 0},
		"no ban":        {change(func(l *policy.Limit) { l.Ban = "" }), 0},
		"an override":   {change(func(l *policy.Limit) { l.Overrides = []policy.Override{{Key: []string{"a"}, Unlimited: true}} }), 0},
		"mode Shadow":   {change(func(l *policy.Limit) { l.Mode = policy.Shadow }), 0},
		"a shorter ban": {change(func(l *policy.Limit) { l.Ban = "40s" }), 10 * limit.Second},
		"a longer ban":  {change(func(l *policy.Limit) { l.Ban = "1h" }), 30 * limit.Second},
		"a higher rate": {change(func(l *policy.Limit) { l.Rate.Requests = 50 }), 30 * limit.Second},
		"a refund":      {func(e *engine.Engine, _ policy.Limit) { ask(e, later, costing(-5)) }, 30 * limit.Second},
	} {
		l := banning(policy.TokenBucket, "Exact")
		e := standalone(t, l)
		admitted(e, start, client("a"), 5)
		tc.do(e, l)
		if ans := ask(e, later, client("a")); (ans.Outcome == request.Denied) != (tc.left > 0) || ans.Verdict.RetryAfter != tc.left {
			t.Errorf("after %s, the request is %s for %v, want %v", name, ans.Outcome, ans.Verdict.RetryAfter.Duration(), tc.left.Duration())
		}
	}
}

func TestABannedClientStillPaysForFinishedWork(t *testing.T) {
	l := yearly("logins", 10, "Exact")
	l.Charge = policy.Always
	l.Ban = "1m"
	e := standalone(t, l, yearly("other", 100, "Gossip"))
	ask(e, start, costing(10))
	ask(e, start, costing(-8))
	if ans := ask(e, start, costing(3)); ans.Outcome != request.Denied || ans.Verdict.RetryAfter != limit.Minute {
		t.Errorf("the call is %s with %+v, want a denial for a minute", ans.Outcome, ans.Verdict)
	}
	if used, other := e.Balance(start, accountOf(e, "logins")).Used, e.Balance(start, accountOf(e, "other")).Used; used != 5 || other != 2 {
		t.Errorf("the limits have counted %d and %d tokens, want 5 and 2", used, other)
	}
}

func TestAFloodOfNewClientsEvictsNoBan(t *testing.T) {
	l := banning(policy.FixedWindow, "Gossip")
	p := newBanningPool(t, 1, 3, l)
	p.useUp()
	for i := range 20_000 {
		admitted(p.nodes[i%3], p.Now(), client(fmt.Sprint(i)), 4)
		p.Run(limit.Millisecond / 4)
	}
	if p.nodes[0].Inspector().Report().Records.Evicted == 0 {
		t.Error("the flood has evicted nothing")
	}
	p.Run(20 * limit.Second)
	p.expectBanned(true)
}

func TestALimitReportsBansWithoutRoom(t *testing.T) {
	p := newBanningPool(t, 1, 1, banning(policy.FixedWindow, "Gossip"))
	lost := func() uint64 { return p.nodes[0].Inspector().Report().Shortages[p.snapshot.Meters[0].Limit].Lost }
	for i := range 5000 {
		admitted(p.nodes[0], p.Now(), client(fmt.Sprint(i)), 5)
	}
	if evicted := p.nodes[0].Inspector().Report().Records.Evicted; evicted < 2*5000-3000 || lost() != evicted {
		t.Errorf("%d counters and bans were evicted, and the limit reports %d", evicted, lost())
	}
}

// banningPool is a pool with a limit that has a ban, and little room.
type banningPool struct{ *pool }

func newBanningPool(t *testing.T, seed uint64, nodes int, l policy.Limit) banningPool {
	p := newPoolFor(t, 2000, seed, nodes, lan, compile(t, l))
	for i, e := range p.nodes {
		e.Driver().SetView(p.Now(), p.view(i))
	}
	p.Run(10*limit.Second - p.Now().Sub(start)) // records begin, and so does a window
	return banningPool{p}
}

// useUp spreads the five requests of the client "a" over the nodes, so that none of them sees the last one.
func (p banningPool) useUp() {
	for i := range 5 {
		p.askAndWait(i%len(p.nodes), client("a"), func(*request.Answer, limit.Span) {})
	}
	p.Run(500 * limit.Millisecond)
}

// expectBanned checks each node without a request, which would tell it about the ban.
func (p banningPool) expectBanned(want bool) {
	p.t.Helper()
	for i, e := range p.nodes {
		var ans request.Answer
		e.Inspector().Try(p.Now(), client("a"), &ans)
		if (ans.Outcome == request.Denied) != want {
			p.t.Errorf("after %v, the client is %s at node %d", p.Now().Sub(start).Duration(), ans.Outcome, i)
		}
	}
}

func TestABanAppliesAtAllNodesAndOutlastsThem(t *testing.T) {
	suite.Only(t, suite.Long)
	forSharings(t, func(t *testing.T, l policy.Limit) {
		forSeeds(t, 1, func(t *testing.T, seed uint64) {
			p := newBanningPool(t, seed, 5, l)
			began := p.Now()
			p.useUp()
			p.Run(25 * limit.Second)
			p.expectBanned(true)
			for i := range p.nodes {
				p.boot(i)
				p.join()
				p.expectBanned(true)
			}
			p.Run(began.Add(59 * limit.Second).Sub(p.Now()))
			p.expectBanned(true)
			p.Run(2 * limit.Second)
			p.expectBanned(false)
		})
	})
}

func TestAResetLiftsABanAtAllNodes(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		p := newBanningPool(t, 1, 5, l)
		p.useUp()
		reported := func() (clients int) {
			for _, e := range p.nodes {
				clients += e.Inspector().Report().Banned[p.snapshot.Meters[0].Limit]
			}
			return clients
		}
		before := reported()
		p.nodes[3].Inspector().Fill(p.Now(), logins, []string{"a"})
		p.Run(2 * limit.Second)
		p.expectBanned(false)
		if before != 1 || reported() != 0 {
			t.Errorf("the pool reports %d banned clients, and %d after the reset; want 1 and 0", before, reported())
		}
	})
}

// Each node sees only its own settlement, and so a counter with tokens that may still return.
func TestParallelSettlementsBeginABan(t *testing.T) {
	for _, cost := range []limit.Amount{0, 1} {
		p := newBanningPool(t, 1, 5, banning(policy.FixedWindow, "Gossip"))
		holds := make([]engine.Reservation, len(p.nodes))
		for i, e := range p.nodes {
			holds[i] = engine.Reservation{Hold: hold.ID{Hi: 1, Lo: uint64(i)}, Timeout: limit.Minute, WantsTickets: true}
			_, _ = e.Reserve(p.Now(), client("a"), new(request.Answer), &holds[i], nil)
		}
		p.Run(limit.Second)
		for i, e := range p.nodes {
			e.SettleTicket(p.Now(), &holds[i].Tickets()[0], cost, nil)
		}
		p.Run(25 * limit.Second)
		p.expectBanned(cost == 1)
	}
}

func TestAFastExactLimitBansOnlyAClientAboveIt(t *testing.T) {
	for perSecond, want := range map[float64]bool{80: false, 200: true} {
		l := banning(policy.TokenBucket, "Exact")
		l.Rate = policy.Rate{Requests: 100, Per: "1s"}
		p := newBanningPool(t, 1, 3, l)
		p.offerAndWait(&history{params: p.snapshot.Meters[0].Params}, client("a"), perSecond, 10*limit.Second, func(i int) int { return i % 3 })
		p.Run(5 * limit.Second)
		p.expectBanned(want)
	}
}

// A node may deny while the last tokens are leased to others, if their recall fails.
func TestLeasedTokensBeginNoBanOfALongLimit(t *testing.T) {
	suite.Only(t, suite.Long)
	denials := 0
	for seed := range uint64(20) {
		l := banning([]string{policy.TokenBucket, policy.FixedWindow}[seed%2], "Exact")
		l.Rate = policy.Rate{Requests: 400, Per: "24h"}
		p := newBanningPool(t, seed, 3, l)
		for i := range 101 {
			req := client("a")
			if i == 100 { // it goes to another node, and needs all but one of the remaining tokens
				req.Cost = 299
				lost := p.Withhold(t, func(from, to string, _ []byte) bool { return from == p.addrs[0] || to == p.addrs[0] })
				p.At(p.Now().Add(lease.Patience), lost.Stop)
			}
			p.askAndWait(i/100, req, func(ans *request.Answer, _ limit.Span) {
				if ans.Outcome == request.Denied && !ans.Unavailable() {
					denials++
				}
			})
			p.Run(limit.Millisecond)
		}
		p.Run(5 * limit.Second)
		p.expectBanned(false)
	}
	if denials == 0 {
		t.Error("no request was denied, so the test shows nothing")
	}
}

func TestALimitOfOneBansOnlyAtADenial(t *testing.T) {
	forSharings(t, func(t *testing.T, l policy.Limit) {
		l.Rate.Requests = 1
		p := newBanningPool(t, 1, 3, l)
		for requests := 1; requests <= 2; requests++ {
			for i := range requests {
				p.askAndWait(i, client("a"), func(*request.Answer, limit.Span) {})
				p.Run(limit.Second)
			}
			p.Run(20 * limit.Second)
			p.expectBanned(requests == 2)
		}
		l.Cost = "1"
		e := standalone(t, l)
		if got := admitted(e, start, client("a"), 1) + admitted(e, start.Add(30*limit.Second), client("a"), 1); got != 1 {
			t.Errorf("with a cost, %d requests pass, want a ban after the first", got)
		}
	})
}

// A new node may get the empty bucket before it gets the ban.
func TestARolloutDoesNotRestartABan(t *testing.T) {
	l := banning(policy.TokenBucket, "Gossip")
	l.Rate.Per = "10m"
	l.Ban = "11m"
	p := newBanningPool(t, 1, 3, l)
	var clients []*request.Request
	for name := 'a'; name <= 'z'; name++ {
		clients = append(clients, client(string(name)))
		for i := range 5 {
			p.askAndWait(i%len(p.nodes), client(string(name)), func(*request.Answer, limit.Span) {})
		}
	}
	end := p.Now().Add(11 * limit.Minute)
	p.Run(20 * limit.Second)
	for i := range p.nodes {
		p.boot(i)
		p.join()
	}
	for i, c := range clients {
		var ans request.Answer
		p.nodes[i%len(p.nodes)].Inspector().Try(p.Now(), c, &ans)
		if late := p.Now().Add(ans.Verdict.RetryAfter).Sub(end); late < 0 || late > limit.Second {
			t.Errorf("the ban of client %d ends %v late", i, late.Duration())
		}
	}
}
