package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// If a caller leaves before the owner of an exact limit answers, onUnreachable decides. A
// caller that waits the full time is denied.
func TestWhatDecidesWithoutTheOwnersAnswer(t *testing.T) {
	for _, c := range []struct {
		unreachable policy.OnUnreachable
		want        []request.Outcome // of three requests; the limit is 6 a minute for 3 nodes
	}{
		{policy.LocalShare, []request.Outcome{request.Admitted, request.Admitted, request.Denied}},
		{policy.Admit, []request.Outcome{request.Admitted, request.Admitted, request.Admitted}},
		{policy.Deny, []request.Outcome{request.Denied, request.Denied, request.Denied}},
	} {
		snapshot := withExactSharing(compile(t, perClient("client", 6, "1m", 6)))
		for i := range snapshot.Meters {
			snapshot.Meters[i].OnUnreachable = c.unreachable
		}
		p := newPool(t, 1, 3, lan, snapshot)
		p.Run(limit.Second)
		var ans request.Answer
		ownedElsewhere := func() *request.Request { // of a new client
			for i := range 100 {
				req := client(string(rune('a' + i)))
				if p.nodes[0].Decide(p.Now(), req, &ans, &engine.Attempt{Waiter: &waitingRequest{pool: p}}) {
					return req
				}
			}
			t.Fatal("node 0 owns every counter")
			return nil
		}
		req := ownedElsewhere()
		p.nodes[0].Decide(p.Now(), req, &ans, nil)
		if ans.Outcome != request.Denied {
			t.Errorf("%v: after the full wait the answer is %v, want denied", c.unreachable, ans.Outcome)
		}
		for i, want := range c.want {
			if p.nodes[0].Decide(p.Now(), req, &ans, &engine.Attempt{Waiter: lease.GivesUp{}}) || ans.Outcome != want {
				t.Errorf("%v: request %d is %v, want %v", c.unreachable, i+1, ans.Outcome, want)
			}
		}

		// The owner receives the report of what was admitted.
		p.Run(limit.Second)
		if p.nodes[0].Decide(p.Now(), req, &ans, &engine.Attempt{Waiter: &waitingRequest{pool: p}}) {
			p.Run(lease.Patience)
			p.nodes[0].Decide(p.Now(), req, &ans, nil)
		}
		if left := limit.Amount(6); c.unreachable != policy.Deny && ans.Verdict.Remaining >= left-1 {
			t.Errorf("%v: %d of %d tokens are left after the owner is back", c.unreachable, ans.Verdict.Remaining, left)
		}
	}
}
