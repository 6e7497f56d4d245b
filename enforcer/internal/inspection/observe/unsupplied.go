package observe

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// suppliedFor is how long a call counts as evidence that its front end supplies a feature, or lacks it.
const suppliedFor = 10 * limit.Minute

// These are the values of report.Unsupplied.Value for the usage of a language model, and for the fields of a request's body.
const usageValue, bodyValue = "usage", "request.json"

// supplies notes which features the calls of each front end have had for each limit. It is safe for concurrent use. The zero
// value is ready.
type supplies struct {
	mu      sync.RWMutex
	entries map[supplyKey]supply // guarded by mu
	pruneAt limit.Instant        // guarded by mu
}

// supplyKey is a feature of a limit, at the front ends with one label in metrics.
type supplyKey struct {
	limit   policy.Name
	feature capability.Feature
	label   string
}

// supply has the times until which calls with and without a feature count. One call with it is enough: an application may send
// claims only for known users, or check first and reserve later.
type supply struct {
	present, absent limit.Instant

	// These describe the last call without it.
	frontEnd  *capability.FrontEnd
	noFormat  bool   // the front end sees the response, but the policy has no spec.usage
	untrusted string // the address of a proxy that is not trusted
}

func (e supply) isLacking(now limit.Instant) bool { return e.absent > now && e.present <= now }

// add notes the features of a decided call, and returns the warnings that begin. It walks all limits of the domain, so call
// it only for a sample.
func (s *supplies) add(now limit.Instant, domain *policy.Domain, c *decided) (begun []report.Unsupplied) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(now)
	var ofDomain capability.Feature
	for _, l := range domain.Limits {
		ofDomain |= l.Features()
	}
	for _, l := range domain.Limits {
		shown, present := c.evidence(l, ofDomain)
		for f := range shown.All() {
			key := supplyKey{nameOf(l.Quota), f, c.label}
			e := s.entries[key]
			wasLacking := e.isLacking(now)
			if present.Has(f) {
				e.present = now.Add(suppliedFor)
			} else {
				e.absent = now.Add(suppliedFor)
				e.frontEnd = c.frontEnd
				e.noFormat = f == capability.Response && c.ans.AwaitsResponse
				if c.req.UntrustedProxy && f == capability.Request && !wasLacking { // each change of the text would write the status
					e.untrusted = strings.Clone(c.req.HTTP.Source)
				}
			}
			s.entries[key] = e
			if e.isLacking(now) && !wasLacking {
				begun = append(begun, e.warning(key, l))
			}
		}
	}
	return begun
}

// isFirst reports whether a call is the first in a while to which some limit beyond forward auth applies. A sample could miss
// a limit with few calls.
func (s *supplies) isFirst(clock func() limit.Instant, c *decided) (first bool) {
	for i := range c.ans.Applied {
		q := c.ans.Applied[i].Quota
		if !q.BeyondForwardAuth {
			continue
		}
		now := clock()
		key := supplyKey{limit: nameOf(q), label: c.label} // without a feature, the entry only has the time
		s.mu.RLock()
		isKnown := s.entries[key].present > now
		s.mu.RUnlock()
		if isKnown {
			continue
		}
		s.mu.Lock()
		s.pruneLocked(now)
		s.entries[key] = supply{present: now.Add(suppliedFor / 2)}
		s.mu.Unlock()
		first = true
	}
	return first
}

func (s *supplies) pruneLocked(now limit.Instant) {
	if s.entries == nil {
		s.entries = map[supplyKey]supply{}
	}
	if now >= s.pruneAt {
		s.pruneAt = now.Add(suppliedFor)
		maps.DeleteFunc(s.entries, func(_ supplyKey, e supply) bool { return max(e.present, e.absent) <= now })
	}
}

// current returns the features that the limits of a snapshot need, and that the recent calls of a front end have all lacked.
// Of the limits of a policy that lack the same, it returns the first.
func (s *supplies) current(now limit.Instant, snapshot *policy.Snapshot) (all []report.Unsupplied) {
	lacking := s.lacking(now)
	reported := map[supplyKey]bool{} // by a name without the limit
	visited := map[*policy.Domain]bool{nil: true}
	for i := 0; len(lacking) > 0 && i < len(snapshot.Document.Policies); i++ {
		domain := snapshot.Domain(snapshot.Document.Policies[i].Domain)
		if visited[domain] {
			continue
		}
		visited[domain] = true
		for _, l := range domain.Limits {
			for key, e := range lacking[nameOf(l.Quota)] {
				ofPolicy := key
				ofPolicy.limit.Limit = ""
				isCorrected := !l.Features().Has(key.feature) || e.noFormat && l.Needs.Usage != ""
				if !isCorrected && !reported[ofPolicy] {
					reported[ofPolicy] = true
					all = append(all, e.warning(key, l))
				}
			}
		}
	}
	return all
}

// lacking returns the entries whose recent calls have all lacked the feature, by their limit.
func (s *supplies) lacking(now limit.Instant) map[policy.Name]map[supplyKey]supply {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := map[policy.Name]map[supplyKey]supply{}
	for key, e := range s.entries {
		if !e.isLacking(now) {
			continue
		}
		if all[key.limit] == nil {
			all[key.limit] = map[supplyKey]supply{}
		}
		all[key.limit][key] = e
	}
	return all
}

// warning describes the effect of a missing feature, and the remedy.
func (e supply) warning(key supplyKey, l *policy.CompiledLimit) report.Unsupplied {
	u := report.Unsupplied{
		Namespace: key.limit.Namespace, Policy: key.limit.Policy, Limit: key.limit.Limit,
		Value: reportedValue(key.feature, l, e.frontEnd), Frontend: key.label, Message: e.frontEnd.Explain(key.limit.Limit, key.feature),
	}
	if e.untrusted != "" {
		u.Value = report.ProxyAddress
		u.Message = fmt.Sprintf("the proxy %s is not trusted, so limit %s does not get the client's address, and may not get its method, host and path: "+
			"add the proxy's network to trustedProxies of the pool, or to --trusted-proxies", e.untrusted, u.Limit)
	}
	if e.noFormat {
		u.Message = fmt.Sprintf("limit %s reads usage, but the policy has no format for responses, so each request costs only an estimate: set spec.usage.format", u.Limit)
	}
	return u
}

// reportedValue returns the report.Unsupplied.Value for a feature that a limit lacks at a front end.
func reportedValue(f capability.Feature, l *policy.CompiledLimit, at *capability.FrontEnd) string {
	switch {
	case at.Skips.Has(f):
		return "limit"
	case f == capability.Address:
		return report.ProxyAddress
	case f == capability.Rule:
		return "route.rule"
	case f == capability.Claims:
		return "jwt"
	case f == capability.Body:
		return bodyValue
	case f == capability.Response && l.Reads.Usage:
		return usageValue
	case f.Has(slotFeatures):
		return report.Slot
	case f.Has(waitFeatures):
		return report.MaxWait
	}
	return f.String()
}

// Unsupplied returns the features that limits in force need, and that the recent calls of a front end have all lacked. It has
// one limit of each policy for each feature and front end, in any order. It also has the keys that the traffic contradicts,
// the limits whose callers have not waited or taken no slots, and those whose usage was not understood.
func (o *Observer) Unsupplied() []report.Unsupplied {
	now := o.now()
	s := o.engine.Snapshot()
	return slices.Concat(
		o.keys.current(now, s),
		waitWarnings(s, o.impatient.current(now)),
		o.unread.current(now, s),
		o.keys.bodies.current(now, s),
		o.skips.current(now, s, o.engine.UsedLimits),
		o.doubts.current(now, s),
		o.slots.warnings(now, s),
		o.supplies.current(now, s),
	)
}
