package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

const start = limit.Instant(1_700_000_000_000_000_000)

// compile returns a snapshot of one policy, shop/web, in the domain "web".
func compile(t testing.TB, limits ...policy.Limit) *policy.Snapshot {
	t.Helper()
	return compileAll(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Generation: 1, Limits: limits})
}

func compileAll(t testing.TB, policies ...policy.Policy) *policy.Snapshot {
	t.Helper()
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: policies})
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// perClient returns a token bucket for each x-api-key.
func perClient(name string, requests int64, per string, burst int64) policy.Limit {
	return policy.Limit{
		Name: name, Key: []string{"request.headers['x-api-key']"}, Algorithm: policy.TokenBucket,
		Rate: policy.Rate{Requests: requests, Per: per}, Burst: burst,
	}
}

// total returns a token bucket for all requests.
func total(name string, requests int64, per string) policy.Limit {
	return policy.Limit{Name: name, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: requests, Per: per}}
}

// newEngine returns an engine without peers. Snapshot may be nil.
func newEngine(t testing.TB, snapshot *policy.Snapshot) *engine.Engine {
	t.Helper()
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: 100_000, Seed: match.Seed{15: 1}, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(start, gossip.View{})
	if snapshot != nil {
		e.Driver().SetPolicy(start, snapshot)
	}
	return e
}

// client returns a GET request of a client, with a cost of 1.
func client(key string) *request.Request {
	return &request.Request{
		Domain: "web", Cost: 1,
		HTTP: &request.HTTP{Method: "GET", Path: "/", Host: "example.com", Headers: request.Values{"x-api-key": key}},
	}
}

// ask decides one request.
func ask(e *engine.Engine, now limit.Instant, req *request.Request) *request.Answer {
	var ans request.Answer
	e.Decide(now, req, &ans, nil)
	return &ans
}

// admitted decides a request n times, and returns how often it was not denied.
func admitted(e *engine.Engine, now limit.Instant, req *request.Request, n int) int {
	count := 0
	for range n {
		if ask(e, now, req).Outcome != request.Denied {
			count++
		}
	}
	return count
}
