package plugin_test

import (
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestShares(t *testing.T) {
	const (
		limit  = `{"policies": [{"namespace": "shop", "name": "api", "domain": "api", "limits": [{"name": "all"`
		client = `{"namespace": "shop", "policy": "api", "limit": "all", `
		greedy = client + `"key": ["#aa"], "weight": 1, "askedPerSecond": 200, "deniedPerSecond": 160}`
	)
	owner := serve(t, map[string]string{
		"GET /v1/state":  limit + `, "shares": {"capacity": 100, "used": 99, "share": 80, "guaranteed": 25, "active": 2, "heldBack": 1}}]}]}`,
		"GET /v1/shares": `{"clients": [` + client + `"key": ["#bb"], "plainKey": ["b\u001b"], "override": 0, "weight": 3, "askedPerSecond": 20}, ` + greedy + `]}`,
	})
	other := serve(t, map[string]string{"GET /v1/state": limit + `}]}]}`, "GET /v1/shares": `{"clients": [` + greedy + `]}`})
	shows(t, plugin.Options{Enforcers: []string{owner.URL, other.URL}}, plugin.Shares{Policy: "api"}, `
shop/api/all: 99% of 100/s, 1 of 2 clients held back
CLIENT   OVERRIDE   WEIGHT   GUARANTEED   SHARE   CALLS/S   DENIED/S
#aa      -          1        25.0         80.0    400       320
b\x1b    0          3        75.0         100     20.0      0
`)
	fails(t, plugin.Options{Enforcers: []string{other.URL}}, plugin.Shares{Policy: "api"}, "name all enforcers")
}

func TestSharesOfQueues(t *testing.T) {
	const (
		state      = `{"policies": [{"namespace": "shop", "name": "api", "domain": "api", "limits": [{"name": "each"}, {"name": "all"`
		all        = `{"namespace": "shop", "policy": "api", "limit": "all", `
		each       = `{"namespace": "shop", "policy": "api", "limit": "each", `
		otherQueue = `{"namespace": "shop", "policy": "other", "limit": "all"}`
	)
	owner := serve(t, map[string]string{
		"GET /v1/state": state + `, "shares": {"inFlight": true, "capacity": 20, "used": 20, "active": 2, "heldBack": 1}}]}]}`,
		"GET /v1/shares": `{"queues": [` + all + `"clients": [` + all + `"counterId": "1", "override": 0, "weight": 3, "slots": 4}, ` +
			all + `"counterId": "2", "weight": 1, "slots": 16, "waiting": 24, "waitSeconds": 0.31}]}, ` + otherQueue + `]}`,
	})
	other := serve(t, map[string]string{
		"GET /v1/state": state + `}]}]}`,
		"GET /v1/shares": `{"clients": [` + all + `"counterId": "2", "key": ["#bb"], "weight": 1, "askedPerSecond": 80}, ` +
			each + `"counterId": "2", "key": ["#cc"], "plainKey": ["c\u001b"], "askedPerSecond": 10}], ` +
			`"queues": [` + all + `"clients": []}, ` + each + `"clients": [` + each + `"counterId": "2", "slots": 2, "waiting": 1, "waitSeconds": 2}]}]}`,
	})
	shows(t, plugin.Options{Enforcers: []string{owner.URL, other.URL}}, plugin.Shares{Policy: "api"}, `
shop/api/all: 100% of 20 in flight, 1 of 2 clients held back
CLIENT          OVERRIDE   WEIGHT   SLOTS   WAITING   LONGEST WAIT   CALLS/S   DENIED/S
#bb             -          1        16      24        310ms          80.0      0
(not sampled)   0          3        4       0         0ms            0         0

shop/api/each: requests wait for slots
CLIENT   OVERRIDE   WEIGHT   SLOTS   WAITING   LONGEST WAIT   CALLS/S   DENIED/S
c\x1b    -          -        2       1         2000ms         10.0      0
`)
}
