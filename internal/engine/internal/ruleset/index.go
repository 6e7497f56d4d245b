package ruleset

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// policyDelay is how long a node may lack a policy that another node has. Larger: the settlements of a deleted limit
// are refused for longer. Smaller: a slow node leaves an estimate charged, and not the real cost.
const policyDelay = 5 * limit.Second

// IndexedLimit is a limit in an Index.
type IndexedLimit struct {
	*policy.CompiledLimit
	Name, Domain     string // the name is POLICY/LIMIT
	Local, HasRecord bool
}

// Index finds the limits of one snapshot for settlements. It is immutable.
type Index struct {
	rules  *Rules
	byID   map[uint64]*IndexedLimit
	byName map[string][]*IndexedLimit // policies of two namespaces may have the same name
}

// IndexCache builds an Index when a settlement first needs it. It is safe for concurrent use.
type IndexCache struct{ last atomic.Pointer[Index] }

// Clear frees the memory of earlier policies.
func (c *IndexCache) Clear() { c.last.Store(nil) }

// Of returns the index of some rules.
func (c *IndexCache) Of(rules *Rules) *Index {
	if x := c.last.Load(); x != nil && x.rules == rules {
		return x
	}
	x := &Index{rules: rules, byID: map[uint64]*IndexedLimit{}, byName: map[string][]*IndexedLimit{}}
	if rules.Snapshot == nil {
		return x
	}
	indexed := map[string]bool{}
	for i := range rules.Snapshot.Document.Policies {
		name := rules.Snapshot.Document.Policies[i].Domain
		if domain := rules.Snapshot.Domain(name); domain != nil && !indexed[name] {
			indexed[name] = true
			x.add(domain)
		}
	}
	for i := range rules.Snapshot.Document.Policies {
		x.addFormerNames(&rules.Snapshot.Document.Policies[i])
	}
	x.addCredits()
	c.last.Store(x)
	return x
}

func (x *Index) add(domain *policy.Domain) {
	for _, compiled := range domain.Limits {
		l := &IndexedLimit{
			CompiledLimit: compiled, Name: compiled.Quota.Policy + "/" + compiled.Quota.Limit, Domain: domain.Name,
			Local: x.rules.Snapshot.Meters[compiled.Meter].Sharing == policy.Local, HasRecord: x.rules.Records(compiled.ID, 0),
		}
		x.byName[l.Name] = append(x.byName[l.Name], l)
		x.byID[l.ID] = l
	}
}

// addFormerNames lets callers go on using the names from before a rename, unless another limit has such a name now.
func (x *Index) addFormerNames(p *policy.Policy) {
	for i := range p.Limits {
		if p.Limits[i].Formerly == nil {
			continue
		}
		former := policy.CountsName(p, &p.Limits[i])
		name := former.Policy + "/" + former.Limit
		if slices.ContainsFunc(x.byName[name], func(l *IndexedLimit) bool { return l.Quota.Namespace == p.Namespace }) {
			continue
		}
		if l := x.byID[policy.LimitID(p, &p.Limits[i])]; l != nil {
			x.byName[name] = append(x.byName[name], l)
		}
	}
}

// addCredits gives the credits of each limit all names of that limit, and their own. So a settlement need not know which of the
// two has paid.
func (x *Index) addCredits() {
	own := map[string][]*IndexedLimit{}
	for _, c := range x.rules.Snapshot.Credits {
		l := *x.byID[c.Of.ID]
		l.CompiledLimit = c.Limit
		x.byID[l.ID] = &l
		if c.IsTrial() { // a hold may be older than the trial
			x.byID[c.Real.Rule.Limit] = &l
		}
		own[l.Name+request.CreditsSuffix] = append(own[l.Name+request.CreditsSuffix], &l)
	}
	for name, limits := range x.byName {
		for _, l := range limits {
			if l.Credits != nil {
				x.byName[name] = append(x.byName[name], x.byID[l.Credits.Limit.ID])
			}
		}
	}
	maps.Copy(x.byName, own)
}

// ByID returns a limit, or nil.
func (x *Index) ByID(id uint64) *IndexedLimit { return x.byID[id] }

// ByName returns the limits with a present or former name, of all namespaces.
func (x *Index) ByName(name string) []*IndexedLimit { return x.byName[name] }

// MayLag reports whether a ticket may come from a policy that this node is about to get.
func (x *Index) MayLag(now limit.Instant, t *record.Ticket) bool {
	return t.ReservedAt() > x.rules.Since && now.Sub(t.ReservedAt()) < policyDelay
}
