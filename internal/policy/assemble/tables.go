package assemble

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Tables describes what a pool offers to policies with spec.table or notifyAt.
type Tables struct {
	// Database says whether the pool has one. Unlike Input.Database, it is also true if the pool counts apart.
	Database bool

	// Guests says whether the pool has any. They run all its policies, and cannot reach its database.
	Guests bool

	// Budgets is spec.tables of the pool. It is ignored with AnyNamespace, for enforcers that get theirs from their owner.
	Budgets      []v1alpha1.TableBudget
	AnyNamespace bool
}

// refusesTable returns why the pool cannot give a policy its table, or "".
func (in *Input) refusesTable(p *policy.Policy) string {
	t := in.Tables
	switch {
	case t == nil || p.Table == nil:
		return ""
	case !t.Database:
		return fmt.Sprintf("spec.table: EnforcerPool %s has no database for the rows: set spec.storage.postgres and spec.tables of the pool", in.Pool)
	case t.Guests:
		return fmt.Sprintf("spec.table: EnforcerPool %s has guests, which cannot read tables: use a pool without guests, or read jwt or a header instead of row", in.Pool)
	case t.AnyNamespace || slices.ContainsFunc(t.Budgets, func(b v1alpha1.TableBudget) bool { return b.Namespace == p.Namespace }):
		return ""
	}
	return fmt.Sprintf("spec.table: EnforcerPool %s has no memory for the tables of this namespace: add {namespace: %s} to spec.tables of the pool", in.Pool, p.Namespace)
}

// refusesCredits returns why the pool cannot keep the credits of a policy, or "".
func (in *Input) refusesCredits(p *policy.Policy) string {
	at := slices.IndexFunc(p.Limits, func(l policy.Limit) bool { return l.Credits != nil })
	if at < 0 || !in.LacksStorage {
		return ""
	}
	return fmt.Sprintf("spec.limits[%d].credits: the enforcer stores no counts, so a restart would refill all credits: give it --storage or --postgres-url", at)
}

// unnotified returns the Outcome.Unnotified of a policy in force.
func (in *Input) unnotified(p *policy.Policy) string {
	if in.Tables == nil || in.Tables.Database {
		return ""
	}
	limits := NotifyingLimits(p)
	if len(limits) == 0 {
		return ""
	}
	return fmt.Sprintf("EnforcerPool %s has no database, so notifyAt has no effect (%s): set spec.storage.postgres of the pool, or remove notifyAt",
		in.Pool, strings.Join(limits, ", "))
}

// NotifyingLimits returns the names of the limits with notifyAt.
func NotifyingLimits(p *policy.Policy) (names []string) {
	for i := range p.Limits {
		if len(p.Limits[i].NotifyAt) > 0 {
			names = append(names, p.Limits[i].Name)
		}
	}
	return names
}
