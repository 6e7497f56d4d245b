package account

import (
	"math"
	"math/bits"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// sharedEstimate is the estimate of a shared counter. Few counters are shared, so estimates are
// stored apart from the entries.
type sharedEstimate struct {
	estimate.Estimate
	slot uint32 // of the counter; none if this place is free
}

const estimatesPerChunk = 16

// estimates holds the estimates of a shard. A place is the number of an estimate, from 1.
type estimates struct {
	chunks     [][]sharedEstimate
	nextChecks []uint32 // by place - 1: time of the next check, in milliseconds
	places     uint32   // number of places used so far, including free ones
	free       []uint32
	used       int
}

func (es *estimates) at(place uint32) *sharedEstimate {
	return &es.chunks[(place-1)/estimatesPerChunk][(place-1)%estimatesPerChunk]
}

func (es *estimates) add(slot uint32) (place uint32, l *sharedEstimate) {
	if n := len(es.free); n > 0 {
		place, es.free = es.free[n-1], es.free[:n-1]
	} else {
		es.places++
		place = es.places
		if int(place) > len(es.chunks)*estimatesPerChunk {
			es.chunks = append(es.chunks, make([]sharedEstimate, estimatesPerChunk))
			es.nextChecks = append(es.nextChecks, make([]uint32, estimatesPerChunk)...)
		}
	}
	es.used++
	l = es.at(place)
	*l = sharedEstimate{slot: slot}
	return place, l
}

func (es *estimates) remove(place uint32) {
	*es.at(place) = sharedEstimate{slot: none}
	es.free = append(es.free, place)
	es.used--
}

// bitmap is a set of shard numbers.
type bitmap []atomic.Uint64

func newBitmap(n int) bitmap { return make(bitmap, (n+63)/64) }

func (b bitmap) set(i int)   { b[i/64].Or(1 << (i % 64)) }
func (b bitmap) unset(i int) { b[i/64].And(^(1 << (i % 64))) }

// next returns the lowest number in the set that is at least i, or -1.
func (b bitmap) next(i int) int {
	for word := i / 64; word < len(b); word++ {
		set := b[word].Load()
		if word == i/64 {
			set &= ^uint64(0) << (i % 64)
		}
		if set != 0 {
			return word*64 + bits.TrailingZeros64(set)
		}
	}
	return -1
}

// estimateOf returns the estimate of an entry, or nil when its counter is not shared.
func (sh *shard) estimateOf(e *entry) *sharedEstimate {
	if !e.shared() {
		return nil
	}
	return sh.estimates.at(e.place())
}

// startSharing gives an entry an estimate, which begins with the entry's unreported usage.
func (s *Store) startSharing(sh *shard, now limit.Instant, slot uint32, e *entry, r *estimate.Rule) *sharedEstimate {
	used := e.used()
	place, l := sh.estimates.add(slot)
	sh.generation++
	unreported := float64(r.DecayUnreported(e.unreported, e.sinceDecay(now)))
	l.Start(r, now, e.state, used, min(unreported, float64(used)), uint16(sh.generation))
	if p := paramsOf(s.meters.Load().rows, e.ref()); p != nil && used != 0 && int64(p.Used(e.state, now)) > used {
		estimate.ExpectReturn(&l.Estimate) // the older tokens count as its own usage too, and may be from reservations
	}
	e.setPlace(place)
	e.unreported = 0
	if sh.estimates.used == 1 {
		s.sharing.set(sh.number)
	}
	s.countEstimate(e, 1)
	s.noteLevel(sh, e)
	return l
}

// stopSharing removes the estimate of an entry. The entry keeps the unreported usage. C is nil
// when the meter of the counter is gone.
func (s *Store) stopSharing(sh *shard, c *estimate.Counter, now limit.Instant, e *entry) {
	l := sh.estimateOf(e)
	if c != nil { // at a low rate, even a part of a token matters
		c.Settle(now)
		e.state = c.Params.MovePart(e.state, now, l.Uncharged())
	}
	used, unreported := l.Unreported()
	sh.estimates.remove(e.place())
	e.setUsed(used)
	e.unreported = float32(unreported)
	e.decayedAt = millis(now)
	if sh.estimates.used == 0 {
		s.sharing.unset(sh.number)
	}
	s.countEstimate(e, -1)
}

// countShared counts a request for the reports to the owner. It begins to share the counter
// when the owner has to receive a report.
//
// While the owner approves a client's requests, the nodes need no forecasts, which could only cause false denials. So denials
// count as demand only after a request has been admitted without approval.
func (s *Store) countShared(sh *shard, now limit.Instant, c *Charge, e *entry) {
	l := sh.estimateOf(e)
	switch {
	case l != nil && c.asksOwner && !c.takes() && !l.HasDemand():
		return
	case l != nil:
		l.Count(c.params, c.rule, now, c.Cost, c.takes())
	case c.needsOwner:
		l = s.startSharing(sh, now, c.slot, e, c.rule)
		l.ReportAgain()
	case c.takes() && e.used()+int64(c.Cost) < 0: // refunds tokens that were reported already
		refund := c.Cost + limit.Amount(e.used())
		e.setUsed(0)
		e.unreported = 0
		l = s.startSharing(sh, now, c.slot, e, c.rule)
		l.Count(c.params, c.rule, now, refund, true)
		l.ReportAgain()
	case !c.takes():
		if !e.exceedsLeeway(c.rule, now) || !s.mayShare(now, e) {
			return
		}
		l = s.startSharing(sh, now, c.slot, e, c.rule) // it has usage from before the limit was shared
	default:
		mustReport := e.addUnreported(c.rule, now, c.Cost) || c.Work != 0 || c.rule.IsLow(c.params, e.state, now) || c.drainsBucket()
		if !mustReport || !s.mayShare(now, e) {
			return
		}
		l = s.startSharing(sh, now, c.slot, e, c.rule)
		l.CountFirst(now, c.Cost)
		if c.Work != 0 { // another node may correct this charge, even if this one has crashed
			l.ReportAgain()
		}
	}
	if c.Work != 0 && c.takes() {
		estimate.ExpectReturn(&l.Estimate)
	}
	if c.Work == Reserved && c.Cost > 1 && c.takes() { // a settlement would refund the estimate, even if a crash had lost it
		estimate.Replicate(&l.Estimate)
	}
	if c.verdict == approval.Approved && c.takes() {
		l.ForgetDemand(now, c.Cost)
		if c.drainsBucket() {
			l.ReportAgain()
		}
	}
	s.markChanged(sh, c.slot, e)
}

// addAlone counts tokens while no other node is in the pool. To be fast, it ignores refill:
// settleUnreported subtracts it when another node has joined.
func (e *entry) addAlone(cost limit.Amount) {
	e.setUsed(e.used() + int64(cost))
	e.unreported = unsettled
}

// settleUnreported computes the unreported usage after the node was alone: the tokens that were
// used and not refilled since.
func (e *entry) settleUnreported(p *decide.Params, now limit.Instant) {
	if e.unreported >= 0 {
		return
	}
	used := min(e.used(), int64(p.Used(e.state, now)))
	e.setUsed(used)
	e.unreported = float32(used)
	e.decayedAt = millis(now)
}

// exceedsLeeway reports whether the node has to report the tokens that it has used so far.
func (e *entry) exceedsLeeway(r *estimate.Rule, now limit.Instant) bool {
	return r.MustReport(r.DecayUnreported(e.unreported, e.sinceDecay(now)))
}

// addUnreported counts tokens that were used without a report. It reports whether they exceed
// the leeway, so that the node has to report them.
func (e *entry) addUnreported(r *estimate.Rule, now limit.Instant, cost limit.Amount) bool {
	rest := r.DecayUnreported(e.unreported, e.sinceDecay(now))
	if rest <= 0 {
		e.setUsed(0)
	}
	e.unreported = rest + float32(cost)
	e.decayedAt = millis(now)
	e.setUsed(e.used() + int64(cost))
	return r.MustReport(e.unreported)
}

// sinceDecay returns the time since decayedAt, up to 49 days. It returns 0 when the clock was
// set back by up to 10 seconds.
func (e *entry) sinceDecay(now limit.Instant) limit.Span {
	const maxStepBack = 10_000 // milliseconds
	passed := millis(now) - e.decayedAt
	if passed > math.MaxUint32-maxStepBack {
		return 0
	}
	return limit.Span(passed) * limit.Millisecond
}

// markChanged notes that requests were decided on a shared counter, and calls Options.Wake if
// this is the first one since Changed was called.
func (s *Store) markChanged(sh *shard, slot uint32, e *entry) {
	if e.changed() {
		return
	}
	e.meter |= changedBit
	if len(sh.changed) == cap(sh.changed) { // allocate for all slots at once, and never more
		sh.changed = append(make([]uint32, 0, len(sh.chunks)*chunkSlots), sh.changed...)
	}
	sh.changed = append(sh.changed, slot)
	if len(sh.changed) == 1 {
		s.changed.set(sh.number)
		if s.wake != nil && !s.awake.Load() && !s.awake.Swap(true) {
			s.wake()
		}
	}
}

// millis returns an instant in milliseconds. It wraps around after 49 days.
func millis(t limit.Instant) uint32 { return uint32(t / limit.Instant(limit.Millisecond)) }
