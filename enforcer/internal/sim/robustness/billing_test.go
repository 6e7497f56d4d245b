package robustness

import (
	"slices"
	"testing"
	"time"
)

// call returns a call that ends at some second.
func call(second float64, op Op, cost int, o Outcome) *Call {
	at := time.Duration(second * float64(time.Second))
	return &Call{Op: op, Cost: cost, Outcome: o, Interval: Interval{at - time.Millisecond, at}}
}

// hold returns a reservation, and a settlement with each outcome.
func hold(second float64, cost int, outcomes ...Outcome) []*Call {
	all := []*Call{call(second, Reserve, estimated, Admitted)}
	for _, o := range outcomes {
		settle := call(second, Settle, cost, o)
		settle.releases = all[0]
		all = append(all, settle)
	}
	return all
}

// restart returns a restart of all enforcers from the second 10 to 12. Its outage begins at the second 7.
func restart(outage FaultKind) Event {
	return Event{
		Fault: Fault{Kind: Restart, Outage: outage}, Interval: Interval{10 * time.Second, 12 * time.Second}, Nodes: []int{0, 1, 2}, Before: 3,
		outage: Outage{Kind: outage, Interval: Interval{7 * time.Second, 11 * time.Second}},
	}
}

// rollout returns a rollout with the times of restart.
func rollout(outage FaultKind) Event {
	e := restart(outage)
	e.Kind = Rollout
	e.Nodes = nil
	e.Fewest = 2
	return e
}

// aroundRestart has calls whose costs are different powers of two, so each sum shows which of them count.
func aroundRestart() []*Call {
	return []*Call{call(5.9, Check, 1, Admitted), call(8.9, Check, 2, Admitted), call(9.1, Check, 4, Admitted), call(11.9, Check, 8, Admitted), call(12.2, Check, 16, Admitted)}
}

// withView returns a history with a database, whose view has some tokens for the client.
func withView(l Limit, calls []*Call, tokens int64, events ...Event) *History {
	return with(historyOf(l, calls), func(h *History) {
		h.Script.Database = true
		h.Events = events
		h.Usage = map[Payer]int64{{"l0", "client"}: tokens}
		h.Outages = []Outage{{Kind: RestoreDatabase, Interval: always}}
	})
}

func breaks(h *History, law Law) bool {
	return slices.ContainsFunc(h.Violations(), func(v Violation) bool { return v.Law == law })
}

func TestTheViewShowsTheAdmittedCosts(t *testing.T) {
	long := Limit{Kind: Quota}
	budget := Limit{Kind: Budget}
	priced := Limit{Kind: Priced}
	one := func(op Op, cost int, o Outcome) []*Call {
		return []*Call{call(1, Check, 10, Admitted), call(2, op, cost, o)}
	}
	crash := Event{Fault: Fault{Kind: Kill}, Interval: Interval{9300 * time.Millisecond, 12 * time.Second}, Nodes: []int{1}, Before: 3, Fewest: 2}
	for _, c := range []struct {
		name      string
		limit     Limit
		calls     []*Call
		events    []Event
		low, high int64
	}{
		{"a denial", long, one(Check, 3, Denied), nil, 10, 10},
		{"a denial with charge: Always", Limit{Kind: Always}, one(Check, 3, Denied), nil, 13, 13},
		{"no answer", long, one(Check, 3, NoAnswer), nil, 10, 13},
		{"a refund", long, one(Check, -3, Admitted), nil, 7, 7},
		{"a refund above the usage", long, one(Check, -13, Admitted), nil, -3, -3},
		{"a refund without the owner", Limit{Kind: Quota, Sharing: "Exact", OnUnreachable: "Admit"}, []*Call{call(11, Check, -3, Admitted)}, []Event{crash}, -3, -3},
		{"a refund without an answer", long, one(Check, -3, NoAnswer), nil, 7, 10},
		{"a reset", long, one(Reset, 0, Admitted), nil, 10, 10},
		{"large amounts", Limit{Kind: Quota, Huge: true}, checks(2), nil, 2 * hugeUnit, 2 * hugeUnit},
		{"repeated settlements", budget, hold(1, 3, NoAnswer, Admitted, Admitted), nil, 3, 3},
		{"an unknown hold", budget, hold(1, 3, Unknown), nil, 3, 3},
		{"an open hold", budget, hold(1, 3), nil, 0, 0},
		{"an estimate that stays", priced, hold(1, 3), nil, estimated, estimated},
		{"a rollout in an outage", long, aroundRestart(), []Event{rollout(CutDatabase)}, 31, 31},
		{"a crash", long, aroundRestart(), []Event{crash}, 31 - 2 - 4, 31},
		{"a restart", long, aroundRestart(), []Event{restart("")}, 31 - 4, 31},
		{"a restart in an outage", long, aroundRestart(), []Event{restart(CutDatabase)}, 1 + 16, 31},
		{"a reset in an outage", long, append(aroundRestart(), call(9.5, Reset, 0, Admitted)), []Event{rollout(CutDatabase)}, 31 - 2 - 4, 31},
		{"a reset before a rollout", long, append(aroundRestart(), call(9.5, Reset, 0, Admitted)), []Event{rollout("")}, 31, 31},
		{"a settlement before a restart", budget, slices.Concat(hold(8, 3, Admitted), hold(9.5, 2, Admitted)), []Event{restart("")}, 3, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			for tokens, want := range map[int64]bool{c.low - 1: true, c.low: false, c.high: false, c.high + 1: true} {
				if got := breaks(withView(c.limit, c.calls, tokens, c.events...), Billed); got != want {
					t.Errorf("with %d tokens in the view, the law is broken: %t, want %t", tokens, got, want)
				}
			}
		})
	}
}

func TestTheViewHasEachClientAndNoOther(t *testing.T) {
	for _, c := range []struct {
		name   string
		payer  Payer
		crowd  []crowdMember
		broken bool
	}{
		{"a stranger", Payer{"l0", "other"}, nil, true},
		{"another limit", Payer{"l1", "client"}, nil, true},
		{"the crowd", Payer{"l0", "other"}, []crowdMember{{name: "other", call: checks(1)[0]}}, false},
		{"a part of the crowd", Payer{"l0", "other"}, []crowdMember{{name: "other", call: checks(1)[0]}, {name: "missing", call: checks(1)[0]}}, true},
	} {
		h := withView(Limit{Kind: Quota}, checks(1), 1)
		h.crowd = c.crowd
		h.Usage[c.payer] = 1
		if breaks(h, Billed) != c.broken {
			t.Errorf("%s: the law is broken: %t, want %t", c.name, !c.broken, c.broken)
		}
	}
}

func TestTheViewLacksAKeyOnlyIfItsNodesHaveEnded(t *testing.T) {
	for _, c := range []struct {
		name          string
		call, restore float64 // seconds
		events        []Event
		broken        bool
	}{
		{"a restore alone", 8, 20, nil, true},
		{"a restore before a restart", 8, 2, []Event{restart("")}, true},
		{"a restore after a restart", 8, 20, []Event{restart("")}, false},
		{"a later call", 13, 20, []Event{restart("")}, true},
		{"a call just before a restart", 9.5, 2, []Event{restart("")}, false},
		{"a rollout in an outage", 8, 2, []Event{rollout(KillDatabase)}, false},
	} {
		h := withView(Limit{Kind: Quota}, []*Call{call(c.call, Check, 1, Admitted)}, 1, c.events...)
		h.Keyless = []Payer{{"l0", "client"}}
		h.Outages[0].From = time.Duration(c.restore) * time.Second
		if breaks(h, Billed) != c.broken {
			t.Errorf("%s: the law is broken: %t, want %t", c.name, !c.broken, c.broken)
		}
	}
}

func TestADatabaseBoundsTheLostUsage(t *testing.T) {
	for _, c := range []struct {
		name   string
		events []Event
		lost   int
	}{
		{"faults of the database alone", nil, 0},
		{"a restart", []Event{restart("")}, 4},
		{"a restart in an outage", []Event{restart(KillDatabase)}, 2 + 4 + 8},
		{"a restart during a restore", []Event{restart(RestoreDatabase)}, 31},
	} {
		for lost, want := range map[int]bool{c.lost: false, c.lost + 1: true} {
			audit := call(60, Check, quota-31+lost, Admitted)
			audit.audit = true
			h := withView(Limit{Kind: Quota, Sharing: "Exact"}, append(aroundRestart(), audit), 31, c.events...)
			if got := breaks(h, Lost); got != want {
				t.Errorf("%s: with %d lost tokens, the law is broken: %t, want %t", c.name, lost, got, want)
			}
		}
	}
}
