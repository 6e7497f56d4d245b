package record

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

func TestARevertOfAShortPeriodRestoresTheUsage(t *testing.T) {
	quota := monthly(1000)
	for _, mistake := range []*Rule{fixed(1000, hour), fixed(1000, day), bucket(1000, hour)} {
		for _, costAfterwards := range []limit.Amount{0, 1} {
			n := lone(0)
			now := start.Add(12 * hour)
			// run charges a cost each hour, and lets the sweep compact the record.
			run := func(hours int, rule *Rule, cost limit.Amount) {
				for range hours {
					if cost > 0 && !n.take(now, rule, cost) {
						t.Fatalf("a request is denied after %v", now.Sub(start).Duration())
					}
					for range 6 {
						now = now.Add(10 * minute)
						n.Tick(now, nil)
					}
				}
			}
			run(72, quota, 10)
			run(20, mistake, 1)
			if used := n.entriesOf(key).used(now, mistake); used > 20 {
				t.Errorf("the short period counts %d tokens", used)
			}
			run(200, quota, costAfterwards)
			expectUsed(t, n, now, quota, 720+200*costAfterwards)
			expectUsed(t, n, start.Add(32*day), quota, 0)
		}
	}
}

func TestUsageReturnsOnlyWithItsRate(t *testing.T) {
	longPlan := bucket(1000, 30*day).WithVariant(1)
	shortPlan := bucket(1000, day).WithVariant(2)
	hourly := bucket(1000, hour).WithVariant(2)
	for name, c := range map[string]struct {
		rules      []*Rule
		keepsUsage bool
	}{
		"a mistake and a block, both reverted": {[]*Rule{hourly, hourly, longPlan, longPlan}, true},
		"an hourly plan, and then a third one": {[]*Rule{hourly, hourly, bucket(2000, 30*day).WithVariant(3)}, false},
		"a reverted mistake in the later plan": {[]*Rule{shortPlan, hourly, hourly, shortPlan}, true},
	} {
		n := lone(0)
		now := start
		n.take(now, longPlan, 900)
		for _, rule := range c.rules {
			now = now.Add(2 * hour)
			n.take(now, rule, 1)
		}
		if used := n.entriesOf(key).used(now, c.rules[len(c.rules)-1]); (used > 100) != c.keepsUsage {
			t.Errorf("%s: %d tokens are used", name, used)
		}
	}
}
