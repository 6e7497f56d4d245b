package frontends

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// probe finds out from the outside whether a limit with one feature does what it says.
type probe struct {
	// reads is Request or Descriptors, or 0 if the limit can read whichever the front end sends.
	reads capability.Feature

	// key is the second part of the key, if any. The first is the client, so each visitor has new counters.
	key string

	// limit has the other fields of the limit.
	limit string

	// judge returns nil if the limit is enforced, errNotEnforced if it is not, and another error if it cannot tell.
	judge func(*visitor) error
}

var errNotEnforced = errors.New("the limit is not enforced")

const (
	oneADay = "rate: {requests: 1, per: 24h}"
	oneSlot = "inFlight: {requests: 1, timeout: 1h}" // it outlasts the probe, so only a front end can return it

	budget      = 3                      // tokens of the limit whose cost reads the response
	tokenPeriod = 200 * time.Millisecond // of the limit that waits for tokens
)

var probes = map[capability.Feature]probe{
	capability.Request:     {reads: capability.Request, key: "request.path", limit: oneADay, judge: countsApart(visit{path: ordersPath})},
	capability.Descriptors: {reads: capability.Descriptors, key: "descriptor['path']", limit: oneADay, judge: countsApart(visit{path: ordersPath})},
	capability.Address:     {reads: capability.Request, key: "source.address", limit: oneADay, judge: countsApart(visit{address: "127.0.0.3"})},
	capability.Identity:    {reads: capability.Request, key: "source.serviceAccount", limit: oneADay, judge: knowsServices},
	capability.Route:       {reads: capability.Request, key: "route.name", limit: oneADay, judge: countsApart(visit{path: ordersPath})},
	capability.Rule:        {reads: capability.Request, key: "route.rule", limit: oneADay, judge: countsApart(visit{path: buyPath})},
	capability.Claims:      {reads: capability.Request, key: "jwt['sub']", limit: oneADay, judge: countsApart(visit{user: "bob"})},
	capability.Body:        {reads: capability.Request, key: "request.json['model']", limit: oneADay, judge: countsApart(visit{model: "large"})},
	capability.RawHeaders:  {reads: capability.Request, key: "request.headers['content-length']", limit: oneADay, judge: countsApart(visit{model: "a longer name"})},
	capability.Response: {
		limit: fmt.Sprintf(`rate: {requests: %d, per: 24h}, cost: "int(response.headers['%s'])"`, budget, costHeader),
		judge: chargesTheRealCost,
	},
	capability.Slots: {
		limit: oneSlot,
		judge: holdsASlot,
	},
	capability.NamedSlots: {
		limit: `inFlight: {requests: 1, timeout: 1h, slot: "$REQUEST_ID"}`,
		judge: holdsASlot,
	},
	capability.WaitForTokens: {
		limit: fmt.Sprintf("rate: {requests: 1, per: %v}, wait: {upTo: 60s}", tokenPeriod),
		judge: waitsForTokens,
	},
	capability.WaitForSlot: {
		limit: oneSlot + ", wait: {upTo: 60s, requests: 1}",
		judge: waitsForASlot,
	},
}

// These write a policy for calls that describe a request, or for those with descriptors. The names are those of config/proxies.
var (
	inRequest    = strings.NewReplacer("$CLIENT", "request.headers['x-api-key']", "$REQUEST_ID", "request.headers['x-request-id']")
	inDescriptor = strings.NewReplacer("$CLIENT", "descriptor['api_key']", "$REQUEST_ID", "descriptor['request_id']")
)

const policyTemplate = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %[1]s, namespace: shop}
spec:
  %[2]s
  limits:
  - {name: probe, when: ["$CLIENT.startsWith('%[1]s.')"], key: [%[3]s], %[4]s}
`

const targetRefs = `targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: ` + CartRoute + `}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: ` + OrdersRoute + `}`

// PolicyName returns the name of the policy for a feature. The header X-Api-Key of its requests begins with it.
func PolicyName(f capability.Feature) string { return strings.ReplaceAll(f.String(), " ", "-") }

// policyFor returns the policy of the probe for a front end.
func (p probe) policyFor(f capability.Feature, e *capability.FrontEnd, kind *strings.Replacer) string {
	scope := "domain: " + PairsDomain
	if e.Attaches {
		scope = targetRefs
	}
	key := `"$CLIENT"`
	if p.key != "" {
		key += fmt.Sprintf(", %q", p.key)
	}
	return kind.Replace(fmt.Sprintf(policyTemplate, PolicyName(f), scope, key, p.limit))
}

// countsApart returns a judge for a key that tells the usual visit from another one.
func countsApart(other visit) func(*visitor) error {
	return func(v *visitor) error {
		return errors.Join(
			v.expect("the first request", http.StatusOK, visit{}),
			v.expect("the same request again", http.StatusTooManyRequests, visit{}),
			v.expect("a request with another key", http.StatusOK, other),
			v.expect("that request again", http.StatusTooManyRequests, other),
		)
	}
}

// knowsServices checks that only a valid certificate names a client. The second request of a service tries to resume its TLS session.
func knowsServices(v *visitor) error {
	cart := NewService("cart")
	search := NewService("search")
	v.send(visit{service: search.impostor()}) // it is refused or anonymous, and must not use the quota of search
	return errors.Join(
		v.expect("the first request", http.StatusOK, visit{service: cart}),
		v.expect("the same request again", http.StatusTooManyRequests, visit{service: cart}),
		v.expect("a request of another service", http.StatusOK, visit{service: search}),
	)
}

// chargesTheRealCost spends the budget in uneven steps. A cost may arrive after its response, and until then an estimate
// stands in for it, so each step waits for its status.
func chargesTheRealCost(v *visitor) error {
	if err := deniesASpender(v.another()); err != nil {
		return err
	}
	for _, cost := range []int{budget - 1, 0, 0, 0, 1} {
		if err := v.await(http.StatusOK, visit{cost: cost}); err != nil {
			return err
		}
	}
	return v.await(http.StatusTooManyRequests, visit{cost: 0})
}

// deniesASpender needs no waiting: each estimate is at least 1, so even estimates alone use up the budget.
func deniesASpender(v *visitor) error {
	for range budget + 1 {
		status, err := v.decide(visit{cost: budget})
		if err != nil || status == http.StatusTooManyRequests {
			return err
		}
	}
	return fmt.Errorf("%w: %d requests pass, and each costs the whole budget", errNotEnforced, budget+1)
}

func holdsASlot(v *visitor) error {
	finish, err := v.hold()
	if err != nil {
		return err
	}
	err = errors.Join(
		v.expect("a request beside a running one", http.StatusTooManyRequests, visit{}),
		v.another().expect("a request of another client", http.StatusOK, visit{}),
	)
	finish()
	if err != nil {
		return err
	}
	if err := v.await(http.StatusOK, visit{}); err != nil {
		return fmt.Errorf("a request takes a slot, and does not return it: %w", err)
	}
	return nil
}

// waitsForTokens sends more requests at once than there are tokens. It has only a lower bound on time, which a slow machine meets too.
func waitsForTokens(v *visitor) error {
	const requests = 3
	began := time.Now()
	answers := v.sendAtOnce(requests, visit{})
	var errs []error
	for range requests {
		errs = append(errs, (<-answers).expect("a request of a burst", http.StatusOK))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if time.Since(began) < tokenPeriod {
		return fmt.Errorf("%w: %d requests pass before there is a second token", errNotEnforced, requests)
	}
	return nil
}

// waitsForASlot sends two requests to a queue with one place. The denial of one shows that the other is waiting.
func waitsForASlot(v *visitor) error {
	finish, err := v.hold()
	if err != nil {
		return err
	}
	answers := v.sendAtOnce(2, visit{})
	err = (<-answers).expect("a request beyond the slot and the queue", http.StatusTooManyRequests)
	finish()
	return errors.Join(err, (<-answers).expect("the request in the queue", http.StatusOK))
}
