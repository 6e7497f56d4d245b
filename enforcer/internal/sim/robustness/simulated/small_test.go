package simulated

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// This file tests small limits without sharing, whose owner approves each request.

// smallPool is a Cluster that loses no frames.
type smallPool struct{ *Cluster }

func newSmallPool(t *testing.T, size int, limits ...policy.Limit) smallPool {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	p := smallPool{New(t, robustness.Script{Seed: 1, Enforcers: size})}
	p.maxKeys = 2000
	p.world.Link = func(string, string) sim.Link { return sim.Link{Min: lan.Min, Max: lan.Max} }
	p.apply(limits...)
	for n := range size {
		p.Start(n, robustness.Enforcer)
	}
	p.world.Run(12 * limit.Second)
	return p
}

func (p smallPool) apply(limits ...policy.Limit) {
	for i := range limits {
		limits[i].Name = robustness.LimitName(i)
		limits[i].Key = []string{fmt.Sprintf("descriptor[%q]", limits[i].Name)}
	}
	p.SetPolicy(limits)
}

func rateOf(algorithm string, requests int64, per string) policy.Limit {
	return policy.Limit{Algorithm: algorithm, Rate: policy.Rate{Requests: requests, Per: per}}
}

func bucketOf(requests int64, per string) policy.Limit {
	return rateOf(policy.TokenBucket, requests, per)
}

func strictOf(requests int64, per string) policy.Limit {
	l := rateOf(policy.SlidingWindow, requests, per)
	l.Strict = true
	return l
}

func shared(l policy.Limit, sharing policy.Sharing) policy.Limit {
	l.Sharing = sharing.String()
	return l
}

func nameOf(l policy.Limit) string {
	return fmt.Sprintf("%s of %d per %s, strict %t", l.Algorithm, l.Rate.Requests, l.Rate.Per, l.Strict)
}

// checkOf returns a call to the first limit, with Envoy's default timeout.
func checkOf(client any) robustness.Call {
	return robustness.Call{Op: robustness.Check, Client: fmt.Sprint(client), Limits: []int{0}, Cost: 1, Deadline: 20 * time.Millisecond}
}

// sendTo makes a call arrive at a node now.
func (p smallPool) sendTo(node int, in robustness.Call) *openCall {
	in.Node = node
	return p.sendAfter(0, &in, func() {})
}

// series sends n equal calls to one node after another, and waits for the answers.
func (p smallPool) series(in robustness.Call, n int, gap limit.Span) (calls []*openCall) {
	for i := range n {
		calls = append(calls, p.sendTo(i%len(p.nodes), in))
		p.world.Run(gap)
	}
	p.world.Run(30 * limit.Millisecond)
	return calls
}

func admitted(calls []*openCall) (n int) {
	for _, c := range calls {
		if c.Outcome == robustness.Admitted {
			n++
		}
	}
	return n
}

func longest(calls []*openCall) (d time.Duration) {
	for _, c := range calls {
		d = max(d, c.To-c.From)
	}
	return d
}

func (p smallPool) wantBurst(what string, in robustness.Call, want int) {
	p.t.Helper()
	if got := admitted(p.series(in, max(20, 2*want), 0)); got != want {
		p.t.Errorf("%s: a burst of client %s admits %d, want %d", what, in.Client, got, want)
	}
}

func TestABurstAdmitsExactlyASmallLimit(t *testing.T) {
	for _, l := range []policy.Limit{
		bucketOf(5, "1m"), bucketOf(1, "24h"), bucketOf(10, "1s"), bucketOf(100, "1m"), strictOf(5, "1m"),
		rateOf(policy.SlidingWindow, 5, "1m"), rateOf(policy.FixedWindow, 30, "1m"), rateOf(policy.FixedWindow, 1, "Day"),
	} {
		for _, size := range []int{3, 7} {
			p := newSmallPool(t, size, l)
			want := int(l.Rate.Requests)
			for client := range 40 {
				sent := []int{want, max(20, 2*want)}[client%2]
				gap := limit.Span(client%5) * limit.Millisecond / 10
				if got := admitted(p.series(checkOf(client), sent, gap)); got != want {
					t.Errorf("%s, %d enforcers: %d of %d calls pass, %v apart", nameOf(l), size, got, sent, gap.Duration())
				}
				p.world.Run(50 * limit.Millisecond)
			}
		}
	}
}

func TestAPacedClientGetsTheAnswersOfOneLimiter(t *testing.T) {
	for _, l := range []policy.Limit{
		bucketOf(5, "1m"), bucketOf(100, "1m"), bucketOf(30, "2m"), bucketOf(100, "2m"), bucketOf(1, "1s"), bucketOf(20, "1s"), strictOf(5, "1s"),
		rateOf(policy.SlidingWindow, 3, "1s"), rateOf(policy.SlidingWindow, 100, "1m"), rateOf(policy.SlidingWindow, 20, "1s"), rateOf(policy.FixedWindow, 20, "1s"),
	} {
		for _, size := range []int{3, 7} {
			for _, load := range []float64{.85, 2.5} {
				t.Run(fmt.Sprint(nameOf(l), "/", size, "/", load), func(t *testing.T) {
					p := newSmallPool(t, size, l)
					params := &p.policy.Meters[0].Params
					gap := float64(params.Per()) / float64(params.Requests()) / load
					var calls []*openCall
					for len(calls) < 300 && p.Now() < 90*time.Second {
						calls = append(calls, p.sendTo(p.random.IntN(size), checkOf("paced")))
						p.world.Run(limit.Span(gap * (.98 + .04*p.random.Float64())))
					}
					compareWithOneLimiter(t, params, calls)
				})
			}
		}
	}
}

// compareWithOneLimiter checks how many calls were admitted, and what each of them was told to have left.
func compareWithOneLimiter(t *testing.T, p *decide.Params, calls []*openCall) {
	const clockError = 5 * limit.Millisecond
	var ideal, actual decide.State
	want := 0
	for _, c := range calls {
		now := c.process.cluster.epoch.Add(limit.Span(c.From) + clockError/2)
		fits := false
		ideal, fits = p.Take(ideal, now, 1)
		if fits {
			want++
		}
		if c.Outcome == robustness.Admitted {
			actual = p.Debit(actual, now, 1)
		}
		left := p.Describe(actual, now).Remaining
		atEdge := p.WindowEnd(now.Add(-clockError)) != p.WindowEnd(now.Add(clockError))
		if got := c.answer.Verdict.Remaining; max(got-left, left-got) > 2 && !atEdge {
			t.Errorf("at %v, remaining is %d instead of %d", c.From, got, left)
		}
	}
	tolerance := 0
	if want < len(calls) { // the clocks decide which call gets a token
		tolerance = 1 + want/50
	}
	if got := admitted(calls); max(got-want, want-got) > tolerance {
		t.Errorf("%d of %d calls pass, and %d with one limiter", got, len(calls), want)
	}
}

func TestALoopCountsDownAndLeavesNoDebt(t *testing.T) {
	p := newSmallPool(t, 3, bucketOf(5, "1m"))
	for client := range 20 {
		var left []limit.Amount
		for _, c := range p.series(checkOf(client), 6, 5*limit.Millisecond) {
			left = append(left, c.answer.Verdict.Remaining)
		}
		if want := []limit.Amount{4, 3, 2, 1, 0, 0}; !slices.Equal(left, want) {
			t.Errorf("remaining is %v, want %v", left, want)
		}
		for _, c := range p.series(checkOf(client), 20, limit.Millisecond) {
			if retry := c.answer.Verdict.RetryAfter.Duration(); retry < 11*time.Second || retry > 12*time.Second {
				t.Errorf("retry after %v, want just under 12 s", retry)
			}
		}
	}
}

func TestAClientThatObeysRetryAfterIsAdmitted(t *testing.T) {
	for _, l := range []policy.Limit{
		bucketOf(5, "1m"), bucketOf(1, "1s"), bucketOf(30, "1m"), bucketOf(10, "2m"), strictOf(5, "10s"),
		rateOf(policy.SlidingWindow, 5, "10s"), rateOf(policy.FixedWindow, 5, "10s"),
	} {
		t.Run(nameOf(l), func(t *testing.T) {
			p := newSmallPool(t, 3, l)
			for i := range 40 {
				c := &obedient{smallPool: p, name: i, pause: []limit.Span{3, 30, 300, 700}[i%4] * limit.Millisecond}
				p.world.At(p.world.Now().Add(p.upTo(3*limit.Second)), c.send)
			}
			p.world.Run(50 * limit.Second)
		})
	}
}

// obedient is a client that sends requests in a loop, and after a denial waits for as many seconds as Retry-After says.
type obedient struct {
	smallPool
	name    int
	pause   limit.Span
	state   decide.State // of one limiter that has seen the admitted requests
	retries bool

	judgedFrom time.Duration
}

func (c *obedient) send() {
	in := checkOf(c.name)
	in.Node = c.random.IntN(3)
	var out *openCall
	out = c.sendAfter(0, &in, func() { c.world.At(c.world.Now().Add(c.receive(&out.answer.Verdict)), c.send) })
}

func (c *obedient) receive(v *request.Verdict) (wait limit.Span) {
	params := &c.policy.Meters[0].Params
	now := c.world.Now()
	if v.Denied && c.retries && c.Now() >= c.judgedFrom {
		c.t.Errorf("at %v, client %d is denied again, for %v", c.Now(), c.name, v.RetryAfter.Duration())
	}
	c.retries = v.Denied
	if !v.Denied {
		c.state = params.Debit(c.state, now, 1)
		return c.pause
	}
	want := params.RetryAfter(c.state, now, 1)
	if params.Algorithm() == decide.Bucket && c.Now() >= c.judgedFrom && v.RetryAfter > want+limit.Second {
		c.t.Errorf("at %v, client %d must wait for %v instead of %v", c.Now(), c.name, v.RetryAfter.Duration(), want.Duration())
	}
	return limit.Span(quotafields.WaitSeconds(v)) * limit.Second
}

func TestOtherLimitsDoNotDelayACalmClient(t *testing.T) {
	p := newSmallPool(t, 3, shared(bucketOf(5, "1m"), policy.Gossip), bucketOf(101, "1m"), bucketOf(21, "1s"), bucketOf(5, "1m"))
	in := checkOf("a")
	in.Limits = []int{0, 1, 2}
	if d := longest(p.series(in, 20, 25*limit.Millisecond)); d > 0 {
		t.Errorf("a call has waited for %v", d)
	}
}

func TestAFaultRefusesNoHonestCallToASmallLimit(t *testing.T) {
	for name, fault := range map[string]func(*Cluster){
		"crash": func(c *Cluster) { c.Kill(2) },
		"stop":  func(c *Cluster) { c.Stop(2) },
		"pause": func(c *Cluster) { c.Pause(2, time.Second) },
		"split": func(c *Cluster) { c.Cut(func(a, b int) bool { return (a == 0) != (b == 0) }) },
		"delay": func(c *Cluster) {
			c.world.Link = func(string, string) sim.Link { return sim.Link{Repeat: .1, Min: lan.Min, Max: 15 * limit.Millisecond} }
		},
	} {
		for _, per := range []string{"1m", "1h"} {
			p := newSmallPool(t, 3, bucketOf(5, per))
			for client := range 29 {
				p.wantBurst("at first", checkOf(client), 5)
			}
			p.world.Run(limit.Second)
			fault(p.Cluster)
			var honest, spent []*openCall
			for i := range 1000 { // each honest client sends 5
				in := checkOf(fmt.Sprint(i/125, "/", i%25))
				in.Deadline = 0
				honest = append(honest, p.sendTo(i%2, in))
				spent = append(spent, p.sendTo(i%2, checkOf(i%29)))
				p.world.Run(5 * limit.Millisecond)
			}
			p.world.Run(limit.Second)
			if admitted(honest) < len(honest) || admitted(spent) > 0 || longest(honest) > approval.MaxWait.Duration()+time.Millisecond {
				t.Errorf("%s, per %s: %d honest calls pass within %v, and %d of clients without tokens", name, per, admitted(honest), longest(honest), admitted(spent))
			}
		}
	}
}

func TestAFloodOfClientsIsNotRefused(t *testing.T) {
	for _, per := range []string{"1m", "1h"} {
		p := newSmallPool(t, 3, bucketOf(5, per))
		var flood, burst []*openCall
		for i := range 10 * p.maxKeys {
			flood = append(flood, p.sendTo(i%3, checkOf(i)))
			for n := 0; i == 5*p.maxKeys && n < 20; n++ {
				burst = append(burst, p.sendTo(n%3, checkOf("greedy")))
			}
			p.world.Run(limit.Millisecond / 20)
		}
		p.world.Run(limit.Second)
		stats := p.nodes[0].process.engine.Inspector().Report().Approvals
		if admitted(flood) < len(flood) || stats.Answered > 2000 || stats.Flood == 0 {
			t.Errorf("per %s: %d of %d calls pass, and a node reports %+v", per, admitted(flood), len(flood), stats)
		}
		if got := admitted(burst); got < 5 || got > 5+3 {
			t.Errorf("per %s: a burst in the flood admits %d, want 5 and at most one more at each node", per, got)
		}
	}
}

func TestOneClientCannotTurnTheQuestionsOff(t *testing.T) {
	p := newSmallPool(t, 3, bucketOf(5, "1m"))
	if got := admitted(p.series(checkOf("greedy"), 9000, limit.Millisecond/200)); got != 5 {
		t.Errorf("%d calls pass, want 5", got)
	}
	p.wantBurst("afterwards", checkOf("next"), 5)
}

func TestTokensThatDoNotCountReturnToTheOwner(t *testing.T) {
	slots := policy.Limit{Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 2, Timeout: "1m"}}
	for _, per := range []string{"1m", "1h"} {
		for name, other := range map[string]policy.Limit{"small": bucketOf(2, per), "Exact": shared(bucketOf(2, "1m"), policy.Exact), "slots": slots} {
			t.Run(per+" beside "+name, func(t *testing.T) {
				p := newSmallPool(t, 3, bucketOf(5, per), other)
				for client := range 6 {
					p.useAndReturn(checkOf(client))
				}
			})
		}
	}
}

// useAndReturn needs a limit of 5, and a second one of 2.
func (p smallPool) useAndReturn(check robustness.Call) {
	const shared = 600 * limit.Millisecond // until all nodes know of a change
	both := check
	both.Op = robustness.Reserve
	both.Timeout = time.Minute
	both.Limits = []int{0, 1}
	reserved := slices.DeleteFunc(p.series(both, 20, 0), func(c *openCall) bool { return c.Outcome != robustness.Admitted })
	if len(reserved) != 2 {
		p.t.Fatalf("both limits admit %d, want 2", len(reserved))
	}
	p.wantBurst("after the other limit has denied", check, 3)

	p.sendTo(1, robustness.Call{Op: robustness.Settle, Hold: reserved[0].Hold})
	p.world.Run(shared)
	p.wantBurst("after a settlement with 0", check, 1)

	refund := check
	refund.Cost = -2
	p.sendTo(2, refund)
	p.world.Run(shared)
	p.wantBurst("after a refund", check, 2)

	name := policy.Name{Namespace: "test", Policy: robustness.Domain, Limit: robustness.LimitName(0)}
	for _, n := range p.nodes {
		n.process.engine.Inspector().Fill(n.process.now(), name, []string{check.Client})
	}
	p.world.Run(shared)
	p.wantBurst("after a reset", check, 5)
}

func TestAClientOverItsOwnLimitKeepsNoTokensFromOthers(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		p := newSmallPool(t, 3, bucketOf(5, "1m"), shared(bucketOf(1, "1m"), sharing))
		greedy := checkOf("a")
		greedy.Limits = []int{0, 1}
		p.series(greedy, 4, 100*limit.Millisecond)
		for i := range 30 {
			p.sendTo(i%3, greedy)
		}
		p.wantBurst("beside denied calls", checkOf("a"), 4)
	}
}

// The owner of the quota approves calls that the Exact rate then denies, so for a moment it has no tokens for the others.
func TestAQuotaThatIsNotUsedUpSendsNoClientAwayForLong(t *testing.T) {
	for _, cost := range []int64{2, 2000} {
		quota := rateOf(policy.FixedWindow, 5*cost, "24h")
		quota.Ban = "2h"
		p := newSmallPool(t, 3, quota, shared(bucketOf(2*cost, "1s"), policy.Exact))
		for client := range 10 {
			in := checkOf(client)
			in.Limits = []int{0, 1}
			in.Cost = int(cost)
			calls := p.series(in, 12, 0)
			for _, c := range calls {
				if c.RetryAfter > time.Second {
					t.Fatalf("cost %d: a call must wait for %v, but only %d have passed", cost, c.RetryAfter, admitted(calls))
				}
			}
			p.world.Run(limit.Second)
			if admitted(p.series(in, 1, 0)) == 0 {
				t.Errorf("cost %d: a call is denied a second after the burst", cost)
			}
		}
	}
}

func TestALargeQuotaDeniesNoCallForThoseThatAnExactRateDenies(t *testing.T) {
	const cost = 2000
	quota := rateOf(policy.FixedWindow, 5*cost, "24h")
	quota.Refunds = policy.RefundsDeny
	p := newSmallPool(t, 3, quota, shared(bucketOf(2*cost, "1m"), policy.Exact))
	for client := range 10 {
		in := checkOf(client)
		in.Limits = []int{0, 1}
		in.Cost = cost
		in.Deadline = time.Second
		for i := range 12 {
			p.sendTo(i%3, in)
		}
		in.Limits = []int{0}
		calls := p.series(in, 3, 0)
		p.world.Run(limit.Second)
		if got := admitted(calls); got != 3 {
			t.Errorf("%d calls get the rest of the quota, want 3", got)
		}
	}
}

func TestASilentOwnerLeavesAnExactLimitItsTime(t *testing.T) {
	p := newSmallPool(t, 3, bucketOf(5, "1m"), shared(bucketOf(5, "1m"), policy.Exact))
	p.world.Withhold(t, func(_, _ string, frame []byte) bool { return frame[0] == approval.Version })
	var calls []*openCall
	for client := range 30 {
		in := checkOf(client)
		in.Limits = []int{0, 1}
		calls = append(calls, p.sendTo(0, in), p.sendTo(0, in), p.sendTo(0, in))
	}
	p.world.Run(limit.Second)
	report := p.nodes[0].process.engine.Inspector().Report()
	if admitted(calls) < len(calls) || report.Approvals.Late == 0 || report.Lease.Alone > 0 {
		t.Errorf("%d of %d calls pass, %d of them unchecked; the questions: %+v", admitted(calls), len(calls), report.Lease.Alone, report.Approvals)
	}
}

func TestAnEditOfASmallLimitKeepsItsCounts(t *testing.T) {
	for _, per := range []string{"1m", "1h"} {
		small := rateOf(policy.SlidingWindow, 100, per)
		large := rateOf(policy.SlidingWindow, 101, per)
		gossip := shared(small, policy.Gossip)
		for i, edit := range [][2]policy.Limit{{small, large}, {large, small}, {gossip, small}, {small, gossip}} {
			p := newSmallPool(t, 3, edit[0])
			before := admitted(p.series(checkOf("a"), 70, 50*limit.Millisecond))
			p.apply(edit[1])
			p.world.Run(2 * limit.Second)
			after := admitted(p.series(checkOf("a"), 60, 200*limit.Millisecond))
			if int64(before+after) != edit[1].Rate.Requests {
				t.Errorf("per %s, edit %d: %d calls pass before it, and %d after it", per, i, before, after)
			}
		}
	}
}

func TestABurstAfterAChangeGetsOnlyWhatWasLeft(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		for name, tc := range map[string]struct {
			change func(smallPool)
			left   int
		}{
			"a raise":        {func(p smallPool) { p.apply(rateOf(algorithm, 6, "1m")) }, 3},
			"a lower rate":   {func(p smallPool) { p.apply(rateOf(algorithm, 4, "1m")) }, 1},
			"a new enforcer": {func(p smallPool) { p.Start(3, robustness.Enforcer) }, 2},
		} {
			p := newSmallPool(t, 3, rateOf(algorithm, 5, "1m"))
			for client := range 10 {
				p.series(checkOf(client), 3, 5*limit.Millisecond)
			}
			p.world.Run(limit.Second)
			tc.change(p)
			p.world.Run(5 * limit.Second)
			for client := range 10 {
				p.wantBurst(algorithm+" after "+name, checkOf(client), tc.left)
			}
			p.wantBurst(algorithm+" after "+name, checkOf("new"), 3+tc.left)
		}
	}
}

func TestAnEditKeepsUsageThatOnlyTheOwnerKnows(t *testing.T) {
	for _, algorithm := range []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow} {
		p := newSmallPool(t, 3, rateOf(algorithm, 5, "1m"))
		for client := range 10 {
			p.series(checkOf(client), 1+client%2, 5*limit.Millisecond)
		}
		p.apply(rateOf(algorithm, 6, "1m"))
		p.world.Run(3 * limit.Second)
		for client := range 10 {
			p.wantBurst(algorithm, checkOf(client), 5-client%2)
		}
	}
}

// A bucket that never fills up would otherwise stay too full at its new owner for ever.
func TestANewOwnerCatchesUpWithAClientAtItsLimit(t *testing.T) {
	for _, l := range []policy.Limit{bucketOf(5, "1m"), bucketOf(5, "6s"), bucketOf(30, "1m")} {
		p := newSmallPool(t, 3, l)
		for i := range 20 {
			c := &obedient{smallPool: p, name: i, pause: limit.Millisecond, judgedFrom: 50 * time.Second}
			p.world.At(p.world.Now().Add(p.upTo(3*limit.Second)), c.send)
		}
		p.world.Run(10 * limit.Second)
		p.Start(3, robustness.Enforcer)
		p.world.Run(100 * limit.Second)
	}
}

func TestAskingChargesAFairShareOnce(t *testing.T) {
	p := newSmallPool(t, 3, bucketOf(5, "1m"), rateOf(policy.FairShare, 1000, "1s"))
	in := checkOf("a")
	in.Limits = []int{0, 1}
	if got := admitted(p.series(in, 6, 5*limit.Millisecond)); got != 5 {
		t.Errorf("%d calls pass, want 5", got)
	}
}
