package call

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const failedLogin = "response.status == 401 ? 1 : 0"

// daily returns a limit that does not refill during a test.
func daily(requests int64, cost string) policy.Limit {
	return policy.Limit{Algorithm: policy.SlidingWindow, Rate: policy.Rate{Requests: requests, Per: "24h"}, Cost: cost}
}

func used(output int64) *request.Response {
	return &request.Response{Status: 200, Usage: request.Usage{Output: output, Seen: true, Final: true}}
}

// balancesAt returns the balances of a request as one node knows them.
func balancesAt(now limit.Instant, e *engine.Engine, req *request.Request) (all []request.Balance) {
	accounts, _ := e.Inspector().Accounts(req)
	for i := range accounts {
		all = append(all, e.Balance(now, &accounts[i]))
	}
	return all
}

func expectUsed(t *testing.T, f *Frontend, req *request.Request, want ...limit.Amount) {
	t.Helper()
	for i, b := range balancesAt(f.Runner.now(), f.Engine, req) {
		if b.Used != want[i] || b.Held != 0 {
			t.Errorf("limit %d: %d used and %d held, want %d and 0", i, b.Used, b.Held, want[i])
		}
	}
}

func open(t *testing.T, f *Frontend, req *request.Request) *Exchange {
	t.Helper()
	var ans request.Answer
	x := f.Open(req, &ans)
	if x == nil {
		t.Fatalf("no exchange, and the outcome is %v", ans.Outcome)
	}
	return x
}

func TestWhatAResponseCosts(t *testing.T) {
	const estimate = 50
	const header, trailer = "int(response.headers['x-cost'])", "response.trailers['grpc-status'] == '16' ? 70 : 0"
	partial := func(output int64) request.Usage { return request.Usage{Output: output, Seen: true} }
	for name, c := range map[string]struct {
		cost   string
		resp   *request.Response
		want   limit.Amount
		reason string
	}{
		"final usage":                    {"usage.output * 2", used(10), 20, ""},
		"aborted after the final usage":  {"usage.output", &request.Response{Status: 200, Aborted: true, Usage: used(10).Usage}, 10, ""},
		"aborted with little usage":      {"usage.output", &request.Response{Status: 200, Aborted: true, Usage: partial(1)}, estimate, "aborted"},
		"aborted with much usage":        {"usage.output", &request.Response{Status: 200, Aborted: true, Usage: partial(90)}, 90, "aborted"},
		"aborted before the headers":     {"usage.output", &request.Response{Aborted: true}, estimate, "aborted"},
		"success without usage":          {"usage.output", &request.Response{Status: 200}, estimate, "incomplete"},
		"error without usage":            {"usage.output + 5", &request.Response{Status: 500}, 0, ""},
		"error with some usage":          {"usage.output", &request.Response{Status: 500, Usage: partial(1)}, estimate, "incomplete"},
		"error with a price":             {"response.status == 400 ? 7 : usage.output", &request.Response{Status: 400}, 7, ""},
		"no connection":                  {header, &request.Response{Status: 503, NeverSent: true}, 0, ""},
		"unknown response":               {"usage.output", nil, estimate, "incomplete"},
		"wrong password":                 {failedLogin, &request.Response{Status: 401}, 1, ""},
		"login aborted after its status": {failedLogin, &request.Response{Status: 200, Aborted: true}, 0, ""},
		"login aborted before":           {failedLogin, &request.Response{Aborted: true}, estimate, "aborted"},
		"header":                         {header, &request.Response{Status: 200, Headers: request.Values{"x-cost": "3"}}, 3, ""},
		"missing header":                 {header, &request.Response{Status: 200}, estimate, "failed"},
		"negative header":                {header, &request.Response{Status: 200, Headers: request.Values{"x-cost": "-3"}}, 0, ""},
		"trailer in the headers":         {trailer, &request.Response{Status: 200, Headers: request.Values{"grpc-status": "16"}}, 70, ""},
		"trailer":                        {trailer, &request.Response{Status: 200, Trailers: request.Values{"grpc-status": "16"}}, 70, ""},
		"aborted before the trailers":    {trailer, &request.Response{Status: 200, Aborted: true}, estimate, "aborted"},
		"the request too":                {"request.method == 'PUT' ? usage.output : 0", used(10), 10, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, req := alone(t, daily(1000, c.cost))
			req.HTTP.Method = "PUT"
			f.Engine.ObserveCost([]uint64{f.Engine.Snapshot().Meters[0].Limit}, estimate)
			x := open(t, f, req)
			x.End(c.resp)
			x.End(c.resp)
			expectUsed(t, f, req, c.want)
			reason := ""
			for e, count := range f.Engine.Inspector().EstimatedCosts() {
				reason = e.Reason.String()
				if count != 1 {
					t.Errorf("counted %d times", count)
				}
			}
			if reason != c.reason {
				t.Errorf("the metric has the reason %q, want %q", reason, c.reason)
			}
		})
	}
}

func TestEachLimitOfAnExchangeGetsItsOwnCost(t *testing.T) {
	money := policy.Limit{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: int64(decide.MaxFixedRequests), Per: "Year"}, Cost: "usage.output * 1000000000000", Sharing: "Exact"}
	f, req := alone(t, daily(10, ""), daily(1000, "usage.output"), money, policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}})
	x := open(t, f, req)
	if want := (request.Needs{Headers: true, Usage: policy.OpenAI, End: true}); x.Needs() != want {
		t.Errorf("needs %+v, want %+v", x.Needs(), want)
	}
	var ans request.Answer
	if f.Open(req, &ans) != nil || ans.Outcome != request.Denied {
		t.Errorf("without a slot the outcome is %v", ans.Outcome)
	}
	x.End(used(300))
	expectUsed(t, f, req, 1, 300, 300_000_000_000_000, 0)
}

func TestADeniedRequestHasNoResponseCost(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		enforced := daily(100, failedLogin)
		shadow := daily(100, failedLogin)
		attempts := daily(1, "")
		enforced.Sharing = sharing
		shadow.Sharing = sharing
		shadow.Mode = policy.Shadow
		attempts.Charge = policy.Always
		f, req := alone(t, enforced, shadow, attempts)
		open(t, f, req).End(&request.Response{Status: 401})
		var ans request.Answer
		if f.Open(req, &ans) != nil || ans.Outcome != request.Denied {
			t.Errorf("%s: the outcome is %v", sharing, ans.Outcome)
		}
		expectUsed(t, f, req, 1, 1, 2) // charge: Always counts a denied request, as in a check
	}
}

func TestACheckOnlyAsksForAResponseCost(t *testing.T) {
	l := daily(5, failedLogin)
	l.Key = []string{"descriptor['user']"}
	f, req := alone(t, l)
	req.Cost = 3
	req.Descriptors = []request.Descriptor{{Entries: []request.Entry{{Key: "user", Value: "alice"}}}}
	var ans request.Answer
	for range 10 {
		f.Decide(req, &ans)
		if ans.Outcome != request.Admitted {
			t.Fatalf("the outcome is %v", ans.Outcome)
		}
	}
	expectUsed(t, f, req, 0)
	req.Descriptors[0].HasCost = true
	req.Descriptors[0].Cost = 5
	f.Decide(req, &ans)
	req.Descriptors[0].HasCost = false
	f.Decide(req, &ans)
	if ans.Outcome != request.Denied {
		t.Errorf("after the cost of a descriptor has used up the quota, the outcome is %v", ans.Outcome)
	}
}

func TestTheRequestAloneCanDecideAResponseCost(t *testing.T) {
	f, req := alone(t, daily(5, "request.path == '/login' && response.status == 401 ? 1 : request.path == '/export' ? 2 : 0"))
	var ans request.Answer
	for i, c := range []struct {
		path string
		want request.Outcome
	}{{"/", request.Admitted}, {"/export", request.Admitted}, {"/export", request.Admitted}, {"/export", request.Denied}, {"/", request.Admitted}} {
		req.HTTP.Path = c.path
		if f.Open(req, &ans) != nil || ans.Outcome != c.want {
			t.Errorf("request %d has an exchange, or the outcome %v", i, ans.Outcome)
		}
	}
	req.HTTP.Path = "/login"
	open(t, f, req).End(&request.Response{Status: 401})
	expectUsed(t, f, req, 5)
	req.HTTP.Path = "/"
	if f.Open(req, &ans) != nil || ans.Outcome != request.Denied {
		t.Errorf("without tokens, the outcome is %v", ans.Outcome)
	}
}

func TestAnOverrideAppliesToAResponseCost(t *testing.T) {
	l := daily(10, "usage.output")
	l.Key = []string{"request.host"}
	l.Overrides = []policy.Override{
		{Key: []string{"gold"}, Rate: &policy.Rate{Requests: 100, Per: "24h"}}, {Key: []string{"free"}, Unlimited: true},
	}
	f, req := alone(t, l)
	req.HTTP.Host = "gold"
	open(t, f, req).End(used(60))
	open(t, f, req).End(used(30))
	expectUsed(t, f, req, 90)

	l.Rate.Per = "1m" // so it is not billed
	f, req = alone(t, l)
	var ans request.Answer
	req.HTTP.Host = "free"
	if f.Open(req, &ans) != nil || ans.Outcome != request.Admitted {
		t.Errorf("an unlimited client has an exchange, or the outcome %v", ans.Outcome)
	}
}

func TestOpenAllocatesNothingWithoutAnExchange(t *testing.T) {
	suite.WithoutRace(t, "sync.Pool drops objects at random")
	logins := daily(5, failedLogin)
	logins.When = []string{"request.path == '/login'"}
	f, req := alone(t, policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1_000_000, Per: "1s"}}, logins)
	var ans request.Answer
	f.Open(req, &ans)
	if n := testing.AllocsPerRun(100, func() { f.Open(req, &ans) }); n != 0 || ans.Outcome != request.Admitted {
		t.Errorf("%v allocations, and the outcome is %v", n, ans.Outcome)
	}
}

func TestAnExchangeIsRenewedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, req := alone(t, daily(1000, "usage.output"), policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}})
		x := open(t, f, req)
		for range 20 {
			time.Sleep(30 * time.Second)
			f.Engine.Driver().Tick(f.Runner.now(), nil)
		}
		if b := balancesAt(f.Runner.now(), f.Engine, req); b[0].Held != 1 || b[1].Used != 1 {
			t.Errorf("after 10 minutes, %d tokens are held and %d slots in use", b[0].Held, b[1].Used)
		}
		x.End(used(7))
		expectUsed(t, f, req, 7, 0)
	})
}

func TestALocalLimitCannotHaveAResponseCost(t *testing.T) {
	l := daily(5, failedLogin)
	l.Name = "logins"
	l.Sharing = "Local"
	_, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{l}}}})
	if err == nil || !strings.Contains(err.Error(), "remove sharing: Local") {
		t.Errorf("the error is %v", err)
	}
}

func TestTooManySlotsDenyTheRequestOfARoute(t *testing.T) {
	f, req := alone(t, slices.Repeat([]policy.Limit{oneSlot("1m")}, hold.MaxSlots+1)...)
	req.HTTP.Route = &request.Route{Gateway: "edge/public"}
	var ans request.Answer
	if f.Open(req, &ans) != nil || !ans.Unavailable() {
		t.Errorf("the outcome is %v", ans.Outcome)
	}
}
