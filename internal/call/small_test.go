package call

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// besideOwner returns a pool with a limit of one login, and the front end of a node that does not own its counter. The key of
// that limit fails, which is counted.
func besideOwner(t *testing.T) (p *simulatedPool, f *Frontend, login *request.Request) {
	small := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1m"}}
	small.When = []string{"request.path == '/login'"}
	small.Key = []string{"string(int(request.path))"}
	large := policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1_000_000, Per: "1s"}}
	p = newSimulatedPool(t, 3, compile(t, small, large))
	login = &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: "/login"}}
	quota := p.nodes[0].Snapshot().Meters[0].Quota
	counter, _, _ := p.nodes[0].Inspector().Look(p.Now(), policy.Name{Namespace: quota.Namespace, Policy: quota.Policy, Limit: quota.Limit}, []string{""})
	e := p.nodes[0]
	if owner, _ := e.Members().Table.Owner(counter.Key); owner == 0 {
		e = p.nodes[1]
	}
	return p, &Frontend{Engine: e, Runner: NewRunner(p.Now), Record: func(*request.Request, *request.Answer) {}}, login
}

func TestOnlyARequestThatNeedsApprovalLeavesTheFastPath(t *testing.T) {
	p, f, login := besideOwner(t)
	var ans request.Answer
	if other := (&request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{}}); !f.decideDirectly(other, &ans) {
		t.Error("a request to the large limit is not decided directly")
	}
	var c Inline
	if pending, _ := f.Step(&c, login, &ans, 0, polling{}); !pending || f.Runner.Timeout(&c.Call) != 10*time.Millisecond || f.Runner.waiting.Load() != 0 {
		t.Fatal("the login does not wait 10 ms for its owner, or takes the place of an Exact call")
	}
	p.Run(9 * limit.Millisecond)
	if pending, _ := f.Step(&c, login, &ans, 0, polling{}); pending || ans.Outcome != request.Admitted {
		t.Errorf("after the answer, the login is %v", ans.Outcome)
	}
	if r := f.Engine.Inspector().Report(); r.Failed != 1 || r.Approvals.Answered != 1 {
		t.Errorf("one login has %d failed expressions, and the questions %+v", r.Failed, r.Approvals)
	}
	if !f.decideDirectly(login, &ans) || ans.Outcome != request.Denied {
		t.Error("the second login is not denied directly")
	}
}

func TestACallerThatLeavesKeepsNoApprovedToken(t *testing.T) {
	for name, leave := range map[string]func(*Frontend, *Inline){
		"canceled": (*Frontend).Cancel,
		"dropped":  func(_ *Frontend, c *Inline) { c.Release() },
	} {
		p, f, login := besideOwner(t)
		var c Inline
		var ans request.Answer
		_, _ = f.Step(&c, login, &ans, 0, polling{})
		p.Run(9 * limit.Millisecond)
		leave(f, &c)
		p.Run(9 * limit.Millisecond)
		_ = p.run(&Check{Engine: f.Engine, Request: login, Answer: &ans})
		if ans.Outcome != request.Admitted {
			t.Errorf("%s: the next login is %v", name, ans.Outcome)
		}
	}
}
