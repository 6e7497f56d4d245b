package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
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

func TestAShorterPeriodNeverErasesUsage(t *testing.T) {
	const own, first, second, third = 0, 1, 2, 3 // variants
	month := monthly(1000)
	daily := fixed(1000, day)
	hourly := fixed(1000, hour)
	type step struct {
		rule    *Rule
		variant uint16
		cost    limit.Amount
		stays   limit.Span
	}
	for name, c := range map[string]struct {
		steps []step
		want  limit.Amount // after the last step
	}{
		"an override comes and goes":  {[]step{{month, own, 900, hour}, {daily, first, 0, 2 * day}, {month, own, 1, 0}}, 901},
		"the own rate is the shorter": {[]step{{month, first, 900, hour}, {daily, own, 0, 2 * day}, {month, first, 1, 0}}, 901},
		"both plans are overrides":    {[]step{{month, first, 900, hour}, {daily, second, 0, 2 * day}, {month, first, 1, 0}}, 901},
		"a larger plan follows":       {[]step{{month, first, 900, hour}, {hourly, second, 0, day}, {monthly(2000), third, 1, 0}}, 901},
		"a top-up and another day":    {[]step{{month, own, 900, hour}, {daily, first, 0, 2 * day}, {month.With(1500, 20), own, 1, 0}}, 901},
		"a sliding window":            {[]step{{sliding(1000, 30*day), first, 900, hour}, {sliding(100, day), own, 0, 3 * day}, {sliding(1000, 30*day), first, 1, 0}}, 901},
		"the month ends meanwhile":    {[]step{{month, own, 900, hour}, {daily, first, 1, 31 * day}, {month, own, 1, 0}}, 1},
		"a week is still short":       {[]step{{month, own, 900, hour}, {hourly, first, 1, 8 * day}, {fixed(1000, 7*day), second, 1, 0}}, 1},
		"a reverted mistake in the daily plan": {
			[]step{{month, own, 900, hour}, {daily, first, 0, day}, {daily, first, 70, hour}, {hourly, first, 0, 2 * hour}, {daily, first, 1, 0}}, 71,
		},
		"two steps down, and one up": {
			[]step{{month, own, 900, hour}, {daily, first, 0, day}, {daily, first, 70, hour}, {hourly, second, 0, 2 * day}, {month, own, 1, 0}}, 901,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := lone(0)
			now := start.Add(hour)
			var rule *Rule
			for _, s := range c.steps {
				rule = s.rule.WithVariant(s.variant)
				n.take(now, rule, s.cost)
				for end := now.Add(s.stays); now < end; now = now.Add(hour) {
					n.Tick(now, nil)
				}
			}
			expectUsed(t, n, now, rule, c.want)
		})
	}
}

// raiseFromMistake does what a node does when a limit gets its records back: it writes the count of the mistaken period as a
// checkpoint.
func (n *Node) raiseFromMistake(now limit.Instant) {
	mistake := bucket(1000, minute)
	n.Raise(now, key, mistake, mistake.Params.Debit(decide.State{}, now, 500))
}

func TestAKeeperKeepsUsageFromBeforeTheCheckpointOfAShortPeriod(t *testing.T) {
	quota := monthly(1000)
	n := lone(0)
	n.take(start, quota, 900)
	now := start.Add(hour)
	n.raiseFromMistake(now)
	for end := now.Add(3 * day); now < end; now = now.Add(hour) {
		n.Tick(now, nil)
	}
	expectUsed(t, n, now, quota, 900)
}

func TestACopyKeepsUsageFromBeforeTheCheckpointsOfAShortPeriod(t *testing.T) {
	c := newTrio(t, monthly(1000))
	c.charge(c.third, 900)
	for range 3 {
		c.Run(2 * sec)
		c.third.raiseFromMistake(c.Now())
	}
	c.Run(2 * minute)
	c.expectCount("after the sweep", c.third, 900)
}
