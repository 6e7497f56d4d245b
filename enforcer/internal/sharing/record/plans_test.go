package record

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// The cell of the small plan is the latest one, so its tokens count last, although they were used first.
func TestABucketKeepsItsUsageWhenASmallerPlanReturns(t *testing.T) {
	small, large := exact(bucket(100, 365*day)), exact(bucket(120, 365*day))
	n := lone(1)
	n.take(start, small, 100)
	n.take(start.Add(sec), large, 20)
	n.take(start.Add(2*sec), small, 1)
	expectUsed(t, n, start.Add(3*sec), small, 100)
	expectUsed(t, n, start.Add(3*sec), large, 120)
}

func TestABucketRefillsByItsSmallerPlan(t *testing.T) {
	small, large := exact(bucket(600, 10*hour)), exact(bucket(6000, 10*hour)) // the small one refills a token each minute
	n := lone(1)
	n.take(start, large, 1000)
	admitted := 0
	for passed := limit.Span(0); passed <= 10*minute; passed += 10 * sec {
		now := start.Add(passed)
		if n.take(now, small, 1) {
			admitted++
		}
		n.with(key, func(_ *shard, r *record) { r.cached.rule = nil }) // as after rows of another node
	}
	if admitted != 10 {
		t.Errorf("%d requests were admitted in 10 minutes, want 10", admitted)
	}
}
