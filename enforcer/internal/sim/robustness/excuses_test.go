package robustness

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// lasting makes calls begin so long before their end.
func lasting(d time.Duration, calls []*Call) []*Call {
	for _, c := range calls {
		c.From = c.To - d
	}
	return calls
}

// Each pair of histories differs only in the cause of one excuse.
func TestAnExcuseNeedsItsCause(t *testing.T) {
	gossip := Limit{Kind: Rate, Algorithm: policy.TokenBucket}
	exact := Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket}
	inCrash := func(l Limit, calls ...[]*Call) *History { return withEvent(Kill, time.Second, historyOf(l, calls...)) }
	unanswered := func(node int) *History { return inCrash(gossip, at(5000*ms, repeat(1, Call{Node: node}))) }
	unavailable := func(l Limit) *History { return inCrash(l, at(5500*ms, repeat(1, Call{Outcome: Unavailable}))) }
	timedOut := func(n int, c Call) *History {
		c.Deadline = envoyDeadline
		return historyOf(exact, lasting(envoyDeadline, repeat(n, c)))
	}
	admittedAt := func(t time.Duration) *History { return inCrash(exact, at(t, checks(perSecond+1))) }
	// A node crashes with some waiting requests, and the next request finds no place.
	pushedOut := func(waiting int) *History {
		crashed := lasting(time.Second, at(5000*ms, repeat(waiting, Call{Node: 1, Wait: upTo})))
		denied := at(5100*ms, repeat(1, Call{Outcome: Denied, Wait: upTo}))
		h := withEvent(KillGuests, time.Second, historyOf(Limit{Kind: FairRate, Wait: true}, crashed, denied))
		h.clients[0].honest = true
		denied[0].Client = patient
		return h
	}
	// A slot returns just before all enforcers crash, and is missing afterwards.
	restored := func(held time.Duration) *History {
		calls := settled(Admitted)
		at(9900*ms-held, calls[:1])
		at(9900*ms, calls[1:])
		return with(historyOf(Limit{Kind: Slots}, calls, at(time.Minute, auditReserves(slots-1))), func(h *History) {
			h.Script.Storage = true
			h.Events = []Event{restart("")}
		})
	}
	deniedAfter := func(used int) *History {
		h := halved(Limit{Kind: Quota}, checks(used), late(denials(1)), at(time.Minute, auditChecks(quota/2-used)))
		h.clients[0].honest = true
		return h
	}

	for _, c := range []struct {
		excuse        Excuse
		with, without *History
	}{
		{nodeCrashed, unanswered(1), unanswered(0)},
		{ownerReplaced, unavailable(exact), unavailable(gossip)},
		{framesLost, timedOut(1, Call{Outcome: Unavailable, LostFrames: 2}), timedOut(1, Call{Outcome: Unavailable, LostFrames: 1})},
		{deadlineMissed, timedOut(1, Call{Outcome: NoAnswer}), timedOut(2, Call{Outcome: NoAnswer})},
		{admittedUnchecked, admittedAt(6900 * ms), admittedAt(7100 * ms)},
		{queueWasFull, pushedOut(sharedQueueLength), pushedOut(sharedQueueLength - 1)},
		{returnUnstored, restored(unstoredHold), restored(unstoredHold - 2*ms)},
		{limitHalved, deniedAfter(quota / 2), deniedAfter(quota/2 - 1)},
	} {
		t.Run(string(c.excuse), func(t *testing.T) {
			if got := c.with.Violations(); len(got) > 0 || c.with.NeededExcuses()[c.excuse] != 1 {
				t.Errorf("with its cause, the violations are %v, and the needed excuses %v", got, c.with.NeededExcuses())
			}
			if got := c.without.Violations(); len(got) != 1 || !strings.HasPrefix(string(c.excuse), string(got[0].Law)) {
				t.Errorf("without its cause, the violations are %v, want one of its law", got)
			}
		})
	}
}

func TestOnlyNeededExcusesAreCounted(t *testing.T) {
	exact := Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket}
	var counts ExcuseCounts
	for _, admitted := range []int{perSecond, perSecond + 1, perSecond + 2} {
		counts.Add(withEvent(Kill, time.Second, historyOf(exact, allAtOnce(exact, admitted))))
	}
	table := strings.Join(strings.Fields(counts.String()), " ")
	for _, want := range []Excuse{"2 2 " + admittedUnchecked, "0 0 " + ownerReplaced} {
		if !strings.Contains(table, string(want)) {
			t.Errorf("the table lacks %q:\n%s", want, &counts)
		}
	}
}
