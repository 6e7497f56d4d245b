package gossip

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// ledger is the record of a counter that this node owns, or owned until the ring changed.
type ledger struct {
	estimate.Ledger
	estimate.ID
	dirty         bool    // it is in ledgers.dirty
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
	to       int32         // number of the new owner
	began    limit.Instant // 0: there is no hand-over
	sentAt   limit.Instant
	late     int64 // estimate.Ledger.ReportedLate of the last message
	inFlight bool  // that message is neither acknowledged nor lost
	arrived  bool
}

// ledgers are the counters that this node owns.
type ledgers struct {
	max    int // of list
	byKey  map[limit.Key]*ledger
	list   []*ledger
	dirty  []*ledger // to check in the next Tick
	urgent []*ledger // to check before the current call returns

	nextChecks []limit.Instant // by the sweep, as list
	next       int             // position of the sweep in list
	unchecked  int             // ledgers that the sweep has not visited since the ring changed
}

func newLedgers(max int) ledgers { return ledgers{max: max, byKey: map[limit.Key]*ledger{}} }

func (ls *ledgers) has(k limit.Key) bool { return ls.byKey[k] != nil }

// isPrecise reports whether this node owns the counter and all nodes report every token.
func (ls *ledgers) isPrecise(k limit.Key) bool {
	l := ls.byKey[k]
	return l != nil && l.Precise()
}

// ignores reports whether a report is a refund that would evict another ledger to get its own. A
// counter without a ledger has no reported usage to refund.
func (ls *ledgers) ignores(k limit.Key, rep *estimate.Report) bool {
	return rep.Used < 0 && rep.Fresh && !rep.Register && !rep.HandOver && len(ls.list) >= ls.max && !ls.has(k)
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
	if len(ls.list) >= ls.max {
		ls.evict(id.Key)
	}
	l = &ledger{Ledger: *estimate.NewLedger(rule, now, ready), ID: id, index: len(ls.list), levelFraction: 1}
	ls.byKey[id.Key] = l
	ls.list, ls.nextChecks = append(ls.list, l), append(ls.nextChecks, 0)
	return l, true
}

// evict deletes one ledger to make room: the one nearest to full among a few that the key
// selects. Nodes that use the counter continue with their estimates.
func (ls *ledgers) evict(key limit.Key) {
	const sample = 8
	var victim *ledger
	random := key.Hi ^ key.Lo
	for range sample {
		random = random*6364136223846793005 + 1442695040888963407 // Knuth's generator
		l := ls.list[(random>>32)*uint64(len(ls.list))>>32]
		if !l.dirty && (victim == nil || l.levelFraction > victim.levelFraction) {
			victim = l
		}
	}
	if victim != nil {
		ls.close(victim)
	}
}

func (ls *ledgers) close(l *ledger) {
	delete(ls.byKey, l.Key)
	end := len(ls.list) - 1
	last := ls.list[end]
	ls.list[l.index], ls.nextChecks[l.index], last.index = last, ls.nextChecks[end], l.index
	ls.list, ls.nextChecks = ls.list[:end], ls.nextChecks[:end]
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
