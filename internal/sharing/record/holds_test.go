package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func TestASettlementCountsOnceAtAnyNode(t *testing.T) {
	rule := monthly(1000)
	writer := lone(0)
	other := lone(1)
	ticket := writer.reserve(start, key, rule, 400, minute, false)
	open := writer.entriesOf(key)
	expectUsed(t, writer, start, rule, 400)
	if _, isNew := other.Settle(start, ticket, 50, nil); !isNew {
		t.Error("the first settlement is not new")
	}
	receipt := other.entriesOf(key)
	expectUsed(t, other, start, rule, 50) // without the cell
	for _, n := range []*Node{writer, other} {
		for _, rs := range []entries{open, receipt, writer.entriesOf(key), receipt, open} {
			n.learn(start, rs)
		}
		if _, isNew := n.Settle(start.Add(sec), ticket, 70, nil); isNew {
			t.Error("a retry is new")
		}
		expectUsed(t, n, start.Add(sec), rule, 50)
		if len(n.entriesOf(key)) != 1 || n.StateOf(start.Add(sec), ticket) != Settled {
			t.Errorf("%d entries and state %d, want only the cell, and a settled hold", len(n.entriesOf(key)), n.StateOf(start.Add(sec), ticket))
		}
	}
}

func TestASettlementCountsInTheWindowOfItsReservation(t *testing.T) {
	for cost, want := range map[limit.Amount]limit.Amount{0: 20, 90: 20, 130: 50} { // only a debt reaches the next window
		rule := budget(fixed(100, hour))
		n := lone(0)
		ticket := n.reserve(start.Add(59*minute), key, rule, 80, 10*minute, false)
		n.take(start.Add(61*minute), rule, 20)
		n.Settle(start.Add(62*minute), ticket, cost, nil)
		expectUsed(t, n, start.Add(62*minute), rule, want)
	}
}

func TestAnExpiredHoldCanBeSettledFor24Hours(t *testing.T) {
	for keeps, expired := range map[bool]limit.Amount{false: 0, true: 400} {
		rule := monthly(1000)
		n := lone(0)
		reservedAt := start.Add(day - sec)
		ticket := n.reserve(reservedAt, key, rule, 400, minute, keeps)
		for i := range limit.Span(crowdedEntries) { // so that the record gets its checkpoints early
			other := lone(1 + int(i))
			other.Add(start.Add(i*hour), key, rule, 1)
			n.learn(reservedAt, other.entriesOf(key))
		}
		expectUsed(t, n, reservedAt.Add(minute-1), rule, crowdedEntries+400)
		expectUsed(t, n, reservedAt.Add(minute), rule, crowdedEntries+expired)
		last := reservedAt.Add(SettleTime)
		for now := reservedAt; now <= last; now = now.Add(hour) {
			n.Tick(now, nil)
		}
		if state := n.StateOf(last, ticket); state != Expired || ticket.Lapsed(last) || !ticket.Lapsed(last+1) {
			t.Errorf("state %d, lapsed %v, then %v; want an expired hold that lapses after 24 hours", state, ticket.Lapsed(last), ticket.Lapsed(last+1))
		}
		n.Settle(last, ticket, 50, nil)
		expectUsed(t, n, last, rule, crowdedEntries+50)
	}
}

func TestARenewalMovesTheDeadlineOnlyForwards(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	ticket := n.reserve(start, key, rule, 400, minute, false)
	n.Renew(start, ticket, start.Add(sec), nil)
	expectUsed(t, n, start.Add(30*sec), rule, 400)
	n.Renew(start.Add(30*sec), ticket, start.Add(hour), nil)
	n.Renew(start.Add(40*sec), ticket, start.Add(2*minute), nil)
	expectUsed(t, n, start.Add(hour-1), rule, 400)
	if n.StateOf(start.Add(hour-1), ticket) != Open {
		t.Error("the renewed hold is not open")
	}
	expectUsed(t, n, start.Add(hour), rule, 0)
}

func TestASettledHoldStaysSettledInACheckpoint(t *testing.T) {
	rule := budget(fixed(100, minute))
	n := lone(0)
	ticket := n.reserve(start, key, rule, 50, hour, false)
	n.Settle(start, ticket, 2000, nil)
	now := start.Add(5 * minute)
	n.Tick(now, nil)
	if n.entriesOf(key)[0].kind != checkpoint {
		t.Fatal("the record has no checkpoint")
	}
	if state := n.StateOf(now, ticket); state != Settled {
		t.Errorf("the state is %d, want Settled", state)
	}
	n.Settle(now, ticket, 2000, nil)
	expectUsed(t, n, now, rule, 1500)
}

func TestManyHoldsSpreadOverCells(t *testing.T) {
	rule := monthly(10_000)
	n := lone(0)
	var tickets []*Ticket
	for range 3 * maxHolds {
		tickets = append(tickets, n.reserve(start, key, rule, 10, minute, false))
	}
	expectUsed(t, n, start, rule, 30*maxHolds)
	for _, ticket := range tickets {
		n.Settle(start, ticket, 1, nil)
		n.Settle(start, n.reserve(start, key, rule, 10, minute, false), 1, nil)
	}
	expectUsed(t, n, start, rule, 6*maxHolds)
	if len(n.entriesOf(key)) != 3 {
		t.Errorf("the record has %d entries, want 3 cells", len(n.entriesOf(key)))
	}
}

func TestBalance(t *testing.T) {
	rule := budget(monthly(1000))
	n := lone(0)
	expect := func(now limit.Instant, used, held, remaining limit.Amount) {
		t.Helper()
		if b := n.Balance(now, key, rule); b.Used != used || b.Held != held || b.Remaining != remaining {
			t.Errorf("got %+v, want %d used, %d held and %d remaining", b, used, held, remaining)
		}
	}
	expect(start, 0, 0, 1000)
	n.take(start, rule, 100)
	n.reserve(start, key, rule, 30, minute, true)
	ticket := n.reserve(start, key, rule, 400, minute, false)
	expect(start, 100, 430, 470)
	expect(start.Add(minute), 130, 0, 870)
	n.Settle(start.Add(hour), ticket, 1500, nil)
	expect(start.Add(hour), 1630, 0, 0)
	expect(start.Add(31*day), 630, 0, 370)
}

func TestStatsCountOpenAndExpiredHolds(t *testing.T) {
	rule := monthly(1000)
	n := New(Options{Name: "a", MaxRecords: 3, Wake: func() {}})
	n.Tick(start, nil)
	n.reserve(start, key, rule, 1, 10*sec, false)
	n.reserve(start, key, rule, 1, minute, false)
	ticket := n.reserve(start, key, rule, 1, 10*sec, false)
	fourth := Hold{Deadline: start.Add(minute)}
	n.Reserve(start, key, rule, 1, &fourth)
	if n.AdmitsHold(start, rule) {
		t.Error("there is room for a fourth hold")
	}
	n.Release(start, &fourth, 0)
	n.Settle(start, ticket, 1, nil)
	n.Tick(start.Add(20*sec), nil)
	n.Tick(start.Add(30*sec), nil)
	if s := n.Stats(); s.OpenHolds != 1 || s.ExpiredHolds != 1 || !n.AdmitsHold(start, rule) {
		t.Errorf("%d open and %d expired holds, room %v; want 1, 1 and true", s.OpenHolds, s.ExpiredHolds, n.AdmitsHold(start, rule))
	}
}
