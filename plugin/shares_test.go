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
