package lease_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// A client asks one node 40 times a second, from before the end of a window until after it, by all clocks.
func TestLeasedTokensCountInTheOwnersWindow(t *testing.T) {
	const gap, margin = 25 * ms, 4 * sec
	for _, c := range []struct {
		size   limit.Amount
		window limit.Span
	}{
		{20, limit.Minute}, // with rate.from
		{20, 2 * limit.Minute},
		{largeQuota, 2 * limit.Minute}, // only this one has allowances
	} {
		size := c.size
		for _, ownerAhead := range []limit.Span{-2 * sec, -100 * ms, 0, 100 * ms, 2 * sec} {
			t.Run(fmt.Sprint(size, " per ", c.window.Duration(), " ", ownerAhead.Duration()), func(t *testing.T) {
				params, err := decide.FixedWindow(size, c.window)
				if err != nil {
					t.Fatal(err)
				}
				p := newRecordingTrio(t, params)
				p.rule.PerClient = c.window == limit.Minute
				if ownerAhead > 0 {
					p.owner.sim.SetClock(ownerAhead, 0)
				} else {
					p.third.sim.SetClock(-ownerAhead, 0)
				}
				end := params.WindowEnd(p.world.Now())
				p.world.Run(end.Sub(p.world.Now()) - margin)
				ownersEnd := end.Add(-max(0, ownerAhead))
				pause := gap
				if size == largeQuota {
					pause = 20 * gap // a busy client gets no allowance
				}
				if size == largeQuota && ownerAhead > 0 { // an allowance from the first window would count there, whenever it is used
					p.world.Run(ownersEnd.Sub(p.world.Now()))
				}
				p.expectOutcome(p.owner, 1, lease.Admitted)
				for p.world.Now() < end.Add(margin) {
					p.third.request(p.key, 1)
					p.world.Run(pause)
				}
				p.world.Run(2 * sec)

				first, second := p.between(0, ownersEnd, anyAdmission), p.between(ownersEnd, limit.Never, anyAdmission)
				if size < largeQuota && (first != size || second != size) {
					t.Errorf("the owner's windows admit %d and %d tokens, want %d each", first, second, size)
				}
				now := p.owner.sim.Now()
				if counted := params.Used(p.owner.records.Look(now, id(p.key).Key, p.rule), now); counted != second {
					t.Errorf("the owner counts %d tokens in its second window, but has given out %d", counted, second)
				}
			})
		}
	}
}
