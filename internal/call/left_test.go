package call

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// slotCheck returns a check at a node that takes the slot with an ID, or returns it.
func (p *simulatedPool) slotCheck(node int, id string, cost limit.Amount) *Check {
	req := &request.Request{Domain: "web", Cost: cost, HTTP: &request.HTTP{Path: id}}
	return &Check{Engine: p.nodes[node], Request: req, Answer: new(request.Answer)}
}

func TestACallerThatLeavesKeepsNoNamedSlot(t *testing.T) {
	oneSlot := policy.Limit{Algorithm: policy.TokenBucket, InFlight: &policy.InFlight{Requests: 1, Timeout: "10m", Slot: "request.path"}}
	for name, c := range map[string]struct {
		before func(p *simulatedPool, node, other int)
		want   request.Outcome
	}{
		"the return overtakes the take": {func(p *simulatedPool, node, other int) {
			_ = p.run(p.slotCheck(other, "/a", -1))
			take := p.slotCheck(node, "/a", 1)
			_, _ = take.Step(p.Now(), polling{})
			take.Cancel(p.Now())
		}, request.Admitted},
		"the caller of the return leaves": {func(p *simulatedPool, node, other int) {
			_ = p.run(p.slotCheck(other, "/a", 1))
			p.slotCheck(node, "/a", -1).Cancel(p.Now())
		}, request.Admitted},
		"the caller has repeated the take elsewhere": {func(p *simulatedPool, node, other int) {
			_ = p.run(p.slotCheck(other, "/a", 1))
			p.slotCheck(node, "/a", 1).Cancel(p.Now())
		}, request.Denied},
	} {
		for node := range 3 {
			p := newSimulatedPool(t, 3, compile(t, oneSlot))
			c.before(p, node, (node+1)%3)
			p.Run(limit.Second)
			next := p.slotCheck(0, "/b", 1)
			_ = p.run(next)
			if next.Answer.Outcome != c.want {
				t.Errorf("%s, at node %d: the next request is %v, want %v", name, node, next.Answer.Outcome, c.want)
			}
		}
	}
}
