package policy

import "slices"

// feature is a part of a limit that earlier enforcers would count wrongly.
type feature struct {
	version int    // of the document
	name    string // for the author of a policy
	in      func(*Limit) bool
}

// features returns all of them, from the newest to the oldest.
func features() []feature {
	return []feature{
		{version16, "inFlight.keepAbandoned", func(l *Limit) bool { return l.InFlight != nil && l.InFlight.KeepAbandoned != "" }},
		{version15, "onInvalidCost", func(l *Limit) bool { return l.DeniesInvalidCost }},
		{version15, "formerly", func(l *Limit) bool { return l.Formerly != nil }},
		{version15, "overrides[].reserved", func(l *Limit) bool {
			return slices.ContainsFunc(l.Overrides, func(o Override) bool { return o.Reserved })
		}},
		{version15, "overrides[].until", func(l *Limit) bool {
			return slices.ContainsFunc(l.Overrides, func(o Override) bool { return o.Until != "" })
		}},
		{version15, "a hash in overrides[].key", (*Limit).deniesByHash},
		{14, "wait with a rate of algorithm FairShare", (*Limit).sharesRateWithWait},
		{bodiesVersion, "onDeny.format: JSONRPC", func(l *Limit) bool { return l.OnDeny != nil && l.OnDeny.Format == JSONRPC }},
		{plansVersion, "overrides[].when", func(l *Limit) bool {
			return slices.ContainsFunc(l.Overrides, func(o Override) bool { return len(o.When) > 0 })
		}},
		{plansVersion, "rate.from", anyRate(func(r *Rate) bool { return r.From != RateFrom{} })},
		{plansVersion, "notifyAt", func(l *Limit) bool { return len(l.NotifyAt) > 0 }},
		{modelsVersion, "onDeny", func(l *Limit) bool { return l.OnDeny != nil }},
		{10, "wait", func(l *Limit) bool { return l.Wait != nil }},
		{8, "scope: Global", func(l *Limit) bool { return l.Scope == ScopeGlobal }},
		{8, "keyVisibility: Plain", func(l *Limit) bool { return l.KeyVisibility == KeyPlain }},
		{7, "ban", func(l *Limit) bool { return l.Ban != "" }},
		{7, "strict", func(l *Limit) bool { return l.Strict }},
		{7, "rate.timeZone or rate.startDay", anyRate(func(r *Rate) bool { return r.TimeZone != "" || r.StartDay != 0 })},
		{7, "rate.requests above 1000000000", anyRate(func(r *Rate) bool { return r.Requests > 1e9 })},
		{6, "refunds: Deny", func(l *Limit) bool { return l.Refunds == RefundsDeny }},
		{5, "onUnreachable with inFlight", func(l *Limit) bool { return l.InFlight != nil && l.OnUnreachable != "" }},
		{5, "inFlight in an override", func(l *Limit) bool {
			return slices.ContainsFunc(l.Overrides, func(o Override) bool { return o.InFlight != nil })
		}},
		{4, "algorithm: FairShare", func(l *Limit) bool { return l.Algorithm == FairShare }},
		{3, "charge: Always", func(l *Limit) bool { return l.Charge != "" }},
		{3, "inFlight", func(l *Limit) bool { return l.InFlight != nil }},
		{2, "sharing", func(l *Limit) bool { return l.Sharing != "" }},
	}
}

// anyRate returns whether a limit or one of its overrides has a rate for which has is true.
func anyRate(has func(*Rate) bool) func(*Limit) bool {
	return func(l *Limit) bool {
		return has(&l.Rate) || slices.ContainsFunc(l.Overrides, func(o Override) bool { return o.Rate != nil && has(o.Rate) })
	}
}

// extendedVersion is the lowest version whose readers all know the expressions of Size.Extended. Those have no version of
// their own: an enforcer that does not know them cannot compile the document.
const extendedVersion = 3

// newVariablesVersion is the same for the expressions of Size.NewVariables.
const newVariablesVersion = 7

// inNetworkVersion is the same for those of Size.InNetwork.
const inNetworkVersion = 9

// modelsVersion is the same for those of Size.JSON, and for the format Auto.
const modelsVersion = 11

// plansVersion is the same for those of Size.SHA256.
const plansVersion = 12

// bodiesVersion is the lowest version whose readers know the format JSONRPC, and Policy.KeepsStreamOptions.
const bodiesVersion = 13

// version15 is the lowest version whose readers know Override.Reserved, Limit.Formerly, Size.OpenSubstring and Size.WaitsForResponseCost.
const version15 = 15

// version16 is the lowest version whose readers know InFlight.KeepAbandoned and Size.Replace.
const version16 = 16

// HookVersion is the lowest version whose readers know Route.Matches, trusted hops of a Gateway, and routes of Traefik with several Gateways.
const HookVersion = 9

// newestFeature returns the feature of a policy that needs the highest version.
func (p *Policy) newestFeature() feature {
	newest := feature{version: 1}
	switch {
	case p.KeepsStreamOptions:
		newest = feature{version: bodiesVersion, name: "spec.usage.streamOptions: Unchanged"}
	case p.Table != nil:
		newest = feature{version: plansVersion, name: "spec.table"}
	case p.Usage == Auto:
		newest = feature{version: modelsVersion, name: "spec.usage.format: Auto"}
	case len(p.Targets) > 0:
		newest = feature{version: 7, name: "targetRefs"}
	case p.Issuer != "":
		newest = feature{version: 7, name: "spec.jwt"}
	case p.Usage != "":
		newest = feature{version: 7, name: "spec.usage"}
	}
	for _, f := range features() {
		for i := range p.Limits {
			if f.version > newest.version && f.in(&p.Limits[i]) {
				return f
			}
		}
	}
	return newest
}

// Needs returns the NewestVersion that an enforcer must have to load a policy, and the part of the policy that needs it. Size
// is that of the policy.
func (p *Policy) Needs(size Size) (version int, part string) {
	f := p.newestFeature()
	if size.Replace && f.version < version16 {
		return version16, "replace()"
	}
	if size.Identity && f.version < version15 {
		return version15, "source.principal, source.namespace or source.serviceAccount"
	}
	if size.Today && f.version < version15 {
		return version15, "period.today"
	}
	if size.EntryQuery && f.version < version15 {
		return version15, "descriptor.query()"
	}
	if size.WaitsForResponseCost && f.version < version15 {
		return version15, "wait with a cost from the response"
	}
	if size.OpenSubstring && f.version < version15 {
		return version15, "substring() without a literal end"
	}
	if size.SHA256 && f.version < plansVersion {
		return plansVersion, "sha256()"
	}
	if size.JSON && f.version < modelsVersion {
		return modelsVersion, "request.json"
	}
	if size.InNetwork && f.version < inNetworkVersion {
		return inNetworkVersion, "inNetwork()"
	}
	if size.NewVariables && f.version < newVariablesVersion {
		return newVariablesVersion, "request.cookies, jwt, route, response, usage, keys() or anyCase() in an expression"
	}
	if size.Extended && f.version < extendedVersion {
		return extendedVersion, "network(), values() or request.rawPath"
	}
	return f.version, f.name
}
