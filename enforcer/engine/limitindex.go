package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// policyDelay is how long a node may lack a policy that another node has. Larger: the settlements of a deleted limit
// are refused for longer. Smaller: a slow node leaves an estimate charged, and not the real cost.
const policyDelay = 5 * limit.Second

// LimitIndex finds the limits of one snapshot for settlements. It is immutable.
type LimitIndex struct {
	rules  *ruleset
	byID   map[uint64]*IndexedLimit
	byName map[string][]*IndexedLimit // policies of two namespaces may have the same name
}

// IndexedLimit is a limit in a LimitIndex.
type IndexedLimit struct {
	*policy.CompiledLimit
	Name, Domain     string // the name is POLICY/LIMIT
	Local, HasRecord bool
}

// LimitIndex returns the index of the policies in force. It is built when a settlement first needs it.
func (e *Engine) LimitIndex() *LimitIndex {
	rules := e.rules.Load()
	if x := e.costs.index.Load(); x != nil && x.rules == rules {
		return x
	}
	x := &LimitIndex{rules: rules, byID: map[uint64]*IndexedLimit{}, byName: map[string][]*IndexedLimit{}}
	if rules.snapshot == nil {
		return x
	}
	indexed := map[string]bool{}
	for i := range rules.snapshot.Document.Policies {
		name := rules.snapshot.Document.Policies[i].Domain
		if domain := rules.snapshot.Domain(name); domain != nil && !indexed[name] {
			indexed[name] = true
			x.add(domain)
		}
	}
	e.costs.index.Store(x)
	return x
}

func (x *LimitIndex) add(domain *policy.Domain) {
	for _, compiled := range domain.Limits {
		l := &IndexedLimit{
			CompiledLimit: compiled, Name: compiled.Quota.Policy + "/" + compiled.Quota.Limit, Domain: domain.Name,
			Local: x.rules.snapshot.Meters[compiled.Meter].Sharing == policy.Local, HasRecord: x.rules.records(compiled.ID, 0),
		}
		x.byID[l.ID], x.byName[l.Name] = l, append(x.byName[l.Name], l)
	}
}

// ByID returns a limit, or nil.
func (x *LimitIndex) ByID(id uint64) *IndexedLimit { return x.byID[id] }

// ByName returns the limits with a name, of all namespaces.
func (x *LimitIndex) ByName(name string) []*IndexedLimit { return x.byName[name] }

// MayLag reports whether a ticket may come from a policy that this node is about to get.
func (x *LimitIndex) MayLag(now limit.Instant, t *record.Ticket) bool {
	return t.ReservedAt() > x.rules.since && now.Sub(t.ReservedAt()) < policyDelay
}
