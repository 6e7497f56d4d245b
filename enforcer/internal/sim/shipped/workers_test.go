package shipped

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// This file checks what "False denials" of docs/guarantees.md says about slots.

const fourSlots = "inFlight: {requests: 4, timeout: 1m}"

// reserve asks a random node for a slot. It passes done the function that reports the end of the request.
func (v *visitor) reserve(done func(end func())) {
	n := v.nodes[v.random.IntN(len(v.nodes))]
	began := v.world.Now()
	op := &call.Reserve{
		Check:       call.Check{Engine: n.engine, Request: &v.request, Answer: new(request.Answer)},
		Reservation: engine.Reservation{Hold: hold.ID{Hi: v.random.Uint64(), Lo: v.random.Uint64()}, Timeout: limit.Minute, SlotsOnly: true},
	}
	v.open++
	n.run(op, func() {
		v.open--
		v.count(began, op.Answer)
		done(func() {
			if holds := op.Holds(); !holds.IsZero() {
				call.NewEnd(n.engine, holds, -1, nil, nil, v.random.Uint64()).Send(n.Now())
			}
		})
	})
}

// work sends some requests, each as soon as the last one has its answer. The proxy reports their ends up to lag later.
func (v *visitor) work(requests int, lag limit.Span) {
	if requests == 0 {
		return
	}
	v.reserve(func(end func()) {
		v.after(v.between(20*ms, 60*ms), func() {
			v.after(v.between(0, lag), end)
			v.after(v.between(ms/5, ms), func() { v.work(requests-1, lag) })
		})
	})
}

func workers(n int, lag limit.Span) func(*visitor) {
	return func(v *visitor) {
		for range n {
			v.work(50, lag)
		}
	}
}

func TestAWorkerThatReusesItsSlotIsNotDenied(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	for _, nodes := range []int{1, 3} {
		for _, c := range []struct{ timeout, lag, longestWait limit.Span }{
			{0, 5 * ms, hold.ReturnTime},
			{100 * ms, 5 * ms, hold.ReturnTime},
			{envoyTimeout, 2 * ms, envoyTimeout / 2},
		} {
			a := newArena(t, 1, setting{rate: fourSlots, nodes: nodes, delay: ms / 5, patience: c.timeout})
			honest := a.start(1, workers(4, c.lag))
			greedy := a.start(1, workers(12, c.lag))
			a.finish()
			if got := tallyOf(honest); got.denied > 0 {
				t.Errorf("%v: %d of %d requests of four workers were denied", a.setting, got.denied, got.sent)
			}
			const roundTrips = ms // the last question may leave just in time
			if got := tallyOf(greedy); got.denied == 0 || got.unchecked > 0 || got.longestWait > c.longestWait+roundTrips {
				t.Errorf("%v: twelve workers got %+v, want denials within %v", a.setting, got, c.longestWait.Duration())
			}
		}
	}
}

func TestAFloodAtFullSlotsIsDeniedAtOnce(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	const requests, seconds = 3000, 3
	for fields, mostWaiting := range map[string]int{fourSlots: 4 * 3 * seconds, fourSlots + ", mode: Shadow": 0} {
		a := newArena(t, 1, setting{rate: fields, nodes: 3, delay: ms / 5})
		waited := map[*visitor]int{}
		a.start(1, func(v *visitor) {
			for _, offset := range v.spread(requests, seconds*limit.Second) {
				v.after(offset, func() {
					began := a.world.Now()
					v.reserve(func(func()) {
						if a.world.Now().Sub(began) > 2*ms {
							waited[v]++
						}
					})
				})
			}
		})
		a.finish()
		for _, n := range waited {
			if n > mostWaiting {
				t.Errorf("%v: %d of %d requests waited, want at most %d", a.setting, n, requests, mostWaiting)
			}
		}
		for _, n := range a.nodes {
			if n.engine.OwnersAreBusy(n.Now()) {
				t.Errorf("%v: a node takes the waits for slow answers", a.setting)
			}
		}
	}
}
