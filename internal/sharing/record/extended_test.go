package record

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/limit/timezone"
)

// This file tests the rules for which isExtended is true.

const large = decide.MaxFixedRequests

func strictWindow(n limit.Amount, per limit.Span) *Rule { return ruleOf(decide.StrictWindow(n, per)) }

func inZone(n limit.Amount, c decide.Calendar, startDay int, name string) *Rule {
	zone, err := timezone.Load(name)
	if err != nil {
		panic(err)
	}
	return ruleOf(ruleOf(decide.CalendarWindow(n, c)).Params.StartingOn(startDay, zone))
}

// goldenExtended has a strict checkpoint, and a cell with a hold for a large monthly limit in Kathmandu.
const goldenExtended = `
	ca009717f87d8879cd7f8347d60027fa028112000000000000000100056480c0e285e3686418f67c251b9d0000000080ebb70bffff818080
	8080c0ff01db808080f0ffff0fc22a0000000000000001000480809aa6eaafe3010380809aa6eaafe3011f417369612f4b6174686d616e64
	7518f67c251b9d00000000000000000000018080f89492a52701808084fea6dee11100010380809aa6eaafe3018080c58bc6d101`

func TestTheFormatOfExtendedRules(t *testing.T) {
	logins := strictWindow(100, hour)
	spend := inZone(large, decide.Month, 31, "Asia/Kathmandu")
	state := logins.Params.Debit(logins.Params.Debit(decide.State{}, start.Add(-50*minute), 60), start, 31)
	want := entries{
		{kind: checkpoint, rule: logins, since: start, time: start, at: start, details: &details{state: state}},
		{
			kind: cell, rule: spend, end: spend.sliceEnd(start), since: start, writer: 1, version: 1, at: start, charged: 10 * large,
			details: &details{holds: []hold{{1, true, large, start.Add(hour)}}},
		},
	}
	if got := appendGroups(nil, key, want, nil); !bytes.Equal(got, unhex(goldenExtended)) {
		t.Errorf("the format has changed: %x", got)
	}
	n := lone(0)
	if err := n.Load(start, unhex(goldenExtended)); err != nil || !reflect.DeepEqual(n.entriesOf(key), want) {
		t.Errorf("got %+v and error %v, want %+v", n.entriesOf(key), err, want)
	}
}

func TestTheLargestCellFitsIntoAFrame(t *testing.T) {
	rule := budget(inZone(large, decide.Month, 31, "America/Argentina/ComodRivadavia"))
	n := lone(0)
	for range maxHolds {
		n.reserve(start, key, rule, large, 1000*day, true)
	}
	if got := n.entriesOf(key); len(got) != 1 || got.used(start, rule) != maxHolds*large {
		t.Errorf("%d entries have %d tokens, want one with %d", len(got), got.used(start, rule), maxHolds*large)
	}
}

func TestLargeChargesAndRefundsStayExact(t *testing.T) {
	rule := monthly(large)
	n := lone(0)
	for range 10_000 { // more than an int64 can add up
		n.Add(start, key, rule, large)
		n.Add(start, key, rule, -large)
	}
	n.Add(start, key, rule, large-1)
	expectUsed(t, n, start, rule, large-1)
}

func TestLargeSettlementsBecomeAnExactDebt(t *testing.T) {
	rule := budget(monthly(large))
	n := lone(0)
	for range 20 {
		n.Settle(start, n.reserve(start, key, rule, large/2, hour, false), large-1, nil)
	}
	expectUsed(t, n, start, rule, 20*(large-1))
}

// Midnight in Kathmandu is at 18:15 UTC, so a day of UTC has parts of two periods.
func TestNoCellSpansTheStartOfAPeriod(t *testing.T) {
	rule := inZone(100, decide.Month, 15, "Asia/Kathmandu")
	n := lone(0)
	begins := limit.InstantOf(time.Date(2030, time.March, 14, 18, 15, 0, 0, time.UTC))
	n.Add(begins-1, key, rule, 70)
	expectUsed(t, n, begins-1, rule, 70)
	n.Add(begins, key, rule, 5)
	expectUsed(t, n, begins, rule, 5)
}

// While a change reaches the nodes, they write cells under both rules. Midnight of the old rule then frees nothing.
func TestAnotherZoneKeepsTheUsedTokens(t *testing.T) {
	old := ruleOf(decide.CalendarWindow(100, decide.Day))
	next := inZone(100, decide.Day, 1, "America/Los_Angeles")
	at := func(hour int) limit.Instant {
		return limit.InstantOf(time.Date(2030, time.January, 1, hour, 0, 0, 0, time.UTC))
	}
	a, b := lone(0), lone(1)
	a.Add(at(20), key, old, 60)
	b.Add(at(21), key, next, 10)
	a.Add(at(22), key, old, 5)
	a.learn(at(23), b.entriesOf(key))
	a.Add(at(23), key, next, 1)
	expectUsed(t, a, at(31), next, 76)
	expectUsed(t, a, at(32), next, 0)
}

// Several nodes charge, reserve and settle, and old entries get checkpoints. The model stores each request.
func TestAStrictRecordAgreesWithALogOfRequests(t *testing.T) {
	type use struct {
		at     limit.Instant
		tokens limit.Amount
		ticket *Ticket
	}
	rapid.Check(t, func(t *rapid.T) {
		burst := rapid.SampledFrom([]limit.Amount{5, 100, 1_000_000}).Draw(t, "requests")
		per := rapid.SampledFrom([]limit.Span{20 * ms, sec, 10 * minute, 90 * day}).Draw(t, "per")
		rule := strictWindow(burst, per)
		nodes := []*Node{lone(0), lone(1), lone(2)}
		now := start
		all := entries{}
		var log []use
		var highest limit.Amount
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(drawPause(t, rule))
			n := nodes[rapid.IntRange(0, 2).Draw(t, "node")]
			u := use{at: now, tokens: drawCost(t, rule)}
			n.learn(now, all)
			switch i := rapid.IntRange(-2, len(log)-1).Draw(t, "action"); {
			case i >= 0 && log[i].ticket != nil && now.Sub(log[i].at) < min(per, SettleTime):
				n.Settle(now, log[i].ticket, 0, nil)
				log[i].tokens = 0
				log[i].ticket = nil
			case i == -1:
				u.ticket = n.reserve(now, key, rule, u.tokens, per, true)
				log = append(log, u)
			case n.take(now, rule, u.tokens):
				log = append(log, u)
			}
			all = n.entriesOf(key)
			var least, most limit.Amount
			for _, u := range log {
				if now.Sub(u.at) < per {
					least += u.tokens
				}
				if now.Sub(u.at) <= per+per/48+ms {
					most += u.tokens
				}
			}
			highest = max(highest, most)
			if highest >= 64 {
				most += highest / 16
			}
			for _, used := range []limit.Amount{all.used(now, rule), all.compacted(now).used(now, rule)} {
				if used < least || used > most {
					t.Fatalf("%d tokens count, want %d to %d", used, least, most)
				}
			}
		}
	})
}

func TestExtendedRulesReachOtherNodes(t *testing.T) {
	c := newCluster(t, 1, 2, goodLink)
	rule := inZone(10, decide.Month, 15, "UTC")
	from := c.members[0]
	to := c.members[1]
	from.Add(from.now(), key, rule, 7)
	c.Run(sec)
	if got := to.used(key, rule); got != 7 {
		t.Errorf("the other node knows %d tokens, want 7", got)
	}
}
