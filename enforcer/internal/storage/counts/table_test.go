package counts

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

func TestAFullTableStoresTheCountsOfOtherNamespaces(t *testing.T) {
	const size, flood, other = 3000, 1, 2
	p, _ := decide.CalendarWindow(10, decide.Month)
	plan := &memquota.Plan{}
	counts := newTable(size)
	next := 0
	counts.useRoom(plan.NewTable())
	add := func(id uint64, n int) {
		for range n {
			next++
			counts.apply(start, &record.LevelChange{Key: key(next), Level: record.Level{Rule: record.NewRule(id, 0, p, false), At: start, Unshared: 1}})
		}
	}
	plan.SetLimits(map[uint64]memquota.Claim{flood: {Namespace: "a"}, other: {Namespace: "b"}})
	add(flood, 2*size)
	add(other, 500)
	if counts.perLimit[flood] != size || counts.perLimit[other] != 500 || plan.Shortages()[flood].Lost != size {
		t.Errorf("the limits have %v counts, and the shortages are %v", counts.perLimit, plan.Shortages())
	}
	plan.SetLimits(map[uint64]memquota.Claim{other: {Namespace: "b"}})
	add(other, 2000)
	if counts.perLimit[other] != 2500 || counts.len != size+500 {
		t.Errorf("after the flood's limit is deleted, the limits have %v counts", counts.perLimit)
	}
}
