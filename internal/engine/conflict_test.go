package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// repeatedHeaders has different values for one header.
type repeatedHeaders struct {
	request.Lookup
	name string
}

func (r repeatedHeaders) Conflicts() []string { return []string{"accept-nothing", r.name} }

func withConflict(name string) *request.Request {
	req := client("a")
	req.HTTP.Headers = repeatedHeaders{req.HTTP.Headers, name}
	return req
}

func TestConflictingHeaders(t *testing.T) {
	trial := total("trial", 10, "1h")
	trial.Mode = policy.Shadow
	trial.Key = []string{"request.headers['x-trial']"}
	e := newEngine(t, compile(t, perClient("hourly", 10, "1h", 10), trial))
	for name, decide := range map[string]func(*request.Request, *request.Answer){
		"Decide": func(req *request.Request, ans *request.Answer) { e.Decide(start, req, ans, nil) },
		"Try":    func(req *request.Request, ans *request.Answer) { e.Inspector().Try(start, req, ans) },
		"Reserve": func(req *request.Request, ans *request.Answer) {
			_, _ = e.Reserve(start, req, ans, &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute}, nil)
		},
	} {
		var ans request.Answer
		decide(withConflict("x-api-key"), &ans)
		if ans.Outcome != request.Denied || ans.Conflict != "x-api-key" || ans.Verdict.Quota.Limit != "hourly" {
			t.Errorf("%s: the answer is %+v", name, ans)
		}
	}
	var ans request.Answer
	e.Decide(start, withConflict("x-api-key"), &ans, nil)
	for i, unread := range []string{"x-other", "x-trial"} {
		e.Decide(start, withConflict(unread), &ans, nil)
		if ans.Outcome != request.Admitted || ans.Conflict != "" || ans.Verdict.Remaining != limit.Amount(9-i) {
			t.Errorf("with a conflict in %s, the answer is %+v", unread, ans)
		}
	}
}
