package shipped

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// This file checks when a large default limit asks its owner, as docs/sharing.md describes it.

// quotaOfEach gives each client 150 a month, by rate.from.
const quotaOfEach = `rate: {requests: 1000000, per: Month, from: {requests: "150"}}` + fixed

// questions returns how many questions all nodes have asked so far.
func (a *arena) questions() (n uint64) {
	for _, node := range a.nodes {
		s := node.engine.Inspector().Report().Approvals
		n += s.Answered + s.Late + s.NoOwner
	}
	return n
}

// reserveTokens reserves the cost of the request at the next node. It settles an admitted one after a millisecond.
func (v *visitor) reserveTokens(realCost limit.Amount) {
	v.node = (v.node + 1) % len(v.nodes)
	n := v.nodes[v.node]
	began := v.world.Now()
	op := &call.Reserve{
		Check:       call.Check{Engine: n.engine, Request: &v.request, Answer: new(request.Answer)},
		Reservation: engine.Reservation{Hold: hold.ID{Hi: v.random.Uint64(), Lo: v.random.Uint64()}, Timeout: limit.Minute},
	}
	v.open++
	n.run(op, func() {
		v.open--
		v.count(began, op.Answer)
		if holds := op.Holds(); !holds.IsZero() {
			v.after(ms, func() { call.NewEnd(n.engine, holds, realCost, nil, nil, v.random.Uint64()).Send(n.Now()) })
		}
	})
}

// With -v, this test prints the figures of docs/measurements.md.
func TestASuddenBurstAtALargeLimitPassesOnce(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	limits := map[string]int{
		rate(30, "1s"): 30, rate(120, "1m"): 120, rate(200, "1m") + fixed: 200, rate(200, "10s") + sliding: 200, rate(150, "24h"): 150, quotaOfEach: 150,
	}
	ways := map[string]func(*visitor){
		"checks":       func(v *visitor) { v.send(ignore) },
		"reservations": func(v *visitor) { v.reserveTokens(1) },
	}
	for _, nodes := range suite.Size([]int{3}, []int{3, 10}) {
		var parts []float64
		for fields, burst := range limits {
			for way, send := range ways {
				a := newArena(t, 1, setting{rate: fields, nodes: nodes, delay: ms, patience: envoyTimeout})
				all := a.start(1, func(v *visitor) {
					for _, offset := range v.spread(4*burst, ms) {
						v.after(offset, func() { send(v) })
					}
				})
				a.finish()
				a.expectPromptAnswers(t, tallyOf(all))
				for _, v := range all {
					got := v.sent - v.denied
					parts = append(parts, float64(got)/float64(burst))
					if most := burst + max(burst/10, nodes); got < burst || got > most {
						t.Errorf("%v: %d %s of a burst passed, want %d to %d", a.setting, got, way, burst, most)
					}
				}
			}
		}
		t.Logf("%d nodes: a burst gets at most %.2f times its limit", nodes, slices.Max(parts))
	}
}

func TestOnlyASuddenBurstAtADefaultLimitAsks(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	calm := func(v *visitor) { v.paces(.9) }
	for _, c := range []struct {
		name, sharing, fields string
		traffic               func(*visitor)
		asks                  bool
	}{
		{"a burst", "", rate(200, "1s"), (*visitor).triples, true},
		{"a steady client", "", rate(200, "1s"), calm, false},
		{"a steady client of a slower limit", "", rate(30, "1s"), calm, false},
		{"a steady client of a small burst", "", rate(2000, "1s") + ", burst: 100", func(v *visitor) { v.paces(.5) }, false},
		{"Gossip", "Gossip", rate(200, "1s"), (*visitor).triples, false},
		{"a trial", "", rate(200, "1s") + ", mode: Shadow", (*visitor).triples, false},
		{"incurred costs", "", rate(200, "1s") + ", charge: Always", (*visitor).triples, false},
	} {
		a := newArena(t, 1, setting{sharing: c.sharing, rate: c.fields, nodes: 3, delay: ms})
		all := a.start(1, c.traffic)
		a.finish()
		if waited := tallyOf(all).longestWait > 0; waited != c.asks || a.questions() > 0 != c.asks {
			t.Errorf("%s: %d questions, and a wait of %v", c.name, a.questions(), tallyOf(all).longestWait.Duration())
		}
	}
}

func TestALateOwnerRefusesNoBurst(t *testing.T) {
	a := newArena(t, 1, setting{rate: rate(200, "1m"), nodes: 3, delay: 15 * ms, patience: envoyTimeout})
	all := a.start(1, func(v *visitor) { v.batch(1) })
	a.finish()
	if got := tallyOf(all); got.denied > 0 || got.longestWait > envoyTimeout/2 || a.questions() == 0 {
		t.Errorf("after %d questions, batches that fit got %+v", a.questions(), got)
	}
}

// In a tenth of a second, the client reserves several times its limit, but it uses only a hundredth of that.
func TestTheOwnerOfALargeLimitHearsOfQuickSettlements(t *testing.T) {
	for _, fields := range []string{rate(5000, "1m"), rate(5000, "24h")} {
		a := newArena(t, 1, setting{rate: fields, nodes: 3, delay: ms / 5})
		all := a.start(1, func(v *visitor) {
			v.request.Cost = 200
			for i := range limit.Span(200) {
				v.after(i*2*ms, func() { v.reserveTokens(2) })
			}
		})
		a.finish()
		if got := tallyOf(all); got.denied > 0 || a.questions() == 0 {
			t.Errorf("%v: after %d questions, %d of %d reservations were denied", a.setting, a.questions(), got.denied, got.sent)
		}
	}
}

// The owner has only seen the burst. It knows neither when the earlier tokens return, nor the period of the client.
func TestARejectedBurstIsToldWhenToReturn(t *testing.T) {
	a := newArena(t, 1, setting{rate: rate(300, "30s") + sliding, nodes: 3, delay: ms})
	a.start(1, func(v *visitor) {
		for _, offset := range v.spread(150, 100*ms) {
			v.after(offset, func() { v.send(ignore) })
		}
		for _, offset := range v.spread(600, ms) {
			v.after(25*limit.Second+offset, func() {
				v.send(func(verdict *request.Verdict) {
					if want := a.meter.Params.RetryAfter(v.single, a.world.Now(), 1); verdict.Denied && verdict.RetryAfter > want+2*limit.Second {
						t.Fatalf("Retry-After is %v, want about %v", verdict.RetryAfter.Duration(), want.Duration())
					}
				})
			})
		}
	})
	a.finish()
}
