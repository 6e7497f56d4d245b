package gossip

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// ledger is the record of a counter that this node owns, or owned until the ring changed.
type ledger struct {
	estimate.Ledger
	estimate.ID
	memory        *memquota.Limit
	dirty         bool    // it is in ledgers.dirty
	unsaved       bool    // it is in ledgers.unsaved
	index         int     // in ledgers.list
	levelFraction float64 // part of the burst left, at the last check

	epoch         uint32 // of owner and backup
	owner, backup int32

	// ownerUntil makes this node act as the owner although its ring names another. A node that
	// registered here may already know a newer ring.
	ownerUntil limit.Instant

	reportedAt limit.Instant // last report to this node

	moving moving // while another node is the owner
}

// moving is the progress of a hand-over.
type moving struct {
	to     int32         // number of the new owner
	began  limit.Instant // 0: there is no hand-over
	sentAt limit.Instant
	late   int64         // estimate.Ledger.ReportedLate of the last message
	state  handOverState // of that message
}

// handOverState is what has become of the last message of a hand-over.
type handOverState uint8

const (
	handOverDue      handOverState = iota // not sent yet, or lost
	handOverInFlight                      // neither acknowledged nor lost
	handOverArrived                       // acknowledged; only late usage causes another message
)

// maySend reports whether it is time for the next message of an incomplete hand-over.
func (m *moving) maySend(now limit.Instant) bool {
	if m.state == handOverArrived {
		return now.Sub(m.sentAt) >= handOverEvery
	}
	return m.state == handOverDue
}

// delivered notes that a message has arrived or is lost.
func (m *moving) delivered(arrived bool) {
	m.state = handOverDue
	if arrived {
		m.state = handOverArrived
	}
}

// ledgers are the counters that this node owns.
type ledgers struct {
	max    int // of list
	memory *memquota.Table
	byKey  map[limit.Key]*ledger
	list   []*ledger
	dirty  []*ledger // to check in the next Tick
	urgent []*ledger // to check before the current call returns

	unsaved []*ledger // for TakeLevels

	nextChecks []limit.Instant // by the sweep, as list
	next       int             // position of the sweep in list
	unchecked  int             // ledgers that the sweep has not visited since the ring changed
}

func newLedgers(max int, parts *memquota.Table) ledgers {
	return ledgers{max: max, memory: parts, byKey: map[limit.Key]*ledger{}}
}

func (ls *ledgers) clear() {
	ls.memory.Clear()
	*ls = newLedgers(ls.max, ls.memory)
}

func (ls *ledgers) has(k limit.Key) bool { return ls.byKey[k] != nil }

// isPrecise reports whether this node owns the counter and all nodes report every token.
func (ls *ledgers) isPrecise(k limit.Key) bool {
	l := ls.byKey[k]
	return l != nil && l.Precise()
}

// ignores reports whether a report is a refund that would evict another ledger to get its own. A
// counter without a ledger has no reported usage to refund.
func (ls *ledgers) ignores(k limit.Key, rep *estimate.Report) bool {
	onlyRefunds := !rep.HandOver && !rep.Register && rep.Fresh && rep.Used < 0
	full := len(ls.list) >= ls.max
	return onlyRefunds && full && !ls.has(k)
}

// open returns the ledger of a counter, and creates a missing one for a report. If other nodes
// knew the counter earlier, the new ledger first collects their registrations.
func (ls *ledgers) open(now limit.Instant, id estimate.ID, rep *estimate.Report, rule *estimate.Rule) (l *ledger, isNew bool) {
	if l := ls.byKey[id.Key]; l != nil {
		return l, false
	}
	ready := now
	if rep.Register || !rep.Fresh {
		ready = now.Add(registerWait)
	}
	part := ls.memory.Of(id.Limit, id.Variant)
	if len(ls.list) >= ls.max && ls.evict(now, id.Key, part) && len(ls.list) >= ls.max {
		ls.evict(now, id.Key, part) // the list has grown while its candidates were dirty
	}
	l = &ledger{Ledger: *estimate.NewLedger(rule, now, ready), ID: id, memory: part, index: len(ls.list), levelFraction: 1}
	part.Add(1)
	ls.byKey[id.Key] = l
	ls.list = append(ls.list, l)
	ls.nextChecks = append(ls.nextChecks, 0)
	return l, true
}

// evict deletes one ledger to make room for another, and reports whether it found one. Of the limits that have to give
// one up, it is the nearest to full among a few. Nodes that use the counter continue with their estimates.
func (ls *ledgers) evict(now limit.Instant, key limit.Key, part *memquota.Limit) bool {
	const sample = 8
	i := ls.memory.Victim(now, part, &memquota.Slots{
		Len: len(ls.list), Key: key, Sample: sample,
		Limit: func(i int) *memquota.Limit {
			if l := ls.list[i]; !l.dirty {
				return l.memory
			}
			return nil
		},
		Worth: func(i int) float64 { return -ls.list[i].levelFraction },
	})
	if i < 0 {
		return false
	}
	if victim := ls.list[i]; victim.levelFraction < 1 {
		victim.memory.NoteLost(now)
	}
	ls.close(ls.list[i])
	return true
}

func (ls *ledgers) close(l *ledger) {
	l.memory.Add(-1)
	delete(ls.byKey, l.Key)
	end := len(ls.list) - 1
	last := ls.list[end]
	ls.list[l.index] = last
	ls.nextChecks[l.index] = ls.nextChecks[end]
	last.index = l.index
	ls.list = ls.list[:end]
	ls.nextChecks = ls.nextChecks[:end]
}

// updateNode tells every ledger that the state of a node changed, through one of the Ledger's
// Node methods.
func (ls *ledgers) updateNode(now limit.Instant, node int32, counters Counters, update func(*estimate.Ledger, *decide.Params, *estimate.Rule, int32, limit.Instant)) {
	for _, l := range ls.list {
		if p, r, ok := counters.Rule(now, l.Limit, l.Variant); ok {
			update(&l.Ledger, p, r, node, now)
		}
		ls.markDirty(l)
	}
}

// markDirty schedules a ledger for the next Tick.
func (ls *ledgers) markDirty(l *ledger) {
	if !l.dirty {
		l.dirty = true
		ls.dirty = append(ls.dirty, l)
	}
}
