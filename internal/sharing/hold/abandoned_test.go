package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func TestAnAbandonedSlotStaysTakenForItsTime(t *testing.T) {
	const keep = 10 * sec
	for name, event := range map[string]func(*trio, hold.ID){
		"nothing happens":   func(*trio, hold.ID) {},
		"its owner crashes": func(p *trio, _ hold.ID) { p.owner.crash() },
		"it is handed over": func(p *trio, _ hold.ID) { announce(changes{leaving: []*member{p.owner, p.backup}}, p.nodes...) },
		"it is settled again": func(p *trio, id hold.ID) {
			p.third.begin(hold.Ask{Hold: id}).expectSoon("the second settlement", hold.Done)
		},
		"a renewal is late": func(p *trio, id hold.ID) {
			p.third.begin(hold.Ask{Op: hold.Renew, Hold: id, Timeout: limit.Hour}).expectSoon("the renewal", hold.Settled)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newTrio(t)
			announce(changes{}, p.nodes...)
			for _, m := range p.nodes {
				m.node.SetKeepAbandoned(map[uint64]limit.Span{1: keep})
			}
			a := take(p.key, 1, 1)
			a.Parts = []hold.Part{{Counter: estimate.ID{Key: p.key, Limit: 1}}}
			due := p.world.Now().Add(keep)
			p.third.mustTake(a)
			p.world.Run(2 * sec)
			p.third.begin(hold.Ask{Hold: a.Hold, Remark: hold.Abandoned}).expectSoon("the settlement", hold.Done)
			event(p, a.Hold)

			p.world.Run(due.Sub(p.world.Now()) - moment)
			p.third.begin(take(p.key, 2, 1)).expectSoon("just before its time", hold.Full)
			p.world.Run(3 * moment)
			p.third.begin(take(p.key, 3, 1)).expectSoon("after its time", hold.Done)
		})
	}
}
