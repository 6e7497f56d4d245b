package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// manyLimits returns policies in the domain "web" with n limits in all. Each has the conditions, in which # is its number.
func manyLimits(n int, key string, when ...string) (all []policy.Policy) {
	var limits []policy.Limit
	for i := range n {
		l := total(fmt.Sprint("l", i), 1e9, "1s")
		l.Key = []string{key}
		for _, w := range when {
			l.When = append(l.When, strings.ReplaceAll(w, "#", fmt.Sprint(i)))
		}
		limits = append(limits, l)
	}
	for part := range slices.Chunk(limits, policy.MaxLimits) {
		all = append(all, policy.Policy{Namespace: "shop", Name: fmt.Sprint("p", len(all)), Domain: "web", Limits: part})
	}
	return all
}

// large returns a request of client a with a long path, header and query, and with descriptors.
func large(bytes, descriptors, entries int) *request.Request {
	req := client("a")
	req.HTTP.Path = strings.Repeat("a", bytes)
	req.HTTP.Query = canonical.Query(strings.Repeat("a&", bytes/2))
	req.HTTP.Headers = request.Values{"x-api-key": "a", "half": req.HTTP.Path[:bytes/2] + "b"}
	for i := range descriptors {
		d := request.Descriptor{Entries: slices.Repeat([]request.Entry{{Key: "other"}}, entries)}
		for j := entries / 2; j < entries; j++ {
			d.Entries[j] = request.Entry{Key: "user", Value: fmt.Sprint(i)}
		}
		req.Descriptors = append(req.Descriptors, d)
	}
	return req
}

// eachExpensiveCall runs a subtest for each call that would take seconds without the budget, with its engine. The last limit of
// the domain admits one request of a client.
func eachExpensiveCall(t *testing.T, test func(*testing.T, *engine.Engine, *request.Request)) {
	const (
		apiKey, user = "request.headers['x-api-key']", "descriptor['user']"
		long         = 64 << 10
	)
	sixteen := func(when string) []string { return slices.Repeat([]string{when}, policy.MaxWhen) }
	for name, c := range map[string]struct {
		policies []policy.Policy
		req      *request.Request
	}{
		"nested loops":        {manyLimits(64, apiKey, sixteen("request.path.split('').all(a, request.path.split('').all(b, a == b))")...), large(100, 0, 0)},
		"patterns":            {manyLimits(64, apiKey, sixteen("!request.path.matches('[a-z]{400}!')")...), large(long, 0, 0)},
		"affordable patterns": {manyLimits(64, apiKey, sixteen(`!request.path.matches(r'\pL{400}!')`)...), large(500, 0, 0)},
		"patterns in CEL":     {manyLimits(64, apiKey, sixteen("!matches(request.path, '[a-z]{400}!')")...), large(long, 0, 0)},
		"searches":            {manyLimits(64, apiKey, sixteen("request.path.indexOf(request.headers['half']) < 0")...), large(long, 0, 0)},
		"sizes in a loop":     {manyLimits(64, apiKey, sixteen("[request.path].all(p, '"+strings.Repeat("x", 900)+"'.split('').all(c, size(p) > 0))")...), large(long, 0, 0)},
		"sums of long texts":  {manyLimits(64, apiKey, sixteen("'' != request.path"+strings.Repeat(" + request.path", 20))...), large(long, 0, 0)},
		"a long query":        {manyLimits(64, apiKey, sixteen("request.query['x'] != 'x'")...), large(long, 0, 0)},
		"an index of queries": {manyLimits(2000, apiKey, "request.query['x#'] == 'x'"), large(long, 0, 0)},
		"long keys":           {manyLimits(5000, "request.path"), large(long, 0, 0)},
		"many descriptors":    {manyLimits(2000, user), large(1, request.MaxDescriptors, 1)},
		"many conditions":     {manyLimits(2000, user, user+" != 'x'", user+".endsWith('x')"), large(1, request.MaxDescriptors, 1)},
		"many entries":        {manyLimits(64, user, sixteen(user+" != 'x'")...), large(1, 4, 50_000)},
		"many limits":         {manyLimits(20_000, apiKey), large(1, request.MaxDescriptors, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			last := policy.Policy{Namespace: "shop", Name: "z", Domain: "web", Limits: []policy.Limit{perClient("once", 1, "1m", 0)}}
			test(t, newEngine(t, compileAll(t, append(c.policies, last)...)), c.req)
		})
	}
}

// explain returns the number of findings for a request.
func explain(e *engine.Engine, req *request.Request) int {
	domain := e.Snapshot().Domain("web")
	return len(match.Explain(domain, req)) + len(match.Applied(domain, req))
}

func TestACallIsBoundedAndEscapesNoLimit(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	eachExpensiveCall(t, func(t *testing.T, e *engine.Engine, req *request.Request) {
		ask(e, start, req)
		if ans := ask(e, start, req); ans.Outcome != request.Denied || e.Inspector().Report().Failed == 0 {
			t.Errorf("%v with %d failed expressions, want a denial, and failures", ans.Outcome, e.Inspector().Report().Failed)
		}
		if findings := explain(e, req); findings > 50_000 {
			t.Errorf("the explanation has %d findings", findings)
		}
	})
}

func TestAnExpensiveCallTakesMilliseconds(t *testing.T) {
	suite.Only(t, suite.Timing)
	eachExpensiveCall(t, func(t *testing.T, e *engine.Engine, req *request.Request) {
		stalls := stall.Start()
		fastest := time.Hour
		for range 3 {
			began := time.Now()
			ask(e, start, req)
			fastest = min(fastest, time.Since(began))
		}
		began := time.Now()
		explain(e, req)
		explaining := time.Since(began)
		t.Logf("%v, and %v to explain it", fastest, explaining)
		if fastest > 250*time.Millisecond || explaining > 3*time.Second {
			stalls.Missed(t, "the call takes %v, and %v to explain it; want at most 250ms and 3s", fastest, explaining)
		}
	})
}

func TestOrdinaryCallsAreWithinTheBudget(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	req := large(2000, 256, 4)
	req.HTTP.Path = "/api/v1/users/0123456789abcdef0123456789abcdef/orders/" + strings.Repeat("x", 100)
	req.HTTP.Headers = request.Values{"x-api-key": "a", "user-agent": strings.Repeat("Mozilla/5.0 ", 20)}
	const apiKey = "request.headers['x-api-key']"
	for name, policies := range map[string][]policy.Policy{
		"routes by patterns":       manyLimits(300, apiKey, "request.path.matches('^/api/v1/users/[a-z0-9]{1,64}/r#/[^/]+$')"),
		"routes by prefixes":       manyLimits(10_000, apiKey, "request.path.startsWith('/team-#/')"),
		"a list of bots":           manyLimits(64, apiKey, "request.headers['user-agent'].matches('(?i)bot|crawler|spider|scraper|curl|wget')"),
		"loops in the interpreter": manyLimits(64, apiKey, "request.path.split('/').exists(s, s == 'r#')"),
		"parameters":               manyLimits(64, "request.query['key']", "request.query['page'] != '#'"),
		"limits of each rule":      manyLimits(16, "descriptor['user']", "descriptor['other'] != '#'"),
	} {
		e := newEngine(t, compileAll(t, policies...))
		if ans := ask(e, start, req); ans.Outcome == request.Denied || e.Inspector().Report().Failed > 0 {
			t.Errorf("%s: %v with %d failed expressions, want none", name, ans.Outcome, e.Inspector().Report().Failed)
		}
	}
}

// Otherwise a client could use up the budget to get another counter.
func TestPlainKeysSurviveExpensiveConditions(t *testing.T) {
	policies := manyLimits(64, "request.headers['x-api-key']", "request.path.split('').all(a, request.path.split('').all(b, a == b))")
	policies[0].Limits[63].Rate = policy.Rate{Requests: 1, Per: "1m"}
	e := newEngine(t, compileAll(t, policies...))
	if ans := ask(e, start, client("a")); ans.Outcome != request.Admitted || e.Inspector().Report().Failed > 0 {
		t.Fatalf("the first request is %v with %d failed expressions, want admitted without any", ans.Outcome, e.Inspector().Report().Failed)
	}
	if ans := ask(e, start, large(1000, 0, 0)); ans.Outcome != request.Denied {
		t.Errorf("an expensive request of the same client is %v, want denied", ans.Outcome)
	}
	before := e.Inspector().Report().Failed
	if ans := ask(e, start, client("b")); ans.Outcome != request.Admitted || e.Inspector().Report().Failed > before {
		t.Errorf("the next call is %v with failed expressions, want admitted with a new budget", ans.Outcome)
	}
}
