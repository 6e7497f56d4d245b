package assemble

import (
	"cmp"
	"regexp"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Policy returns the wire form of a resource. It fills in the defaults of the pool and of the
// API, as in an Open pool.
func Policy(p *v1alpha1.RateLimitPolicy, defaults *v1alpha1.LimitDefaults) policy.Policy {
	return *settingsOf(defaults, v1alpha1.ProtectionOpen).policy(p)
}

// settings are the fields of a pool that change the wire form of its policies.
type settings struct {
	defaults   v1alpha1.LimitDefaults
	protection v1alpha1.Protection
}

func settingsOf(defaults *v1alpha1.LimitDefaults, protection v1alpha1.Protection) settings {
	s := settings{protection: protection}
	if defaults != nil {
		s.defaults = *defaults
	}
	return s
}

// policy returns the wire form of a resource.
func (s settings) policy(p *v1alpha1.RateLimitPolicy) *policy.Policy {
	out := &policy.Policy{
		Namespace: p.Namespace, Name: p.Name, UID: string(p.UID), Generation: p.Generation,
		Domain: domainOf(p),
		Limits: make([]policy.Limit, len(p.Spec.Limits)),
	}
	for _, t := range p.Spec.TargetRefs {
		out.Targets = append(out.Targets, policy.Target{Kind: string(t.Kind), Name: string(t.Name), Rule: string(ptr.Deref(t.SectionName, ""))})
	}
	if p.Spec.JWT != nil {
		out.Issuer = p.Spec.JWT.Issuer
	}
	if p.Spec.Usage != nil {
		out.Usage = string(p.Spec.Usage.Format)
		out.KeepsStreamOptions = p.Spec.Usage.StreamOptions == v1alpha1.StreamOptionsUnchanged
		for _, price := range p.Spec.Usage.Prices {
			out.Prices = append(out.Prices, priceOf(price))
		}
	}
	if t := p.Spec.Table; t != nil {
		out.Table = &policy.Table{Name: t.Name, Key: string(t.Key)}
	}
	for i := range p.Spec.Limits {
		out.Limits[i] = limitOf(&p.Spec.Limits[i], &s.defaults)
		if s.protection.RefundsOf(&p.Spec.Limits[i]) == v1alpha1.RefundsDeny {
			out.Limits[i].Refunds = policy.RefundsDeny
		}
	}
	return out
}

func priceOf(p v1alpha1.ModelPrice) policy.Price {
	return policy.Price{Model: p.Model, Input: string(p.Input), CachedInput: string(p.CachedInput), CacheWrite: string(p.CacheWrite), Output: string(p.Output)}
}

func domainOf(p *v1alpha1.RateLimitPolicy) string {
	if p.Spec.Domain != "" {
		return p.Spec.Domain
	}
	return p.Namespace + "." + p.Name
}

// mayReadResponse matches the costs that can have the variable response or usage outside a string.
var mayReadResponse = regexp.MustCompile(`^(?:[^'"]|'[^']*'|"[^"]*")*\b(?:response|usage)\s*\.`)

func limitOf(l *v1alpha1.Limit, defaults *v1alpha1.LimitDefaults) policy.Limit {
	out := policy.Limit{
		Name: l.Name, When: texts(l.When), Key: texts(l.Key),
		Algorithm: string(l.Algorithm), Rate: rateOf(l.Rate), Strict: l.Strict, Ban: l.Ban, NotifyAt: slices.Clone(l.NotifyAt),
		Mode: string(defaults.ModeOf(l)), OnUnreachable: string(defaults.OnUnreachableOf(l)), FirstBurst: string(defaults.FirstBurstOf(l)),
		DeniesInvalidCost: l.OnInvalidCost == v1alpha1.InvalidCostDeny,
	}
	if f := l.InFlight; f != nil { // the pool's defaults for sharing do not apply
		out.FirstBurst = ""
		out.InFlight = &policy.InFlight{Requests: f.Requests, Timeout: f.Timeout, KeepAbandoned: f.KeepAbandoned}
		if f.Slot != nil {
			out.InFlight.Slot = string(*f.Slot)
		}
		if f.PerEndpointOf != nil {
			out.InFlight.PerEndpointOf = f.PerEndpointOf.Service
		}
	} else if s := defaults.SharingOf(l); s != v1alpha1.SharingGossip || choosesGossip(l, defaults) {
		out.Sharing = string(s)
	}
	if f := l.Formerly; f != nil {
		out.Formerly = &policy.FormerName{Policy: f.Policy, Limit: f.Limit}
	}
	if c := l.Credits; c != nil {
		out.Credits = &policy.Credits{Bought: string(c.Bought), Pack: string(c.Pack)}
	}
	if w := l.Wait; w != nil {
		out.Wait = &policy.Wait{UpTo: w.UpTo, Requests: ptr.Deref(w.Requests, 0)}
	}
	if d := l.OnDeny; d != nil {
		out.OnDeny = &policy.OnDeny{Status: ptr.Deref(d.Status, 0), Message: d.Message, Format: string(d.Format), QuotaHeaders: string(d.QuotaHeaders)}
	}
	if out.Algorithm == "" {
		out.Algorithm = policy.TokenBucket
	}
	if l.Charge == v1alpha1.ChargeAlways {
		out.Charge = policy.Always
	}
	if l.Scope != v1alpha1.ScopePool {
		out.Scope = string(l.Scope)
	}
	if l.KeyVisibility != v1alpha1.KeyVisibilityHash {
		out.KeyVisibility = string(l.KeyVisibility)
	}
	if l.Burst != nil {
		out.Burst = *l.Burst
	}
	if l.Cost != nil {
		out.Cost = string(*l.Cost)
	}
	// Only a cost from the response contradicts WhenAdmitted. Other limits omit this default, so that their digests stay.
	if l.Charge == v1alpha1.ChargeWhenAdmitted && mayReadResponse.MatchString(out.Cost) {
		out.Charge = policy.WhenAdmitted
	}
	for i := range l.Overrides {
		out.Overrides = append(out.Overrides, overrideOf(&l.Overrides[i]))
	}
	return out
}

// choosesGossip reports whether a limit or its pool has sharing: Gossip written out, so that even a small limit never waits.
func choosesGossip(l *v1alpha1.Limit, defaults *v1alpha1.LimitDefaults) bool {
	return cmp.Or(l.Sharing, defaults.Sharing) == v1alpha1.SharingGossip && l.Algorithm != v1alpha1.AlgorithmFairShare
}

func overrideOf(o *v1alpha1.Override) policy.Override {
	out := policy.Override{When: texts(o.When), Key: texts(o.Key), Unlimited: o.Unlimited, Deny: o.Deny, Priority: string(o.Priority), Reserved: o.Reserved}
	out.Until = o.Until
	out.Networks = slices.ContainsFunc(out.Key, policy.IsNetwork)
	out.Hashes = o.Deny && slices.ContainsFunc(out.Key, policy.IsLongHash)
	if o.Rate != nil {
		rate := rateOf(*o.Rate)
		out.Rate = &rate
	}
	if o.InFlight != nil {
		out.InFlight = &policy.InFlightOverride{Requests: o.InFlight.Requests}
	}
	if o.Weight != nil {
		out.Weight = *o.Weight
	}
	if o.Minimum != nil {
		out.Minimum = *o.Minimum
	}
	if o.Burst != nil {
		out.Burst = *o.Burst
	}
	return out
}

func rateOf(r v1alpha1.Rate) policy.Rate {
	from := policy.RateFrom{Requests: string(r.From.Requests), StartDay: string(r.From.StartDay)}
	return policy.Rate{Requests: r.Requests, Per: r.Per, TimeZone: r.TimeZone, StartDay: r.StartDay, From: from}
}

func texts[T ~string](in []T) []string {
	var out []string
	for _, s := range in {
		out = append(out, string(s))
	}
	return out
}
