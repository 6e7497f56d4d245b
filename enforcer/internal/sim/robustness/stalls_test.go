package robustness

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

const (
	ms = time.Millisecond

	shortStall = 20 * ms
	longStall  = stall.Threshold + ms
)

// stallAt adds a stall to a history. Add stalls in their order.
func stallAt(h *History, from, length time.Duration) *History {
	h.Stalls = append(h.Stalls, stall.Interval{From: from, To: from + length})
	return h
}

// stallOften fills the first seconds of a history with stalls, far beyond the threshold.
func stallOften(h *History) *History {
	for from := time.Duration(0); from < 10*time.Second; from += 50 * ms {
		stallAt(h, from, 49*ms)
	}
	return h
}

// at moves calls to a time.
func at(t time.Duration, calls []*Call) []*Call {
	for _, c := range calls {
		c.Interval = Interval{t, t + ms}
	}
	return calls
}

func verdictOf(h *History) string {
	switch v := h.Verdict(); {
	case len(v.Violations) > 0:
		return "failed"
	case len(v.Voided) > 0:
		return "void"
	case v.Excused.Calls > 0:
		return "excused"
	}
	return "passed"
}

type verdictCase struct {
	name    string
	history *History
	want    string
}

func checkVerdicts(t *testing.T, cases []verdictCase) {
	t.Helper()
	for _, c := range cases {
		if got := verdictOf(c.history); got != c.want {
			t.Errorf("%s: the verdict is %s, want %s: %+v", c.name, got, c.want, c.history.Verdict())
		}
	}
}

func TestStallsExplainFewRefusals(t *testing.T) {
	const refusedAt = 10 * time.Second
	// An honest client makes 200 calls, and some of them are refused.
	refused := func(n int, o Outcome) *History {
		calls := at(refusedAt, repeat(n, Call{Outcome: o}))
		h := historyOf(Limit{Kind: Quota, Sharing: "Exact"}, checks(200-n), calls, auditChecks(quota-200+n))
		h.clients[0].honest = true
		return h
	}
	twice := refused(2, Unavailable)
	at(time.Minute, twice.clients[0].calls[199:200])

	checkVerdicts(t, []verdictCase{
		{"no refusal in a long stall", stallAt(refused(0, Unavailable), refusedAt, longStall), "passed"},
		{"no stall", refused(1, Unavailable), "failed"},
		{"1 % in a short stall", stallAt(refused(2, Unavailable), refusedAt, shortStall), "excused"},
		{"more in a short stall", stallAt(refused(3, Unavailable), refusedAt, shortStall), "failed"},
		{"more in a long stall", stallAt(refused(3, Unavailable), refusedAt, longStall), "void"},
		{"in the backlog of a short stall", stallAt(refused(1, Unavailable), refusedAt-120*ms, shortStall), "excused"},
		{"after that backlog", stallAt(refused(1, Unavailable), refusedAt-121*ms, shortStall), "failed"},
		{"a 429 in a short stall", stallAt(refused(1, Denied), refusedAt, shortStall), "failed"},
		{"a 429 after a long stall", stallAt(refused(1, Denied), refusedAt-aftermath, longStall), "void"},
		{"long after a long stall", stallAt(refused(1, Unavailable), 0, longStall), "failed"},
		{"in a long stall, and again later", stallAt(twice, refusedAt, longStall), "failed"},
	})
}

func TestStallsExplainOnlyTheirOwnDelay(t *testing.T) {
	const begins = 2 * time.Second
	// One of 100 requests waits for some time, while others have some of the slots.
	waited := func(inUse int, took time.Duration) *History {
		call := &Call{Op: Reserve, Outcome: Denied, Wait: upTo, Interval: Interval{begins, begins + took}}
		others := repeat(99, Call{Op: Reserve, Outcome: Denied, Wait: upTo})
		return historyOf(Limit{Kind: Slots, Wait: true}, reserves(inUse), others, []*Call{call}, late(auditReserves(slots-inUse)))
	}
	const longest = upTo + answerTime

	checkVerdicts(t, []verdictCase{
		{"late by a short stall", stallAt(waited(slots, longest+shortStall), begins, shortStall), "excused"},
		{"later than that", stallAt(waited(slots, longest+shortStall+1), begins, shortStall), "failed"},
		{"late in a long stall", stallAt(waited(slots, 2*longest), begins, longStall), "void"},
		{"a slot is free for a short stall", stallAt(waited(slots-1, refillTime+shortStall), begins, shortStall), "excused"},
		{"free for longer than that", stallAt(waited(slots-1, refillTime+shortStall+1), begins, shortStall), "failed"},
		{"free in a long stall", stallAt(waited(slots-1, upTo), begins, longStall), "void"},
	})
}

func TestOnlyALongStallVoidsARate(t *testing.T) {
	rate := Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket}
	starved := func() *History { return historyOf(rate, repeat(perSecond, Call{Outcome: Denied})) }
	noisy := func() *History { return with(historyOf(rate), func(h *History) { h.IdleFrames = 12 }) }

	checkVerdicts(t, []verdictCase{
		{"a low yield in a short stall", stallAt(starved(), time.Second, shortStall), "failed"},
		{"a low yield in a long stall", stallAt(starved(), time.Second, longStall), "void"},
		{"idle frames in a short stall", stallAt(noisy(), 15*time.Second, shortStall), "failed"},
		{"idle frames in a long stall", stallAt(noisy(), 15*time.Second, longStall), "void"},
	})
}

func TestAWrongCountIsNeverVoid(t *testing.T) {
	long := Limit{Kind: Quota, Sharing: "Exact"}
	exact := Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket}
	offender := historyOf(Limit{Kind: Banning}, checks(5*perSecond))
	offender.clients[0].name = "offender"

	checkVerdicts(t, []verdictCase{
		{"an exact rate", stallOften(historyOf(exact, checks(perSecond+1))), "failed"},
		{"a quota", stallOften(historyOf(long, checks(quota+1))), "failed"},
		{"lost usage", stallOften(historyOf(long, checks(50), auditChecks(quota-49))), "failed"},
		{"doubled usage", stallOften(historyOf(long, checks(50), auditChecks(quota-51))), "failed"},
		{"slots", stallOften(historyOf(Limit{Kind: Slots}, reserves(slots+1))), "failed"},
		{"an offender without a denial", stallOften(offender), "failed"},
	})
}

func TestAllStallsAdmitAtMostAsMuchAsOnePause(t *testing.T) {
	// A client gets its whole rate for two seconds, and some tokens more.
	gossip := func(more int) *History {
		const usual = 63 // one burst, 1.02 times the refill, and one token for each of three nodes
		calls := checks(usual + more)
		for i := range calls {
			at(time.Second+ms+time.Duration(i)*1990*ms/time.Duration(len(calls)), calls[i:i+1])
		}
		return historyOf(Limit{Kind: Rate, Algorithm: policy.TokenBucket}, calls)
	}
	// Of 2,000 requests, some get a slot without the owner.
	const share = slots + 3 // the shares of three nodes, each rounded up
	ownerless := func(mode string, n int) *History {
		denied := repeat(2000, Call{Op: Reserve, Outcome: Denied})
		return historyOf(Limit{Kind: Slots, OnUnreachable: mode}, denied, at(time.Second, reserves(n)), at(time.Minute, reserves(slots)))
	}
	banned := func(admittedAfter time.Duration) *History {
		denial := at(time.Second-ms, repeat(1, Call{Outcome: Denied}))
		return historyOf(Limit{Kind: Banning}, denial, at(time.Second+admittedAfter, checks(1)))
	}

	checkVerdicts(t, []verdictCase{
		{"Gossip within its bound", stallOften(gossip(0)), "passed"},
		{"Gossip without a stall", gossip(1), "failed"},
		{"Gossip in a short stall", stallAt(gossip(2), 2*time.Second, 2*shortStall), "excused"},
		{"Gossip beyond a short stall", stallAt(gossip(5), 2*time.Second, 2*shortStall), "failed"},
		{"a burst and 2 s of Gossip", stallOften(gossip(3 * perSecond)), "excused"},
		{"one token more", stallOften(gossip(3*perSecond + 1)), "failed"},

		{"one share of slots", stallOften(ownerless("LocalShare", share)), "excused"},
		{"one slot more", stallOften(ownerless("LocalShare", share+1)), "failed"},

		{"a ban is late by a stall", stallAt(banned(unsent+shortStall), time.Second, shortStall), "excused"},
		{"later than that", stallAt(banned(unsent+shortStall+1), time.Second, shortStall), "failed"},
		{"a ban is late by many stalls", stallOften(banned(unsent + maxBanDelay)), "excused"},
		{"later than their cap", stallOften(banned(unsent + maxBanDelay + 1)), "failed"},
	})
}

func TestAVerdictOfCountsIgnoresMissingAnswers(t *testing.T) {
	rate := Limit{Kind: Rate, Sharing: "Exact"}
	v := historyOf(rate, checks(perSecond+1), repeat(1, Call{Outcome: NoAnswer})).Verdict()
	if got := v.OfCounts().Violations; len(v.Violations) != 2 || len(got) != 1 || got[0].Law != Bound {
		t.Errorf("of the violations %v, %v are about counts, want only that of the bound", v.Violations, got)
	}
}
