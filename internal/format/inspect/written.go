package inspect

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// addWritten adds the fields that only the document has to an explanation.
func (e *Explanation) addWritten(s *policy.Snapshot) {
	byPolicy := map[Name][]*Finding{}
	for i := range e.Limits {
		f := &e.Limits[i]
		name := Name{Namespace: f.Namespace, Policy: f.Policy}
		byPolicy[name] = append(byPolicy[name], f)
	}
	route, isRoute := request.ParseRoute(e.Domain)
	selected := map[string]bool{}
	for t := range s.Targets(e.Domain) {
		selected[t.Key] = true
	}
	for i := range s.Document.Policies {
		p := &s.Document.Policies[i]
		var targets []string
		for _, t := range p.Targets {
			if !isRoute || selected[t.Key(p.Namespace)] {
				targets = append(targets, t.String())
			} else if route.Rule == "" && t.Kind == route.Kind && p.Namespace == route.Namespace && t.Name == route.Name {
				e.Rules = append(e.Rules, t.Rule)
			}
		}
		for _, f := range byPolicy[Name{Namespace: p.Namespace, Policy: p.Name}] {
			f.Targets = targets
			if f.Row != nil {
				f.Row.Table = p.Table.Name
			}
			if at := slices.IndexFunc(p.Limits, func(l policy.Limit) bool { return l.Name == f.Limit }); at >= 0 && f.Applies {
				f.addWritten(&p.Limits[at])
			}
		}
	}
	slices.Sort(e.Rules)
	e.Rules = slices.Compact(e.Rules)
}

func (f *Finding) addWritten(l *policy.Limit) {
	rate := &l.Rate
	if o := f.Override; o != nil {
		rate = cmp.Or(l.Overrides[o.Index].Rate, &policy.Rate{})
	}
	if f.Row == nil || !f.Row.TableMissing {
		f.RateFrom = rate.From
	}
	f.OnDeny = l.OnDeny
	if f.Rate == nil { // all requests are denied or admitted
		return
	}
	f.Ban = l.Ban
	f.Strict = l.Strict
	f.NotifyAt = l.NotifyAt
	f.TimeZone = rate.TimeZone
	f.StartDay = cmp.Or(f.StartDay, rate.StartDay)
	if l.InFlight != nil {
		f.KeepAbandoned = l.InFlight.KeepAbandoned
		f.PerEndpointOf = l.InFlight.PerEndpointOf
	}
	if l.Wait == nil || f.Shadow { // a shadow limit never delays a request
		return
	}
	f.Wait = &policy.Wait{UpTo: l.Wait.UpTo, Requests: cmp.Or(l.Wait.Requests, policy.DefaultWaiting)}
	if o := f.Override; o != nil {
		f.Priority = l.Overrides[o.Index].Priority
		f.Reserved = l.Overrides[o.Index].Reserved
	}
}
