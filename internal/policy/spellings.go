package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// A request with x_tenant is refused if a limit reads x-tenant, unless another enforced limit reads x_tenant. Then it passes,
// and escapes the first limit at a server that merges the two names. A refusal would hit the second limit's honest clients,
// so this file only warns.

// headerLimit is an enforced limit that reads headers by their names.
type headerLimit struct {
	policy *Policy
	name   string
	reads  []string
}

func appendHeaderLimit(all []headerLimit, p *Policy, l *CompiledLimit) []headerLimit {
	reads, _ := l.Lookups().Names(expression.Header)
	if l.Shadow() || len(reads) == 0 {
		return all
	}
	return append(all, headerLimit{p, l.Quota.Limit, reads})
}

// MixedSpellings takes the sizes of a pool's policies. It returns a warning for each policy with a limit that a client can escape
// by another spelling of a header. The names have no Limit.
func MixedSpellings(sizes []Size) map[Name]string {
	var limits []headerLimit
	for i := range sizes {
		if of := sizes[i].headerLimits; of != nil {
			limits = append(limits, *of...)
		}
	}
	return mixedSpellings(limits)
}

// mixedSpellings returns the same warnings for a snapshot.
func (s *Snapshot) mixedSpellings() map[Name]string {
	if !s.hasMixedSpellings() {
		return nil
	}
	policies := map[Name]*Policy{}
	for i := range s.Document.Policies {
		p := &s.Document.Policies[i]
		policies[Name{Namespace: p.Namespace, Policy: p.Name}] = p
	}
	var limits []headerLimit
	for _, domain := range slices.Sorted(maps.Keys(s.domains)) {
		for _, l := range s.domains[domain].Limits {
			limits = appendHeaderLimit(limits, policies[Name{Namespace: l.Quota.Namespace, Policy: l.Quota.Policy}], l)
		}
	}
	return mixedSpellings(limits)
}

// hasMixedSpellings quickly rules out the usual pool, whose enforced limits spell each header in one way.
func (s *Snapshot) hasMixedSpellings() bool {
	spelled := map[string]string{}
	for _, d := range s.domains {
		for _, r := range d.headerReaders() {
			plain := headers.WithHyphens(r.name)
			if first, ok := spelled[plain]; ok && first != r.name {
				return true
			}
			spelled[plain] = r.name
		}
	}
	return false
}

func mixedSpellings(limits []headerLimit) map[Name]string {
	readers := map[string][]*headerLimit{}
	spellings := map[string][]string{} // by their form with hyphens
	for i := range limits {
		for _, name := range limits[i].reads {
			if readers[name] == nil {
				plain := headers.WithHyphens(name)
				spellings[plain] = append(spellings[plain], name)
			}
			readers[name] = append(readers[name], &limits[i])
		}
	}
	warnings := map[Name]string{}
	for _, l := range slices.Backward(limits) { // the first limit of a policy gives its warning
		for _, name := range l.reads {
			for _, spelling := range spellings[headers.WithHyphens(name)] {
				if other := l.openedBy(spelling, readers[spelling]); other != nil {
					warnings[Name{Namespace: l.policy.Namespace, Policy: l.policy.Name}] = fmt.Sprintf(
						"limit %s reads the header %s, but a client can escape it by sending %s, because limit %s of %s/%s reads that: use one spelling in both limits",
						l.name, name, spelling, other.name, other.policy.Namespace, other.policy.Name)
				}
			}
		}
	}
	return warnings
}

// openedBy returns the first of a spelling's readers that lets it pass a limit unread, or nil.
func (l *headerLimit) openedBy(spelling string, readers []*headerLimit) *headerLimit {
	if slices.Contains(l.reads, spelling) {
		return nil
	}
	for _, other := range readers {
		if mayMeet(l.policy, other.policy) {
			return other
		}
	}
	return nil
}

// mayMeet reports whether two policies can apply to one request. Any route may be attached to any Gateway.
func mayMeet(p, q *Policy) bool {
	if p.Domain == q.Domain {
		return true
	}
	for _, a := range p.Targets {
		for _, b := range q.Targets {
			sameObject := p.Namespace == q.Namespace && a.Kind == b.Kind && a.Name == b.Name
			rulesOverlap := a.Rule == b.Rule || a.Rule == "" || b.Rule == ""
			if sameObject && rulesOverlap || (a.Kind == request.Gateway) != (b.Kind == request.Gateway) {
				return true
			}
		}
	}
	return false
}
