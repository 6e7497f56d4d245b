package call

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// late makes reservations of 20 new clients at one node, with their timeouts, and returns how many get no answer in time.
func (p *simulatedPool) late(domain string, oneWay limit.Span) (n int) {
	p.Link = func(string, string) sim.Link { return sim.Link{Min: oneWay, Max: oneWay} }
	for i := range 20 {
		r := p.reservation(0, domain, fmt.Sprint(p.Now(), i), 1)
		for pending := true; pending; p.Run(limit.Millisecond) {
			pending, _ = r.Step(p.Now(), polling{})
			if pending && r.Timeout(p.Now()) == 0 {
				pending = false
				_ = r.Expire(p.Now())
			}
		}
		if r.Answer.Verdict.Unavailable {
			n++
		}
	}
	return n
}

func TestRequestsWaitLongerWhileOwnersAreBusy(t *testing.T) {
	const ms = limit.Millisecond
	p := newSimulatedPool(t, 3, teams(t, "shop"))
	p.Run(limit.Minute)
	if p.late("shop.exact", 6*ms) != 0 || p.late("shop.exact", 40*ms) != 0 || p.late("shop.slots", 40*ms) != 0 {
		t.Error("requests give up on owners that have become slow")
	}
	p.late("shop.exact", ms/10)
	p.Run(limit.Minute)
	if p.nodes[0].OwnersAreBusy(p.Now()) || p.late("shop.exact", 200*ms) == 0 {
		t.Error("a minute after the last slow answer, requests still wait longer")
	}
}

// A paused owner may resume a moment after the enforcer that has the call.
func TestARequestThatNobodyAwaitsWaitsLongerForItsOwner(t *testing.T) {
	for _, unawaited := range []bool{false, true} {
		p := newSimulatedPool(t, 3, teams(t, "shop"))
		p.Run(limit.Minute)
		r := p.reservation(0, "shop.exact", "alice", 1)
		r.Request.Unawaited = unawaited
		r.start(p.Now())
		for after, want := range map[limit.Span]bool{handOverTimeout / 2: unawaited, handOverTimeout: false} {
			if waits := r.Timeout(p.Now().Add(after)) > 0; waits != want {
				t.Errorf("with Unawaited %t, the request waits after %v: %t", unawaited, after.Duration(), waits)
			}
		}
	}
}
