package changes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// ofPools compares the pools themselves. A change of their defaults shows in the limits.
func ofPools(old, next map[string]*v1alpha1.EnforcerPool) (found []Change) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		r := report{object: "EnforcerPool " + name}
		r.checkPool(old[name], next[name])
		found = append(found, r.changes...)
	}
	return found
}

func (r *report) checkPool(old, next *v1alpha1.EnforcerPool) {
	if next == nil {
		r.add(removed, "the new files do not have this pool", "Restore it. Deleting a pool stops its enforcers, and loses the counts that are not stored.")
		return
	}
	if old.Namespace != "" && next.Namespace != "" && old.Namespace != next.Namespace {
		r.add(reset, "it moves to the namespace "+next.Namespace, "That creates a new pool. Keep metadata.namespace: "+old.Namespace)
	}
	for _, g := range old.Spec.Gateways {
		isSame := func(other v1alpha1.PoolGateway) bool { return other.Namespace == g.Namespace && other.Name == g.Name }
		if !slices.ContainsFunc(next.Spec.Gateways, isSame) {
			r.add(removed, fmt.Sprintf("it no longer limits the Gateway %s/%s", g.Namespace, g.Name), "If that Gateway still gets requests, keep it in spec.gateways.")
		}
	}
	r.checkStorage(old.Spec.Storage, next.Spec.Storage)
}

// checkStorage allows a switch between volumes and PostgreSQL, which keeps the counts.
func (r *report) checkStorage(old, next *v1alpha1.Storage) {
	if next == nil {
		if old != nil {
			r.add(unstored, "spec.storage is removed, so the pool saves its usage in Secrets, which have less room and lose more in a crash", "Keep spec.storage.")
		}
		return
	}
	old = cmp.Or(old, &v1alpha1.Storage{})
	if next.KeepCounts == v1alpha1.KeepCountsEarlier && old.KeepCounts != next.KeepCounts {
		r.add(reset, "keepCounts lets the counts of an earlier pool replace its own", "To keep its own counts, write spec.storage.keepCounts: Current")
	}
	if next.Postgres == nil {
		return
	}
	before := cmp.Or(old.Postgres, &v1alpha1.PostgresStorage{})
	switch {
	case old.Postgres == nil, before.PoolName == next.Postgres.PoolName:
	case before.PoolName == "": // only the cluster knows the default name
		r.add(unstored, "poolName replaces its default name in the database, and the stored counts stay under that name",
			"If the pool's status.postgresPoolName is "+next.Postgres.PoolName+", merge this as it is. Otherwise set poolName to the value in the status.")
	default:
		r.add(unstored, "its name in the database changes, and the stored counts stay under the old name", "Keep spec.storage.postgres.poolName: "+before.PoolName)
	}
	if next.Postgres.ResetToJoin && !before.ResetToJoin {
		r.add(reset, "resetToJoin lets it reset all quotas", "Remove spec.storage.postgres.resetToJoin, or set it at the start of a period.")
	}
}
