package engine

import (
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Estimates are usually far above the real costs, so open holds may fill a quota that will turn out to have room. Taking that room at
// once could overdraw the quota. So a settled cost waits here, until it fits or real usage has filled the payer that it waits for.
//
// A stopping node cannot hand its waiting costs over, and a hold may last for hours. So there a cost that has waited for longHold takes
// the room of the quota's holds. Their settlements look at the record, and go to the credits if they no longer fit.

const (
	// The time between two attempts for one payer grows from movePause to maxMovePause while no cost joins its queue, so that an
	// abandoned hold causes few messages. Larger: balances show the wrong payer for longer.
	movePause    = 250 * limit.Millisecond
	maxMovePause = 5 * limit.Second

	// A cost waits for at most maxMoveTime, and at most maxMoves costs wait at a node. Any others stay where they are.
	maxMoveTime = limit.Hour
	maxMoves    = 50_000
)

// payments has the settlements of a node that are choosing their payer. It needs the lock of the engine.
type payments struct {
	open    []*Payment // their callers wait
	started uint64

	queues  []*moveQueue
	byPayer map[limit.Key]*moveQueue
	moves   int // in all queues

	isStopping bool
	pendingAt  limit.Instant // the last time at which there was any work
}

// moveQueue has the settled costs that wait for room at one payer, oldest first.
type moveQueue struct {
	payer   record.Payer
	costs   []*Payment
	grewAt  limit.Instant
	due     limit.Instant
	isAsked bool // the owner's answer is on its way
	wakeUp
}

// wakeUp is the Waiter of work that the driver resumes.
type wakeUp struct {
	woken atomic.Bool
	flush func()
}

// Wake makes the next Flush resume the work.
func (w *wakeUp) Wake() {
	w.woken.Store(true)
	w.flush()
}

// isMoving reports whether an owner is about to say if the cost of a payment fits.
func (ps *payments) isMoving(p *Payment) bool {
	q := ps.byPayer[p.ticket.Alternative.Key]
	return q != nil && q.isAsked
}

// queueMoveLocked lets the cost of a settled payment move to its other payer, now or when that has room.
func (e *core) queueMoveLocked(now limit.Instant, p *Payment) {
	ps := &e.payments
	payer := p.ticket.Alternative.Payer
	if ps.moves >= maxMoves || p.cost > e.unused(now, payer) {
		return
	}
	q := ps.byPayer[payer.Key]
	if q == nil {
		q = &moveQueue{}
		q.flush = e.requestFlush
		ps.byPayer[payer.Key] = q
		ps.queues = append(ps.queues, q)
		e.requestTick()
	}
	q.payer = payer // its terms are the latest
	q.costs = append(q.costs, p)
	q.grewAt = now
	q.due = min(q.due, now.Add(movePause))
	ps.moves++
	if len(q.costs) == 1 {
		e.moveCostsLocked(now, q)
	}
}

// moveCostsLocked moves the costs of a queue for which its payer has room, and drops those for which it never will.
func (e *core) moveCostsLocked(now limit.Instant, q *moveQueue) {
	q.due = now.Add(min(max(now.Sub(q.grewAt)/4, movePause), maxMovePause))
	q.isAsked = false
	unused := limit.Amount(0)
	_, rule := e.currentRule(q.payer)
	if rule != nil {
		unused = e.refreshUnused(now, record.Payer{Key: q.payer.Key, Rule: rule})
	}
	e.payments.moves -= len(q.costs)
	q.costs = slices.DeleteFunc(q.costs, func(p *Payment) bool { return p.cost > unused || now.Sub(p.began) >= maxMoveTime })
	var onCredits []*Payment
	for len(q.costs) > 0 {
		p := q.costs[0]
		claimed, outcome := e.claim(now, q.payer, p.cost, q)
		if outcome == claimDenied && e.payments.isStopping && p.isOnCredits() && now.Sub(p.began) >= longHold && p.cost <= unused {
			claimed = &record.Hold{Deadline: now.Add(paymentPatience)}
			e.records.Reserve(now, q.payer.Key, rule, p.cost, claimed)
			outcome = claimGranted
		}
		if outcome != claimGranted {
			q.isAsked = outcome == claimPending
			break
		}
		e.move(now, p, claimed.Ticket)
		unused -= p.cost
		q.costs = q.costs[1:]
		if p.isOnCredits() {
			onCredits = append(onCredits, p)
		}
	}
	e.payments.moves += len(q.costs)
	for _, p := range onCredits { // the quota may have got room meanwhile
		e.queueMoveLocked(now, p)
	}
}

// resumePaymentsLocked does the work of the payments and queues that are woken or due. It returns the longest time until the next call.
func (e *core) resumePaymentsLocked(now limit.Instant) (next limit.Span) {
	ps := &e.payments
	if len(ps.open)+len(ps.queues) == 0 {
		return limit.Forever
	}
	ps.pendingAt = now
	for _, q := range ps.queues {
		if q.woken.Swap(false) || now >= q.due {
			e.moveCostsLocked(now, q)
		}
	}
	ps.queues = slices.DeleteFunc(ps.queues, func(q *moveQueue) bool {
		if len(q.costs) == 0 {
			delete(ps.byPayer, q.payer.Key)
		}
		return len(q.costs) == 0
	})
	ps.open = slices.DeleteFunc(ps.open, func(p *Payment) bool {
		isDue := p.woken.Swap(false) || p.step == confirm || now.Sub(p.began) >= paymentPatience
		return isDue && !e.advanceLocked(now, p)
	})
	if len(ps.open) > 0 {
		return gossip.Interval
	}
	return movePause
}

// WaitingCosts returns how many settled costs wait for room at their other payer, and when any settlement was last busy with its payer.
func (e Driver) WaitingCosts() (costs int, at limit.Instant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.payments.moves, e.payments.pendingAt
}
