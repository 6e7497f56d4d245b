package observe

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	slotFeatures = capability.Slots | capability.NamedSlots
	waitFeatures = capability.WaitForTokens | capability.WaitForSlot
)

// decided is a call with its answer.
type decided struct {
	label    string // of its front end, in metrics
	frontEnd *capability.FrontEnd
	req      *request.Request
	ans      *request.Answer
}

// frontEndOf returns the front end of a call with a label in metrics. An enforcer does not know which controller runs an Envoy.
func frontEndOf(label string, req *request.Request) *capability.FrontEnd {
	switch label {
	case "rls":
		return capability.RateLimitProtocol
	case "extproc":
		return capability.ExtProc
	case "envoy":
		return capability.Module
	case "client":
		return capability.GoClient
	}
	switch {
	case !req.ForwardAuth:
		return capability.HTTPAPI
	case req.Counted != nil:
		return capability.TraefikGateway
	}
	return capability.ForwardAuth
}

// evidence returns the features of a limit about which the call shows something, and those of them that it has. OfDomain
// has the features of all limits in the domain. Slots are left to slotUses, unless the front end skips the limit.
func (c *decided) evidence(l *policy.CompiledLimit, ofDomain capability.Feature) (shown, present capability.Feature) {
	const kinds = capability.Request | capability.Descriptors
	needs := l.Features()
	has := c.features()
	lacks := c.frontEnd.Lacks(needs)
	switch {
	case c.req.Counted != nil && c.req.Counted(l.Quota): // it is skipped, or has counted the request before a redirect
		return (lacks & c.frontEnd.Skips).First(), 0
	case needs.Has(kinds&^has) && ofDomain&kinds == kinds: // the domain has limits for two kinds of callers
		return 0, 0
	case needs.Has(kinds &^ has):
		return lacks & kinds, 0
	case c.req.UntrustedProxy: // its other problems may follow from that
		return needs & capability.Request, 0
	}
	// These count even if the limit did not apply, because its conditions may read them.
	shown = needs & (capability.Route | capability.Claims | capability.Identity | capability.Body)
	if c.req.ForwardAuth {
		shown |= needs & (capability.Address | capability.RawHeaders)
	}
	if has.Has(capability.Route) {
		shown |= needs & capability.Rule
	}
	if c.applied(l) {
		shown |= needs & capability.Response
		if !lacks.Has(slotFeatures) {
			shown |= lacks & waitFeatures
		}
	}
	if c.settles(l) {
		has |= capability.Response
	}
	return shown, shown & has
}

// features returns those that the request has, whatever the limit is.
func (c *decided) features() (has capability.Feature) {
	add := func(f capability.Feature, present bool) {
		if present {
			has |= f
		}
	}
	add(capability.Descriptors, len(c.req.Descriptors) > 0)
	http := c.req.HTTP
	if http == nil {
		return has
	}
	add(capability.Request, true)
	add(capability.Address, !c.req.SourceIsProxy)
	add(capability.Route, http.Route != nil)
	add(capability.Rule, http.Route != nil && (http.Route.Rule != "" || c.frontEnd == capability.ExtProc)) // only it knows that a rule has no name
	add(capability.Identity, http.Principal != "")
	add(capability.Claims, http.JWT != nil)
	add(capability.Body, c.req.Body != request.BodyUnseen || http.JSON != nil) // a front end that sees bodies may decide before it has one
	return has
}

// settles reports whether the call will bring the real cost for a limit that reads the response.
func (c *decided) settles(l *policy.CompiledLimit) bool {
	readsResponse := c.frontEnd.Gives.Has(capability.Response) // otherwise the application reports the usage
	if l.Reads.Usage && l.Needs.Usage == "" && readsResponse {
		return false
	}
	return c.ans.AwaitsResponse || l.Reads.Descriptor && slices.ContainsFunc(c.req.Descriptors, func(d request.Descriptor) bool { return d.HasCost })
}

// applied reports whether a limit has counted the request, with its own rate or that of an override.
func (c *decided) applied(l *policy.CompiledLimit) bool {
	return slices.ContainsFunc(c.ans.Applied, func(v request.Verdict) bool { return nameOf(v.Quota) == nameOf(l.Quota) && v.Quota.Per != 0 })
}

func nameOf(q *request.Quota) policy.Name {
	return policy.Name{Namespace: q.Namespace, Policy: q.Policy, Limit: q.Limit}
}
