package plugin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// FrontEnds returns the values of Explain.FrontEnd.
func FrontEnds() []string { return capability.Names() }

// frontEndOf returns the front end that --front-end names, or nil for "".
func frontEndOf(name string) (front *capability.FrontEnd, err error) {
	if name != "" {
		front, err = capability.Find(name)
	}
	if err != nil {
		return nil, fmt.Errorf("--front-end %w", err)
	}
	return front, nil
}

// In the following functions, a nil front end means that the user has named none.

// deliveredClaims returns the claims of a token as the limits get them. Attached means that the request comes through a Gateway.
func deliveredClaims(claims map[string]any, front *capability.FrontEnd, attached bool) map[string]any {
	switch {
	case front != nil:
		return front.Deliver(claims)
	case attached:
		return capability.AnyGateway().Deliver(claims)
	}
	return claims
}

// noteListClaims names the claims whose form depends on the Gateway.
func noteListClaims(o *Options, claims map[string]any) {
	for _, front := range capability.FrontEnds() {
		for _, name := range front.ListClaims {
			if text, _ := claims[name].(string); strings.Contains(text, " ") && !slices.Contains(capability.AnyGateway().ListClaims, name) {
				o.note(fmt.Sprintf("Note: %s puts commas between the words of the claim %s. To see that, add --front-end %s.", front.Title, name, front.Name))
			}
		}
	}
}

// isAttached reports whether a domain is that of a route, or of a policy with targets.
func isAttached(s *policy.Snapshot, domain string) bool {
	return request.IsRouteDomain(domain) || slices.ContainsFunc(s.Document.Policies, func(p policy.Policy) bool {
		return p.Domain == domain && len(p.Targets) > 0
	})
}

// unsupported says why a front end cannot enforce a limit with some needs, or returns "".
func unsupported(front *capability.FrontEnd, limit string, needs capability.Feature) string {
	if front == nil || front.Lacks(needs) == 0 {
		return ""
	}
	return front.Explain(limit, front.Lacks(needs).First())
}

// unreached says why the calls of a front end do not select a policy with some targets, or returns "".
func unreached(front *capability.FrontEnd, targets []string) string {
	namesRule := func(target string) bool { return strings.Count(target, "/") > 1 }
	switch {
	case front == nil:
	case front.Attaches && len(targets) == 0:
		return fmt.Sprintf("the policy has no targetRefs, so it does not apply behind %s: add a route or a Gateway", front.Title)
	case !front.Attaches && len(targets) > 0:
		return fmt.Sprintf("the policy has targetRefs, but %s knows only domains: write spec.domain instead", front.Title)
	case front.Lacks(capability.Rule) != 0 && slices.ContainsFunc(targets, namesRule):
		return fmt.Sprintf("%s does not report the rule of a route: remove sectionName, and select requests with when", front.Title)
	}
	return ""
}

// unsupportedIn returns a warning for each policy and limit of a snapshot that a front end cannot enforce.
func unsupportedIn(s *policy.Snapshot, front *capability.FrontEnd) (warnings []string) {
	var domains []string
	for i := range s.Document.Policies {
		p := &s.Document.Policies[i]
		domains = append(domains, p.Domain)
		if why := unreached(front, p.TargetNames()); why != "" {
			warnings = append(warnings, p.Namespace+"/"+p.Name+": "+why)
		}
	}
	for _, domain := range distinct(domains) {
		for _, l := range s.Domain(domain).Limits {
			if why := unsupported(front, l.Quota.Limit, l.Features()); why != "" {
				warnings = append(warnings, l.Quota.Namespace+"/"+l.Quota.Policy+": "+why)
			}
		}
	}
	return warnings
}

// warnAboutFrontEnd adds a warning to each limit of an explanation that a front end cannot enforce.
func warnAboutFrontEnd(e *inspect.Explanation, front *capability.FrontEnd) {
	for i := range e.Limits {
		f := &e.Limits[i]
		for _, why := range []string{unreached(front, f.Targets), unsupported(front, f.Limit, capability.Named(f.Needs))} {
			if why != "" && !slices.Contains(f.Warnings, why) {
				f.Warnings = append(slices.Clip(f.Warnings), why)
			}
		}
	}
}

// checkFrontEnd returns an error if a front end cannot send a request of a test, or cannot enforce one of its limits.
// A limit for the other kind of request, with or without descriptors, does not apply in the test either.
func checkFrontEnd(front *capability.FrontEnd, r *testfile.Request, limits []*policy.CompiledLimit) error {
	const kinds = capability.Request | capability.Descriptors
	if front == nil {
		return nil
	}
	switch lacks := front.Lacks(kinds | capability.Rule); {
	case r.Fields.Descriptors != nil && lacks.Has(capability.Descriptors):
		return fmt.Errorf("%s sends no descriptors: remove them, or change frontEnd", front.Title)
	case r.Fields.Method != "" && lacks.Has(capability.Request):
		return fmt.Errorf("%s sends only descriptors: write descriptors and nothing else of the request, or change frontEnd", front.Title)
	case request.IsRouteDomain(r.Domain) && !front.Attaches:
		return fmt.Errorf("%s knows no targets: write domain instead of target, or change frontEnd", front.Title)
	case !request.IsRouteDomain(r.Domain) && front.Attaches:
		return fmt.Errorf("%s knows no domains: give the policy targetRefs and write target, or change frontEnd", front.Title)
	case hasRule(r.Domain) && lacks.Has(capability.Rule):
		return fmt.Errorf("%s does not report the rule of a route: remove it from the target, or change frontEnd", front.Title)
	}
	for _, l := range limits {
		if why := unsupported(front, l.Quota.Limit, l.Features()&^capability.RawHeaders); why != "" && !front.Lacks(l.Features()).Has(kinds) {
			return fmt.Errorf("policy %s/%s: %s", l.Quota.Namespace, l.Quota.Policy, why)
		}
	}
	return nil
}

// hiddenHeaders returns a warning for each limit of a test that reads a header which the front end hides. That is not an error,
// because such tests pass with earlier releases.
func (s *suite) hiddenHeaders(t *testfile.Test) (warnings []string) {
	for i := range t.Steps {
		domain := s.snapshot.Domain(t.Steps[i].Request.Domain)
		if domain == nil || s.FrontEnd == capability.RateLimitProtocol { // there, such a limit is for other callers
			continue
		}
		for _, l := range domain.Limits {
			if why := unsupported(s.FrontEnd, l.Quota.Limit, l.Features()&capability.RawHeaders); why != "" {
				warnings = append(warnings, why)
			}
		}
	}
	return distinct(warnings)
}

func hasRule(domain string) bool {
	route, _ := request.ParseRoute(domain)
	return route.Rule != ""
}
