package call

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// outbox collects the frames that one of two engines sends to the other.
type outbox [][]byte

func (o *outbox) Send(_ string, frame []byte) { *o = append(*o, append([]byte(nil), frame...)) }

// silentOwner returns a front end of an engine, and a request whose count belongs to another
// engine. The two joined one pool, but the other engine no longer answers. Run it in a synctest
// bubble: it sleeps in virtual time.
func silentOwner(t *testing.T, unreachable string) (*Frontend, *request.Request) {
	t.Helper()
	return silentAfter(t, unreachable, func(e *engine.Engine, now limit.Instant) bool { return !e.HandingOver(now) })
}

// silentAfter is silentOwner for an owner that answers for a second, and then until a condition holds.
func silentAfter(t *testing.T, unreachable string, done func(*engine.Engine, limit.Instant) bool) (*Frontend, *request.Request) {
	t.Helper()
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Generation: 1, Limits: []policy.Limit{{
			Name: "client", Key: []string{"request.headers['x-api-key']"}, Algorithm: policy.TokenBucket,
			Rate: policy.Rate{Requests: 1000, Per: "1h"}, Sharing: "Exact", OnUnreachable: unreachable,
		}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	now := clock.New()
	names := [2]string{"a", "b"}
	nodes := [2]*engine.Engine{}
	for i, name := range names {
		if nodes[i], err = engine.New(engine.Options{Node: limit.NodeID(name), Seed: match.Seed{byte(i)}, Born: now.Now(), MaxKeys: 1000}); err != nil {
			t.Fatal(err)
		}
		nodes[i].Driver().SetView(now.Now(), gossip.View{Expected: 2, Members: []gossip.Member{{
			Name: limit.NodeID(names[1-i]), Address: names[1-i], State: gossip.Alive,
		}}})
		nodes[i].Driver().SetPolicy(now.Now(), snapshot)
	}
	for began := time.Now(); time.Since(began) < time.Second || !done(nodes[0], now.Now()); {
		for i, node := range nodes {
			var out outbox
			node.Driver().Tick(now.Now(), &out)
			for at := i; len(out) > 0; { // until both have nothing to answer
				frames := out
				out = nil
				at = 1 - at
				for _, frame := range frames {
					_ = nodes[at].Driver().Receive(now.Now(), names[1-at], frame, &out)
				}
				nodes[at].Driver().Flush(now.Now(), &out)
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	var ans request.Answer
	for i := range 100 {
		req := &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Headers: request.Values{"x-api-key": fmt.Sprint(i)}}}
		if nodes[0].Decide(now.Now(), req, &ans, &engine.Attempt{Waiter: &waiter{woken: make(chan struct{}, 1)}}) {
			return &Frontend{Engine: nodes[0], Runner: NewRunner(now.Now), Record: func(*request.Request, *request.Answer) {}}, req
		}
	}
	t.Fatal("the other engine owns no count")
	return nil, nil
}

// A caller gets an answer before its timeout, even if the owner of the count does not
// answer.
func TestAnAnswerComesWithinTheCallersTimeout(t *testing.T) {
	for _, c := range []struct {
		timeout     limit.Span
		unreachable string
		took        time.Duration
		want        request.Outcome
	}{
		{0, "Admit", 50 * time.Millisecond, request.Denied}, // the longest wait
		{limit.Second, "Admit", 50 * time.Millisecond, request.Denied},
		{20 * limit.Millisecond, "Admit", 15 * time.Millisecond, request.Admitted}, // Envoy's default
		{20 * limit.Millisecond, "LocalShare", 15 * time.Millisecond, request.Admitted},
		{20 * limit.Millisecond, "Deny", 15 * time.Millisecond, request.Denied},
		{4 * limit.Millisecond, "Admit", 3 * time.Millisecond, request.Admitted},
		{1, "Admit", 1, request.Admitted},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, req := silentOwner(t, c.unreachable)
			req.Patience = c.timeout
			began := time.Now()
			var ans request.Answer
			d.Decide(req, &ans)
			if took := time.Since(began); took != c.took || ans.Outcome != c.want {
				t.Errorf("timeout %v, %v: %v after %v, want %v after %v", c.timeout.Duration(), c.unreachable, ans.Outcome, took, c.want, c.took)
			}
		})
	}
}

// Owners answer late while they hand over their counters. That is no reason to deny a request.
func TestARequestWaitsLongerDuringAHandOver(t *testing.T) {
	for _, c := range []struct {
		timeout limit.Span
		took    time.Duration
	}{
		{0, time.Second},
		{limit.Minute, time.Second},
		{200 * limit.Millisecond, 180 * time.Millisecond},
		{20 * limit.Millisecond, 15 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, req := silentAfter(t, "Deny", func(*engine.Engine, limit.Instant) bool { return true })
			req.Patience = c.timeout
			began := time.Now()
			f.Decide(req, new(request.Answer))
			if time.Since(began) != c.took {
				t.Errorf("with the timeout %v, a request waits for %v, want %v", c.timeout.Duration(), time.Since(began), c.took)
			}
		})
	}
}

func TestTheLongerWaitEndsWithTheHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const left = 300 * limit.Millisecond
		f, req := silentAfter(t, "Deny", func(e *engine.Engine, now limit.Instant) bool { return !e.HandingOver(now.Add(left)) })
		began := time.Now()
		f.Decide(req, new(request.Answer))
		if took := limit.Span(time.Since(began)); took < left-lease.Patience || took > left+lease.Patience {
			t.Errorf("a request waits for %v, want about %v", took.Duration(), left.Duration())
		}
	})
}

// A request whose caller leaves before the decision is not charged.
func TestACallerThatLeavesIsNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, req := silentOwner(t, "Admit")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		req.Caller = ctx
		req.Patience = 20 * limit.Millisecond
		var ans request.Answer
		left := 0
		d.Record = func(_ *request.Request, ans *request.Answer) {
			if ans.Outcome == request.Abandoned {
				left++
			}
		}
		d.Decide(req, &ans)
		for _, u := range d.Engine.Inspector().Report().Usage {
			if u.Admitted+u.Limited != 0 {
				t.Errorf("%d tokens admitted and %d limited", u.Admitted, u.Limited)
			}
		}
		if left != 1 || ans.Outcome != request.Abandoned {
			t.Errorf("%d callers left, outcome %v", left, ans.Outcome)
		}
	})
}

// Waiting calls use memory. When too many wait, further calls are decided at once.
func TestTheNumberOfWaitingCallsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, req := silentOwner(t, "Admit")
		d.Runner.waiting.Store(maxWaiting)
		began := time.Now()
		var ans request.Answer
		d.Decide(req, &ans)
		if time.Since(began) != 0 || ans.Outcome != request.Admitted {
			t.Errorf("%v after %v, want admitted immediately", ans.Outcome, time.Since(began))
		}
		if got := d.Runner.waiting.Load(); got != maxWaiting {
			t.Errorf("%d calls wait, want %d", got, maxWaiting)
		}
	})
}
