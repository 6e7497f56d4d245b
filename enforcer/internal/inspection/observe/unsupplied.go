package observe

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/expression"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/report"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// suppliedFor is how long a call counts as evidence that its front end supplies a value, or lacks it.
const suppliedFor = 10 * limit.Minute

// The values of report.Unsupplied.Value.
const (
	jwtValue      = "jwt"
	jsonValue     = "request.json"
	routeValue    = "route"
	ruleValue     = "route.rule"
	responseValue = "response"
	usageValue    = "usage"
	skippedValue  = "limit" // the front end lacks a value that the whole limit needs
)

// supplies notes which values the calls of each front end have had for each policy. It is safe for concurrent use. The zero
// value is ready.
type supplies struct {
	mu      sync.Mutex
	entries map[supplyKey]supply // guarded by mu
	pruneAt limit.Instant        // guarded by mu
}

type supplyKey struct{ namespace, policy, value, frontend string }

// supply has the times until which calls with and without a value count. One call with it is enough: an application may send
// claims only for known users, or check first and reserve later.
type supply struct {
	limit           string // the last one that lacked the value
	present, absent limit.Instant
	noFormat        bool // the front end sees the response, but the policy has no spec.usage
}

// add notes the values of a decided request. It walks all limits of the domain, so call it only for a sample.
func (s *supplies) add(now limit.Instant, frontend string, domain *policy.Domain, req *request.Request, ans *request.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(now)
	note := func(l *policy.CompiledLimit, value string, present bool) {
		key := supplyKey{l.Quota.Namespace, l.Quota.Policy, value, frontend}
		e := s.entries[key]
		if present {
			e.present = now.Add(suppliedFor)
		} else {
			e.absent, e.limit, e.noFormat = now.Add(suppliedFor), l.Quota.Limit, ans.AwaitsResponse
		}
		s.entries[key] = e
	}
	hasRoute := req.HTTP != nil && req.HTTP.Route != nil
	for _, l := range domain.Limits {
		if req.Counted != nil && req.Counted(l.Quota) {
			if !readsResponses(frontend) { // otherwise it has counted the request before a redirect
				note(l, skippedValue, false)
			}
			continue
		}
		if l.Reads.JWT { // also if the limit did not apply, because its conditions may read the claims
			note(l, jwtValue, req.HTTP != nil && req.HTTP.JWT != nil)
		}
		if l.Reads.JSON { // a front end that sees bodies may decide before it has one
			note(l, jsonValue, req.Body != request.BodyUnseen || req.HTTP != nil && req.HTTP.JSON != nil)
		}
		if l.Reads.Route {
			note(l, routeValue, hasRoute)
		}
		if hasRoute && readsRule(l) { // only ext_proc knows that a rule has no name
			note(l, ruleValue, frontend == "extproc" || req.HTTP.Route.Rule != "")
		}
		if l.ResponseCost == nil || !applied(l, ans) {
			continue
		}
		settled := ans.AwaitsResponse || l.Reads.Descriptor && slices.ContainsFunc(req.Descriptors, func(d request.Descriptor) bool { return d.HasCost })
		if l.Reads.Usage {
			note(l, usageValue, settled && (l.Needs.Usage != "" || !readsResponses(frontend)))
		} else {
			note(l, responseValue, settled)
		}
	}
}

func readsRule(l *policy.CompiledLimit) bool {
	return l.Reads.Route && l.Lookups().Uses(expression.RouteRule)
}

// applied reports whether a limit has counted a request, with its own rate or that of an override.
func applied(l *policy.CompiledLimit, ans *request.Answer) bool {
	return slices.ContainsFunc(ans.Applied, func(v request.Verdict) bool { return nameOf(v.Quota) == nameOf(l.Quota) && v.Quota.Per != 0 })
}

func nameOf(q *request.Quota) policy.Name {
	return policy.Name{Namespace: q.Namespace, Policy: q.Policy, Limit: q.Limit}
}

// readsResponses reports whether a front end reads the response itself. With the others, the application reports the usage.
func readsResponses(frontend string) bool { return frontend == "extproc" || frontend == "envoy" }

func (s *supplies) pruneLocked(now limit.Instant) {
	if s.entries == nil {
		s.entries = map[supplyKey]supply{}
	}
	if now >= s.pruneAt {
		s.pruneAt = now.Add(suppliedFor)
		maps.DeleteFunc(s.entries, func(_ supplyKey, e supply) bool { return max(e.present, e.absent) <= now })
	}
}

// Unsupplied returns the values that limits in force read, and that the recent calls of a front end have all lacked. It has
// one limit of each policy for each value and front end, in any order. It also has the keys that the traffic contradicts,
// the limits whose callers cannot wait or take no slots, and those whose usage was not understood.
func (o *Observer) Unsupplied() (all []report.Unsupplied) {
	s, lacking := o.engine.Snapshot(), o.supplies.lacking(o.now())
	all = append(o.keys.current(o.now(), s), waitWarnings(s, o.impatient.current(o.now()))...)
	all = append(all, o.unread.current(o.now(), s)...)
	_, onlyChecked := o.slots.current(o.now())
	all = append(all, slotWarnings(s, onlyChecked...)...)
	for i := 0; len(lacking) > 0 && i < len(s.Document.Policies); i++ {
		p := &s.Document.Policies[i]
		for key, e := range lacking[policy.Name{Namespace: p.Namespace, Policy: p.Name}] {
			name := policy.Name{Namespace: p.Namespace, Policy: p.Name, Limit: e.limit}
			if slices.ContainsFunc(s.Domain(p.Domain).Limits, func(l *policy.CompiledLimit) bool { return nameOf(l.Quota) == name && stillLacks(l, key.value, e) }) {
				all = append(all, report.Unsupplied{
					Namespace: p.Namespace, Policy: p.Name, Limit: e.limit, Value: key.value, Frontend: key.frontend, Message: unsuppliedText(key, e),
				})
			}
		}
	}
	return all
}

// lacking returns the entries whose recent calls have all lacked the value, by a name without the limit.
func (s *supplies) lacking(now limit.Instant) map[policy.Name]map[supplyKey]supply {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[policy.Name]map[supplyKey]supply{}
	for key, e := range s.entries {
		if name := (policy.Name{Namespace: key.namespace, Policy: key.policy}); e.absent > now && e.present <= now {
			if all[name] == nil {
				all[name] = map[supplyKey]supply{}
			}
			all[name][key] = e
		}
	}
	return all
}

// stillLacks reports whether the current version of a limit has the problem too.
func stillLacks(l *policy.CompiledLimit, value string, e supply) bool {
	switch value {
	case jwtValue:
		return l.Reads.JWT
	case jsonValue:
		return l.Reads.JSON
	case skippedValue:
		return l.Quota.BeyondForwardAuth
	case routeValue:
		return l.Reads.Route
	case ruleValue:
		return readsRule(l)
	case usageValue:
		return l.Reads.Usage && (!e.noFormat || l.Needs.Usage == "")
	}
	return l.Reads.Response
}

// unsuppliedText describes the effect of a missing value, and the remedy.
func unsuppliedText(key supplyKey, e supply) string {
	calls := map[string]string{
		"http": "forward auth and HTTP checks", "rls": "calls of the rate limit protocol", "client": "checks of the gRPC client",
		"envoy": "calls of the Envoy module", "extproc": "calls of ext_proc",
	}[key.frontend]
	switch {
	case key.value == skippedValue:
		return fmt.Sprintf("limit %s needs verified claims, the body, the response or the end of the request, so it does not apply to routes that use forward auth: "+
			"use ext_proc or the Envoy module, or read a header that your authentication sets", e.limit)
	case key.value == jwtValue && readsResponses(key.frontend):
		return fmt.Sprintf("limit %s reads jwt, but its %s have had no verified claims, so all clients look alike: let Envoy verify tokens before it asks Sluice", e.limit, calls)
	case key.value == ruleValue:
		return fmt.Sprintf("limit %s reads route.rule, but its %s name no rule, so all rules look alike: read request.path instead", e.limit, calls)
	case key.value == jwtValue:
		return fmt.Sprintf("limit %s reads jwt, but its %s have no verified claims, so all clients look alike: "+
			"use ext_proc or the Envoy module, or read a header that your authentication sets", e.limit, calls)
	case key.value == jsonValue:
		return fmt.Sprintf("limit %s reads request.json, but its %s have no body, so each field is empty and each condition on one is true: "+
			"use ext_proc or the Envoy module, or send the fields as json in an HTTP check", e.limit, calls)
	case key.value == routeValue:
		return fmt.Sprintf("limit %s reads route, but its %s name no route, so all routes look alike: use targetRefs, or read request.host and request.path", e.limit, calls)
	case e.noFormat:
		return fmt.Sprintf("limit %s reads usage, but the policy has no format for responses, so each request costs only an estimate: set spec.usage.format", e.limit)
	}
	return fmt.Sprintf("the cost of limit %s reads %s, but its %s end before the response, so the limit counts nothing: "+
		"use ext_proc or the Envoy module, or reserve and settle in the application", e.limit, key.value, calls)
}
