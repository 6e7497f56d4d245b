package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// logIn starts some logins at once, spread over some nodes. All that are admitted then end at once with a status.
func (p *simulatedPool) logIn(nodes []*engine.Engine, attempts, status int) (admitted int) {
	req := &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{}}
	var all []*Reserve
	for i := range attempts {
		all = append(all, &Reserve{
			Check: Check{Engine: nodes[i%len(nodes)], Request: req, Answer: new(request.Answer)}, Reservation: newExchangeReservation(0),
		})
	}
	for waiting := slices.Clone(all); len(waiting) > 0; p.Run(limit.Millisecond) {
		waiting = slices.DeleteFunc(waiting, func(r *Reserve) bool {
			pending, _ := r.Step(p.Now(), polling{})
			return !pending
		})
	}
	for _, r := range all {
		if r.Answer.Outcome != request.Denied {
			admitted++
			NewEnd(r.Engine, r.Holds(), -1, req, &request.Response{Status: status}, random()).Send(p.Now())
		}
	}
	p.Run(2 * limit.Second)
	return admitted
}

func TestFiveFailedLoginsBanAClientAtEveryNode(t *testing.T) {
	for _, parallel := range []int{1, 100} {
		t.Run(fmt.Sprint(parallel, " at once"), func(t *testing.T) {
			snapshot := compile(t, policy.Limit{
				Algorithm: policy.SlidingWindow, Rate: policy.Rate{Requests: 5, Per: "20s"}, Cost: failedLogin, Sharing: "Exact", Ban: "2m",
			})
			p := newSimulatedPool(t, 3, snapshot)
			for range 2 {
				if got := p.logIn(p.nodes, 100, 200); got < 1 || got > 5 {
					t.Fatalf("%d of 100 parallel logins with the right password were admitted, want 1 to 5", got)
				}
			}
			failed := 0
			for i := range 6 {
				failed += p.logIn(slices.Concat(p.nodes[i%3:], p.nodes[:i%3]), parallel, 401)
			}
			p.Run(limit.Minute) // the quota has reset
			p.add(snapshot)
			p.add(snapshot)
			p.announce(limit.Second)
			if banned := p.logIn(p.nodes, 100, 200); failed != 5 || banned != 0 {
				t.Errorf("%d wrong passwords were tried, and %d logins during the ban; want 5 and 0", failed, banned)
			}
			p.Run(limit.Minute)
			if p.logIn(p.nodes, 1, 200) != 1 {
				t.Error("the client is denied after its ban")
			}
		})
	}
}
