package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

// endPolicies are for requests that end unusually. The limit tokens has records, and the limit short has none. With one slot,
// a redirected request would be denied if it took a second one.
const endPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ends, namespace: shop}
spec:
  domain: ends
  limits:
  - {name: tokens, when: ["!(request.path in ['/ends/average', '/ends/long', '/ends/short'])"], key: ["request.headers['x-user']"], rate: {requests: 1000, per: 8760h}}
  - {name: slot, when: ["request.path in ['/ends/redirect', '/ends/header']"], key: ["request.headers['x-user']"], inFlight: {requests: 1, timeout: 1m}}
  - {name: short, when: ["request.path in ['/ends/average', '/ends/long', '/ends/short']"], key: ["request.headers['x-user']"], rate: {requests: 1000, per: 1m}}
`

// endBudget is the burst of the limits in endPolicies, and endEstimate what a request reserves.
const endBudget, endEstimate = 1000, 10

// costToMetadata is a filter that copies the header X-Tokens of a response to the metadata, as a text.
var costToMetadata = object{"name": "to-metadata", "typed_config": object{
	"@type": filters + "http.header_to_metadata.v3.Config",
	"response_rules": []object{{
		"header": "x-tokens", "on_header_present": object{"metadata_namespace": "ai", "key": "tokens", "type": "STRING"},
	}},
}}

func endRoutes() []object {
	settings := func(cost object) object { return object{"domain": "ends", "cost": cost} }
	fromHeader := settings(object{"responseHeader": "x-cost", "estimate": endEstimate})
	redirect := routeWith("/ends/redirect", "app", fromHeader)
	redirect["route"].(object)["internal_redirect_policy"] = object{"max_internal_redirects": 1}
	return []object{
		redirect,
		routeWith("/ends/metadata", "app", settings(object{"metadata": object{"namespace": "ai", "key": "tokens"}, "estimate": endEstimate})),
		routeWith("/ends/long", "app", settings(object{"responseHeader": "x-cost", "estimate": endEstimate, "timeout": "1s"})),
		routeWith("/ends/average", "app", settings(object{"responseHeader": "x-cost"})),
		routeWith("/ends/down", "down", fromHeader),
		routeWith("/ends/empty", "empty", fromHeader),
		routeWith("/ends/", "app-http2", fromHeader),
	}
}

// checkEnds checks the cost of each way in which a request can end.
func (g *guests) checkEnds() error {
	var errs []error
	for _, c := range []struct {
		target       string
		status, cost int
	}{
		{"/ends/header?X-Cost=12.5", http.StatusOK, 13},
		{"/ends/trailer", http.StatusOK, 300},
		{"/ends/metadata?X-Tokens=300", http.StatusOK, 300},
		{"/ends/redirect", http.StatusOK, 300},
		{"/ends/down", http.StatusServiceUnavailable, 0},
		{"/ends/empty", http.StatusServiceUnavailable, 0},
		{"/ends/abort", http.StatusServiceUnavailable, endEstimate},
		{"/ends/missing", http.StatusOK, endEstimate},
	} {
		if err := g.checkEnd(c.target, c.status, c.cost); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.target, err))
		}
	}
	if n, err := g.envoys[0].statistic("sluice_cost_missing"); err != nil || n < 2 {
		errs = append(errs, errors.Join(fmt.Errorf("sluice_cost_missing is %d after two responses without a cost", n), err))
	}
	return errors.Join(append(errs, g.checkAverage(), g.checkLong())...)
}

// checkEnd sends one request for a new client, and then reads its balance with a request that costs 0.
func (g *guests) checkEnd(target string, wantStatus, cost int) error {
	if status, left, err := g.remaining(target, target); err != nil || status != wantStatus {
		return errors.Join(fmt.Errorf("the status is %d with %d tokens left, want %d", status, left, wantStatus), err)
	}
	return g.Eventually("the cost to count", func() error {
		_, left, err := g.remaining("/ends/free?X-Cost=0", target)
		if got := endBudget - endEstimate - left; err == nil && got != cost {
			return fmt.Errorf("it costs %d, want %d", got, cost)
		}
		return err
	})
}

// checkAverage checks that a guest learns what the requests of a limit without records take.
func (g *guests) checkAverage() error {
	user := 0
	return g.Eventually("a request to reserve the average", func() error {
		user++
		_, left, err := g.remaining("/ends/average?X-Cost=300", strconv.Itoa(user))
		if err == nil && left != endBudget-300 {
			return fmt.Errorf("it reserves %d, want 300", endBudget-left)
		}
		return err
	})
}

// checkLong checks that a request pays its cost to a limit without records, although it outlasts cost.timeout.
func (g *guests) checkLong() error {
	if _, _, err := g.remaining("/ends/long?X-Cost=900", "long"); err != nil {
		return err
	}
	return g.Eventually("the cost of a long request to count", func() error {
		_, left, err := g.remaining("/ends/short?X-Cost=0", "long")
		if err == nil && left > endBudget/2 { // the limit refills
			return fmt.Errorf("%d tokens are left after a cost of 900", left)
		}
		return err
	})
}

// remaining sends a request to the first Envoy, and returns the status and X-RateLimit-Remaining.
func (g *guests) remaining(target, user string) (status, left int, err error) {
	req, err := http.NewRequestWithContext(g.Context, http.MethodGet, "http://"+g.envoys[0].traffic+target, http.NoBody)
	if err != nil {
		return 0, 0, err
	}
	req.Header.Set("X-User", user)
	direct := *client // Envoy must follow the redirect
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := direct.Do(req)
	if err != nil {
		return 0, 0, err
	}
	defer resp.Body.Close()
	if _, err = io.Copy(io.Discard, resp.Body); err == nil {
		left, err = strconv.Atoi(resp.Header.Get("X-RateLimit-Remaining"))
	}
	return resp.StatusCode, left, err
}
