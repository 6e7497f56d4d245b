package call

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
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

func TestARequestThatNobodyAwaitsCountsWithoutItsOwner(t *testing.T) {
	const clients = 12
	for _, domain := range []string{"shop.exact", "shop.exact-record"} {
		p := newSimulatedPool(t, 3, teams(t, "shop"))
		// hurried admits a request for all 10 tokens of a client, or denies it, without waiting for its owner.
		hurried := func(client string, unawaited bool) bool {
			c := &p.reservation(0, domain, client, 10).Check
			c.Request.Unawaited = unawaited
			if pending, _ := c.Step(p.Now(), polling{}); pending {
				_ = c.Expire(p.Now())
			}
			return c.Answer.Outcome == request.Admitted
		}
		awaited := 0
		for i := range clients {
			if hurried(fmt.Sprint("awaited", i), false) {
				awaited++
			}
			if !hurried(fmt.Sprint("left", i), true) {
				t.Errorf("%s: the request of client %d is denied", domain, i)
			}
		}
		if awaited == clients {
			t.Errorf("%s: ordinary requests pass without their owners too", domain)
		}
		p.Run(2 * limit.Second)
		for i := range clients {
			c := &p.reservation(1, domain, fmt.Sprint("left", i), 1).Check
			if err := p.run(c); err != nil || c.Answer.Outcome != request.Denied {
				t.Errorf("%s: client %d still has tokens: %v, %v", domain, i, c.Answer.Outcome, err)
			}
		}
	}
}
