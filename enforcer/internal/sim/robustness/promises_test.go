package robustness

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
)

// cell is one promise of the manual, and the most calls that it allows in the history of its row.
type cell struct {
	text string
	most int
}

// firstTable is the first table of docs/guarantees.md, without its footnotes. The events hit node 1 of three at the second 5.
var firstTable = []struct {
	name  string
	limit Limit
	law   Law
	calls func(l Limit, n int) []*Call
	cells [4]cell
}{
	{"rate, by default", Limit{Kind: Rate, Algorithm: policy.FixedWindow}, Bound, allAtOnce, [4]cell{
		{"At most 2 % too much, plus one request for each enforcer. A [sudden burst](#special-cases) gets about a tenth more, once.", 20 + 3},
		{"Up to 0.5 s of the rate too much.", 23 + 10},
		{"Up to one burst and 2 s of the rate too much.", 23 + 20 + 40},
		{"Each side may admit the whole limit.", 2 * 23},
	}},
	{"[small](sharing.md#small-limits) rate or quota that asks its owner, by default", Limit{Kind: Small, Asks: true}, Bound, allAtOnce, [4]cell{
		{"As a single limiter.", smallSize},
		{"As a larger one.", 3 * smallSize},
		{"As a larger one.", 3 * smallSize},
		{"As a larger one.", 3 * smallSize},
	}},
	{"rate, `sharing: Exact`", Limit{Kind: Rate, Sharing: "Exact", OnUnreachable: "Deny", Algorithm: policy.FixedWindow, PerMinute: 60}, Bound, withElevenLeft, [4]cell{
		{"Never too much.", 11},
		{"Never too much.", 11},
		{"The last 0.1 s of usage may be forgotten.", 11 + 3},
		{"Up to 0.5 s of usage may be forgotten.", 11 + 3 + 4},
	}},
	{"quota or budget, by default", Limit{Kind: Quota}, Bound, withElevenLeft, [4]cell{
		{"Too much by two requests, or by those of a few milliseconds. In a [sudden burst](#special-cases), by about a tenth of the quota at most.", 11 + 2},
		{"As when healthy.", 13},
		{"Up to 1 s of the client's traffic too much, plus the calls that have queued at a paused enforcer.", 13 + 3 + 4},
		{"Each side may admit what was left 0.5 s before it.", 13 + 17 + 3},
	}},
	{"quota or budget, `sharing: Exact`", Limit{Kind: Quota, Sharing: "Exact", OnUnreachable: "Deny"}, Bound, withElevenLeft, [4]cell{
		{"Never too much.", 11},
		{"Never too much.", 11},
		{"The last 0.1 s of usage may be forgotten.", 11 + 3},
		{"Up to 0.5 s of the client's traffic too much.", 11 + 3 + 4},
	}},
	{"parallel requests (`inFlight`)", Limit{Kind: Slots}, Bound, withTwoSlotsLeft, [4]cell{
		{"Never too many.", 2},
		{"Never too many, unless ext_proc fails open and a request outlasts the drain time.", 2},
		{"Never too many, unless ext_proc fails open.", 2},
		{"Never too many for 20 s, if only one enforcer is on the smaller side. Otherwise running requests can lose their slots.", 2},
	}},
	{"a rate that all clients share (`FairShare`)", Limit{Kind: FairRate}, Bound, allAtOnce, [4]cell{
		{"As the first row, for all clients together. With `wait`, as an `Exact` rate in all columns.", 60},
		{"As the first row.", 60 + 30},
		{"As the first row.", 60 + 60 + 120},
		{"As the first row.", 2*60 + 1}, // with the refill during the calls
	}},
	{"ban", Limit{Kind: Banning}, Lost, afterABan, [4]cell{
		{"Applies everywhere within 0.5 s.", 0},
		{"Stays.", 0},
		{"Stays. A paused enforcer learns of a new ban within 0.5 s after it resumes.", 0},
		{"Stays. A new ban reaches the other side afterwards.", 0},
	}},
}

func allAtOnce(_ Limit, n int) []*Call { return at(5500*ms, checks(n)) }

// withElevenLeft has 3 calls in the last 0.1 s before the event, 4 in its first 0.5 s, 2 later, and then n more.
func withElevenLeft(l Limit, n int) []*Call {
	return slices.Concat(checks(l.size()-20), at(4950*ms, checks(3)), onNode(1, at(5200*ms, checks(4))), onNode(1, at(5800*ms, checks(2))), at(9000*ms, checks(n)))
}

func withTwoSlotsLeft(_ Limit, n int) []*Call {
	return slices.Concat(onNode(1, at(4950*ms, reserves(slots-2))), at(5500*ms, reserves(n)))
}

func afterABan(_ Limit, n int) []*Call {
	return slices.Concat(onNode(1, denials(1)), at(1500*ms, checks(1)), at(5500*ms, checks(n)))
}

func denials(n int) []*Call { return repeat(n, Call{Outcome: Denied}) }

func onNode(node int, calls []*Call) []*Call {
	for _, c := range calls {
		c.Node = node
	}
	return calls
}

// withEvent adds an event that hits node 1 of three from the second 5 on.
func withEvent(kind FaultKind, lasts time.Duration, h *History) *History {
	e := Event{Fault: Fault{Kind: kind}, Interval: Interval{5 * time.Second, 5*time.Second + lasts}, Nodes: []int{1}, Before: 3, Fewest: 3}
	if kind == Rollout || kind == Kill {
		e.Fewest = 2
	}
	h.Events = append(h.Events, e)
	return h
}

func TestEachCellOfTheFirstTableIsALaw(t *testing.T) {
	for _, row := range firstTable {
		for column, kind := range []FaultKind{"", Rollout, Kill, Split} {
			c := row.cells[column]
			for _, n := range []int{c.most, c.most + 1} {
				h := historyOf(row.limit, row.calls(row.limit, n))
				if kind != "" {
					withEvent(kind, time.Second, h)
				}
				if got, want := breaks(h, row.law), n > c.most; got != want {
					t.Errorf("%s, %q in column %d: %d calls break the law: %t, want %t", row.name, c.text, column+1, n, got, want)
				}
			}
		}
	}
}

// The reference promises more for a pause than the cell, which is also for a crash.
func TestAPauseAllowsNoMoreThanACrash(t *testing.T) {
	for _, row := range firstTable {
		n := row.cells[oneCrash].most + 1
		if h := withEvent(Pause, time.Second, historyOf(row.limit, row.calls(row.limit, n))); !breaks(h, row.law) {
			t.Errorf("%s: %d calls break no law", row.name, n)
		}
	}
}

func TestTheFirstTableIsThatOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	manual := strings.Split(regexp.MustCompile("[¹²³⁴⁵]").ReplaceAllString(table, ""), "\n")
	var tested []string
	for _, row := range firstTable {
		line := "| " + row.name + " |"
		for _, c := range row.cells {
			line += " " + c.text + " |"
		}
		tested = append(tested, line)
	}
	if diff := cmp.Diff(tested, manual); diff != "" {
		t.Errorf("change the laws and firstTable together with docs/guarantees.md (-tested +manual):\n%s", diff)
	}
}

// The client has been idle, and then sends its calls within a millisecond.
func TestEachWindowCountsByItself(t *testing.T) {
	for _, l := range []Limit{
		{Kind: Rate, Sharing: "Exact", Algorithm: policy.FixedWindow},
		{Kind: Rate, Sharing: "Exact", Algorithm: policy.SlidingWindow},
		{Kind: Rate, Sharing: "Exact", Algorithm: policy.SlidingWindow, Strict: true},
		{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket},
		{Kind: FairRate, Wait: true},
	} {
		for n, want := range map[int]bool{l.size(): false, l.size() + 1: true} {
			if got := breaks(historyOf(l, checks(1), allAtOnce(l, n)), Bound); got != want {
				t.Errorf("%+v: %d calls break the law: %t, want %t", l, n, got, want)
			}
		}
	}
}
