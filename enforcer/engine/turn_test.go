package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

type idleWaiter struct{}

func (idleWaiter) Wake() {}

func TestARequestThatMayWaitIsPricedOnce(t *testing.T) {
	queue := perClient("queue", 1000, "1s", 0)
	queue.Wait = &policy.Wait{UpTo: "5s", Requests: 10}
	for _, turn := range []*queueing.Turn{nil, {Began: start, MaxWait: limit.Second}} {
		e := newEngine(t, compile(t, sharedRate(100), queue))
		req := client("a")
		var ans request.Answer
		req.Cost = 5
		if e.DecideInTurn(start, req, &ans, turn, idleWaiter{}) || ans.Outcome != request.Admitted {
			t.Errorf("with the turn %v, the request waits or gets %v", turn, ans.Outcome)
		}
	}
}
