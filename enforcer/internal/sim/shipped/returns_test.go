package shipped

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// This file checks what docs/sharing.md says about returned tokens.

// spendAndReturn takes some tokens at a random node, and gives nearly all of them back. It calls done when that is confirmed.
type spendAndReturn func(v *visitor, tokens limit.Amount, done func())

func (v *visitor) anyNode() *node { return v.nodes[v.random.IntN(len(v.nodes))] }

// checkOf returns a call with the visitor's key and another cost.
func (v *visitor) checkOf(n *node, cost limit.Amount) call.Check {
	req := v.request
	req.Cost = cost
	return call.Check{Engine: n.engine, Request: &req, Answer: new(request.Answer)}
}

// call runs an operation, and calls next when its answer has reached the client and that has called again.
func (v *visitor) call(n *node, op call.Operation, next func()) {
	v.open++
	n.run(op, func() {
		v.open--
		v.after(2*v.delay, next)
	})
}

func reserveAndSettle(v *visitor, tokens limit.Amount, done func()) {
	n := v.anyNode()
	began := v.world.Now()
	op := &call.Reserve{
		Check:       v.checkOf(n, tokens),
		Reservation: engine.Reservation{Hold: hold.ID{Hi: v.random.Uint64(), Lo: v.random.Uint64()}, Timeout: limit.Minute},
	}
	v.call(n, op, func() {
		v.count(began, op.Answer)
		v.after(v.between(10*ms, 100*ms), func() {
			settler := v.anyNode()
			v.call(settler, call.NewEnd(settler.engine, op.Holds(), 0, nil, nil, v.random.Uint64()), done)
		})
	})
}

func chargeAndRefund(v *visitor, tokens limit.Amount, done func()) {
	n := v.anyNode()
	began := v.world.Now()
	charge := v.checkOf(n, tokens)
	v.call(n, &charge, func() {
		v.count(began, charge.Answer)
		if charge.Answer.Outcome != request.Admitted {
			done()
			return
		}
		v.after(v.between(10*ms, 100*ms), func() {
			refunder := v.anyNode()
			refund := v.checkOf(refunder, -tokens)
			v.call(refunder, &refund, done)
		})
	})
}

func (v *visitor) repeat(times int, spend spendAndReturn, tokens limit.Amount) {
	if times > 0 {
		spend(v, tokens, func() { v.repeat(times-1, spend, tokens) })
	}
}

func TestAWorkerThatReusesItsReturnedTokensIsNotDenied(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	const allowsRefunds, refusesRefunds = ", refunds: Allow", ", refunds: Deny"
	limits := []setting{
		{rate: rate(10_000, "1m")},
		{rate: rate(10_000, "1m") + sliding},
		{rate: rate(10_000, "Month") + fixed},
		{rate: rate(100, "1m")},
		{rate: rate(100, "1h")},
		{rate: rate(10_000, "1h") + ", ban: 2h"},
		{rate: rate(10_000, "1m"), sharing: "Exact"},
		{rate: rate(10_000, "1h") + ", ban: 2h", sharing: "Exact"},
	}
	for _, s := range limits {
		for refunds, spend := range map[string]spendAndReturn{refusesRefunds: reserveAndSettle, allowsRefunds: chargeAndRefund} {
			for _, workers := range []int{1, 4} {
				if workers > 1 && strings.Contains(s.rate, "ban") && refunds == allowsRefunds {
					continue // the manual's exception: a keeper can get a charge before the refund that has made room for it
				}
				a := newArena(t, 1, setting{sharing: s.sharing, rate: s.rate + refunds, nodes: 3, delay: ms / 5})
				all := a.start(2, func(v *visitor) {
					for range workers {
						v.repeat(20, spend, limit.Amount(a.burst()*8/10/workers))
					}
				})
				a.finish()
				if got := tallyOf(all); got.denied > 0 {
					t.Errorf("%v: %d of %d requests of %d workers were denied", a.setting, got.denied, got.sent, workers)
				}
			}
		}
	}
}

// The returned tokens take longer to their owner than the client takes to the next enforcer.
func TestAnExactLimitWaitsForReturnedTokens(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	for _, fields := range []string{rate(10_000, "1m"), rate(10_000, "1h") + ", ban: 2h"} {
		for _, spend := range []spendAndReturn{reserveAndSettle, chargeAndRefund} {
			a := newArena(t, 1, setting{sharing: "Exact", rate: fields + ", refunds: Allow", nodes: 3})
			a.world.Link = func(string, string) sim.Link { return sim.Link{Min: ms / 10, Max: 3 * ms} }
			all := a.start(2, func(v *visitor) { v.repeat(20, spend, 6000) })
			a.finish()
			if got := tallyOf(all); got.denied > 0 {
				t.Errorf("%v: %d of %d requests were denied", a.setting, got.denied, got.sent)
			}
		}
	}
}

func TestADoubtedDenialStandsIfTheOwnerFallsSilent(t *testing.T) {
	for _, timeout := range []limit.Span{envoyTimeout, limit.Second} {
		for node := range 3 {
			a := newArena(t, 1, setting{sharing: "Exact", rate: rate(10_000, "1m") + ", refunds: Allow, onUnreachable: Admit", nodes: 3, delay: ms / 5, patience: timeout})
			v := a.start(1, func(*visitor) {})[0]
			a.finish()
			first := v.checkOf(a.nodes[0], 6000)
			v.call(a.nodes[0], &first, func() {})
			a.finish()
			second := v.checkOf(a.nodes[node], 6000)
			v.call(a.nodes[node], &second, func() {})
			a.world.Run(ms)
			a.world.Link = func(string, string) sim.Link { return sim.Link{Loss: 1} }
			a.finish()
			if got := second.Answer.Verdict; !got.Denied || got.Unavailable || got.RetryAfter < limit.Second {
				t.Errorf("%v: node %d answers %+v, want the owner's denial", a.setting, node, got)
			}
		}
	}
}

func TestAFloodDoesNotWaitForReturnedTokens(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	const requests, fitting, seconds, nodes = 3000, 10, 3, 3
	const inEachWait = requests / seconds * int(approval.MaxDoubt) / int(limit.Second)
	for fields, mostWaiting := range map[string]int{
		rate(20, "1h") + `, cost: "2", refunds: Allow`: 2 * seconds * (inEachWait + nodes),
		rate(20, "1h") + `, cost: "2", refunds: Deny`:  0,
		rate(10, "1h") + ", refunds: Allow":            0,
	} {
		for _, timeout := range []limit.Span{limit.Second, envoyTimeout} {
			a := newArena(t, 1, setting{rate: fields, nodes: nodes, delay: ms / 5, patience: timeout})
			waited := map[*visitor]int{}
			all := a.start(1, func(v *visitor) {
				for _, offset := range v.spread(requests, seconds*limit.Second) {
					v.after(offset, func() {
						began := a.world.Now()
						v.send(func(*request.Verdict) {
							if a.world.Now().Sub(began) > 2*ms {
								waited[v]++
							}
						})
					})
				}
			})
			a.finish()
			for _, v := range all {
				if got := v.sent - v.denied; got != fitting || waited[v] > mostWaiting {
					t.Errorf("%v: %d requests passed and %d waited, want %d and at most %d", a.setting, got, waited[v], fitting, mostWaiting)
				}
			}
			most := min(approval.MaxDoubt+ms, timeout/2)
			if got := tallyOf(all).longestWait; got > most {
				t.Errorf("%v: a request waited %v, want at most %v", a.setting, got.Duration(), most.Duration())
			}
		}
	}
}
