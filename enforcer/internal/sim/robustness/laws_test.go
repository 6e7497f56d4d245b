package robustness

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/sluice-dev/sluice/internal/policy"
)

// historyOf returns the history of a pool of three without faults. It has one client, which makes the calls.
func historyOf(l Limit, calls ...[]*Call) *History {
	c := &client{name: "client", limits: []int{0}, calls: slices.Concat(calls...)}
	for _, call := range c.calls {
		call.Client = c.name
		call.Limits = c.limits
		call.client = c
	}
	return &History{
		Script: Script{Enforcers: 3, Limits: []Limit{l}}, Epoch: time.Unix(1_700_000_000, 0), Load: Interval{0, 10 * time.Second},
		Nodes: 3, IdleFrames: 6, clients: []*client{c},
	}
}

// repeat returns n copies of a call with a cost of 1, all at the same time.
func repeat(n int, c Call) (all []*Call) {
	c.Cost = 1
	c.Interval = Interval{time.Second, time.Second + time.Millisecond}
	for range n {
		all = append(all, new(c))
	}
	return all
}

func checks(n int) []*Call      { return repeat(n, Call{Outcome: Admitted}) }
func auditChecks(n int) []*Call { return repeat(n, Call{Outcome: Admitted, audit: true}) }
func reserves(n int) []*Call    { return repeat(n, Call{Op: Reserve, Outcome: Admitted}) }
func auditReserves(n int) []*Call {
	return repeat(n, Call{Op: Reserve, Outcome: Admitted, audit: true})
}

// late moves calls to the end of the load.
func late(calls []*Call) []*Call {
	for _, c := range calls {
		c.Interval = Interval{10 * time.Second, 10 * time.Second}
	}
	return calls
}

// settled returns a reservation and its settlement, before the calls of repeat.
func settled(o Outcome) []*Call {
	reserve := &Call{Op: Reserve, Outcome: Admitted}
	return []*Call{reserve, {Op: Settle, Outcome: o, Interval: Interval{time.Millisecond, time.Millisecond}, releases: reserve}}
}

func with(h *History, change func(*History)) *History {
	change(h)
	return h
}

// halved is historyOf for a limit that is halved after two seconds.
func halved(l Limit, calls ...[]*Call) *History {
	return with(historyOf(l, calls...), func(h *History) { h.changes = []change{{2 * time.Second, firstVersion.after(Halve)}} })
}

// Each broken history differs from a lawful one by a single token, slot or answer.
func TestEachLawFindsItsViolation(t *testing.T) {
	rate := Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket}
	long := Limit{Kind: Quota, Sharing: "Exact"}
	inFlight := Limit{Kind: Slots}

	honest := func(o Outcome, events ...Event) *History {
		return with(historyOf(rate, repeat(1, Call{Outcome: o})), func(h *History) {
			h.clients[0].honest = true
			h.Events = events
		})
	}
	during := func(kind FaultKind) Event {
		return Event{Fault: Fault{Kind: kind}, Interval: Interval{0, 2 * time.Second}, Nodes: []int{1}, Before: 3, Fewest: 2}
	}
	refusedAt := func(at time.Duration) *History {
		return with(honest(Unavailable, during(Kill)), func(h *History) { h.clients[0].calls[0].Interval = Interval{at, at} })
	}
	paced := func(before int) *History {
		return with(historyOf(rate, checks(before), repeat(1, Call{Outcome: Denied})), func(h *History) {
			h.clients[0].honest = true
			h.clients[0].paced = true
			h.Load.To = 2 * calmTime
		})
	}
	burst := func(before int, events ...Event) *History {
		return with(paced(before), func(h *History) {
			h.clients[0].paced = false
			h.clients[0].bursts = bursting{calls: perSecond, group: groupSize}
			h.Events = events
		})
	}
	greedy := func(admitted int) *History {
		return historyOf(rate, checks(admitted), repeat(perSecond-admitted, Call{Outcome: Denied}))
	}
	crowd := func(counted int) *History {
		return with(historyOf(long, auditChecks(quota)), func(h *History) { h.crowd = []crowdMember{{used: 50, counted: counted, call: checks(1)[0]}} })
	}
	// A client uses some tokens with a number of 50, and the rest of 80 after an upgrade.
	upgraded := func(before int) *History {
		return with(historyOf(long, checks(before), late(checks(80-before))), func(h *History) {
			for _, c := range h.clients[0].calls {
				c.number = 80
				if c.From < h.Load.To {
					c.number = 50
				}
			}
		})
	}
	owes := func(tokens time.Duration) *History {
		denial := Call{Outcome: Denied, RetryAfter: (tokens + 1) * quotaPeriod / (quota / 2), audit: true}
		return halved(Limit{Kind: Quota, Algorithm: policy.TokenBucket}, checks(quota), late(repeat(1, denial)))
	}
	banned := func(admittedAfter time.Duration) *History {
		return historyOf(Limit{Kind: Banning}, at(6*time.Second-ms, denials(1)), at(6*time.Second+admittedAfter, checks(1)))
	}
	idle := func(frames float64) *History {
		return with(historyOf(rate), func(h *History) { h.IdleFrames = frames })
	}
	// A request times out, while others have some of the slots.
	waited := func(inUse int, declared, took time.Duration) *History {
		call := &Call{Op: Reserve, Outcome: Denied, Wait: declared, Interval: Interval{2 * time.Second, 2*time.Second + took}}
		return historyOf(Limit{Kind: Slots, Wait: true}, reserves(inUse), []*Call{call}, late(auditReserves(slots-inUse)))
	}
	// A node crashes with many waiting requests, while all slots but one are in use.
	crashed := func(free int) *History {
		crash := Event{Fault: Fault{Kind: Kill}, Interval: Interval{2 * time.Second, 3 * time.Second}, Nodes: []int{1}, Before: 3, Fewest: 2}
		calls := reserves(slots - 1)
		for _, reserve := range calls {
			calls = append(calls, &Call{Op: Settle, Outcome: Admitted, Interval: Interval{4 * time.Second, 4 * time.Second}, releases: reserve})
		}
		for range 2 * slots {
			calls = append(calls, &Call{Node: 1, Op: Reserve, Wait: upTo, Interval: Interval{time.Second, crash.From}})
		}
		return with(historyOf(Limit{Kind: Slots, Wait: true}, calls, late(auditReserves(free))), func(h *History) { h.Events = []Event{crash} })
	}

	for _, c := range []struct {
		name           string
		law            Law
		lawful, broken *History
	}{
		{"a rate", Bound, historyOf(rate, checks(perSecond)), historyOf(rate, checks(perSecond+1))},
		{"a quota", Bound, historyOf(long, checks(quota)), historyOf(long, checks(quota+1))},
		{"a number before its upgrade", Bound, upgraded(50), upgraded(51)},
		{"a halved rate", Bound, halved(rate, late(checks(perSecond/2))), halved(rate, late(checks(perSecond/2+1)))},
		{"a halved quota", Bound, halved(long, checks(quota)), halved(long, checks(quota/2), late(checks(1)))},
		{"halved slots", Bound, halved(inFlight, reserves(slots)), halved(inFlight, reserves(slots/2), late(reserves(1)))},
		{"a debt after halving", Doubled, owes(0), owes(1)},
		{"a ban that spreads", Lost, banned(unsent), banned(unsent + 1)},
		{"a ban from a split", Lost, withEvent(Split, time.Second, banned(aftermath)), withEvent(Split, time.Second, banned(aftermath+1))},
		{"slots", Bound, historyOf(inFlight, reserves(slots)), historyOf(inFlight, reserves(slots+1))},
		{"a quota", Lost, historyOf(long, checks(50), auditChecks(quota-50)), historyOf(long, checks(50), auditChecks(quota-49))},
		{"a hold", Lost, historyOf(inFlight, settled(Admitted), auditReserves(slots)), historyOf(inFlight, settled(Unknown), auditReserves(slots))},
		{"the crowd", Lost, crowd(50), crowd(49)},
		{"a quota", Doubled, historyOf(long, checks(50), auditChecks(quota-50)), historyOf(long, checks(50), auditChecks(quota-51))},
		{"slots", Doubled, historyOf(inFlight, reserves(2), auditReserves(slots-2)), historyOf(inFlight, reserves(2), auditReserves(slots-3))},
		{"the crowd", Doubled, crowd(50), crowd(51)},
		{"without a fault", Denial, honest(Admitted), honest(Denied)},
		{"unavailable without a fault", Answered, honest(Admitted), honest(Unavailable)},
		{"no answer without a fault", Answered, honest(Admitted), honest(NoAnswer)},
		{"a greedy client", Answered, greedy(perSecond), historyOf(rate, checks(perSecond), repeat(1, Call{Outcome: Unavailable}))},
		{"exceeded during a crash", Denial, honest(Unavailable, during(Kill)), honest(Denied, during(Kill))},
		{"unavailable during a rollout", Answered, honest(Admitted, during(Rollout)), honest(Unavailable, during(Rollout))},
		{"unavailable after the takeover", Answered, refusedAt(takeover), refusedAt(takeover + 1)},
		{"a burst that fits", Denial, burst(perSecond - 4), burst(perSecond - 5)},
		{"a burst during a fault", Denial, burst(0, during(Kill)), burst(0)},
		{"a paced client", Denial, paced(perSecond - 1), paced(perSecond - 2)},
		{"a greedy client", Yield, greedy(18), greedy(16)},
		{"a free slot", Yield, waited(slots, upTo, upTo), waited(slots-1, upTo, upTo)},
		{"the limit's wait", InTime, waited(slots, time.Minute, upTo+answerTime), waited(slots, time.Minute, upTo+answerTime+1)},
		{"the caller's wait", InTime, waited(slots, time.Second, time.Second), waited(slots, time.Second, 2*time.Second)},
		{"waiting requests in a crash", Doubled, crashed(slots - 1), crashed(slots - 2)},
		{"twice the heartbeats", Quiet, idle(6), idle(12)},
		{"a node does not start", Completes, historyOf(rate), with(historyOf(rate), func(h *History) { h.problems = []string{"waited"} })},
	} {
		t.Run(string(c.law)+"/"+c.name, func(t *testing.T) {
			if got := c.lawful.Violations(); len(got) > 0 {
				t.Errorf("the lawful history has the violations %v", got)
			}
			if got := c.broken.Violations(); len(got) != 1 || got[0].Law != c.law {
				t.Errorf("the broken history has the violations %v, want one of the law %q", got, c.law)
			}
		})
	}
}

func TestShrinkRemovesUnneededParts(t *testing.T) {
	large := func() Script {
		return Script{
			Seed: 7, Enforcers: 7, Guests: 2, Storage: true, Crowd: 4000, CrowdSlots: 2000, Slowdown: 10,
			Limits: []Limit{{Kind: Rate}, {Kind: Slots}, {Kind: Quota}}, Faults: []Fault{{Kind: Kill}, {Kind: Split}, {Kind: Rollout}},
		}
	}
	runs := 0
	fails := func(s Script) bool {
		runs++
		return s.Storage && slices.Contains(s.Limits, Limit{Kind: Slots}) && slices.Contains(s.Faults, Fault{Kind: Split})
	}
	original := large()
	want := Script{Seed: 7, Enforcers: 3, Storage: true, Limits: []Limit{{Kind: Slots}}, Faults: []Fault{{Kind: Split}}}
	if diff := cmp.Diff(want, Shrink(original, 100, fails), cmpopts.EquateComparable(Limit{})); diff != "" {
		t.Errorf("shrunk script (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(large(), original, cmpopts.EquateComparable(Limit{})); diff != "" {
		t.Errorf("Shrink changed its argument (-before +after):\n%s", diff)
	}
	runs = 0
	if got := Shrink(original, 3, fails); runs != 3 || !fails(got) {
		t.Errorf("with at most 3 runs: %d runs, and the script %v", runs, got)
	}
}

func TestASeedDeterminesItsScript(t *testing.T) {
	const seeds = 100
	distinct := map[string]bool{}
	for seed := range uint64(seeds) {
		s := Generate(seed)
		if diff := cmp.Diff(s, Generate(seed), cmpopts.EquateComparable(Limit{})); diff != "" {
			t.Fatalf("seed %d gives two scripts:\n%s", seed, diff)
		}
		s.Seed = 0
		distinct[s.String()] = true
	}
	if len(distinct) < seeds*9/10 {
		t.Errorf("%d seeds give only %d scripts", seeds, len(distinct))
	}
}
