package decide

import (
	"iter"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file carries the times of use over to another algorithm. If all tokens counted as just used, none would return for
// a whole period, and a steady client would run out although it is within both limits.
const (
	// maxUses is the most batches in which tokens are carried over. Larger: a change takes more CPU. Smaller: tokens
	// return later.
	maxUses = 64

	// longPeriod is the period from which a limit is a quota: keeping all usage matters more than admitting a steady client.
	longPeriod = limit.Day

	// steadyLead is the part of a period by which a steady client may be ahead of the rate. From 1/3 on, a burst across two
	// sub-windows would look steady.
	steadyLead = 0.25
)

// uses yields the tokens that count at now, the oldest first, with the time of their use.
func (p *Params) uses(s State, now limit.Instant) iter.Seq2[limit.Instant, uint64] {
	return func(yield func(limit.Instant, uint64) bool) {
		used := uint64(p.Used(s, now))
		for done := uint64(0); done < used; {
			tokens := min(ceilDiv(used, maxUses), used-done)
			done += tokens
			if !yield(min(now, p.timeOfUse(s, now, done, used)), tokens) {
				return
			}
		}
	}
}

// timeOfUse estimates when the nth of the used tokens was taken, counting from 1. Where the state does not know, it assumes a
// steady client.
func (p *Params) timeOfUse(s State, now limit.Instant, n, used uint64) limit.Instant {
	switch {
	case p.algorithm == Sliding:
		return p.timeOfUseSliding(s, now, used-n)
	case p.algorithm == Strict:
		step := historyOf(s).at(p.stepAt(now)).returnStep(n)
		return p.stepStart(step).Add(-p.Per() - 1)
	case n > p.burst: // an overdraft
		return now
	case p.algorithm == Bucket:
		last := limit.Instant(p.minus(fullAt(s), p.spanOf(used)).ceil()) // taking all tokens then gives the same level
		if used > p.requests {                                           // no steady client gets that far
			return last
		}
		return last.Add(-limit.Span(p.spanOf(used - n).ns)) // a shared bucket gets a steady client's tokens in batches
	}
	// A steady client cannot have been earlier than this. Still, no token returns before the fixed window would have ended.
	start := p.WindowStart(now)
	elapsed := uint64(max(0, now.Sub(start)))
	return start.Add(limit.Span(partOf(elapsed, n-1, used+1)))
}

// partOf returns whole·n/of, rounded down. The result must fit into 64 bits.
func partOf(whole, n, of uint64) uint64 {
	hi, lo := bits.Mul64(whole, n)
	part, _ := bits.Div64(hi, lo, of)
	return part
}

// carryToSliding is Rescale to a sliding or strict window.
func carryToSliding(s State, now limit.Instant, from, to *Params) (next State) {
	used := uint64(from.Used(s, now))
	aside := from.asideAt(s, now)
	if to.Per() < from.Per() { // at their real times, most tokens would be forgotten at once
		return to.add(State{}, now, used+aside)
	}
	oldest := now.Add(1 - to.Per())
	for at, tokens := range from.uses(s, now) {
		next = to.add(next, max(at, oldest), tokens)
	}
	if to.algorithm == Sliding {
		next = to.countOldestInFull(next, now)
	}
	return to.add(next, now, aside)
}

// isAlgorithmChange reports whether two limits have different algorithms for the same period.
func isAlgorithmChange(from, to *Params) bool {
	return from.algorithm != to.algorithm && from.Per() == to.Per()
}

// spared returns how many tokens of a steady client do not count after a change to a bucket or a fixed window. Neither can
// return single tokens at their time, so they would deny that client.
func spared(s State, now limit.Instant, from, to *Params) uint64 {
	used := uint64(from.Used(s, now))
	isWithinBoth := used <= min(from.burst, from.requests, to.requests) && from.asideAt(s, now) == 0
	if !isAlgorithmChange(from, to) || from.Per() >= longPeriod || !isWithinBoth || !isSteady(s, now, from, to) {
		return 0
	}
	var replayed State
	for at, tokens := range from.uses(s, now) {
		replayed = to.add(replayed, at, tokens)
	}
	counted := uint64(to.Used(replayed, now))
	if to.algorithm == Bucket { // it refills faster than the client uses it, so the tokens that were left are enough
		left := from.burst - used
		counted = max(min(counted, to.burst-1), to.burst-min(to.burst, left))
	}
	return used - min(used, counted)
}

// isSteady reports whether the tokens of s were used without a burst far above the new rate.
func isSteady(s State, now limit.Instant, from, to *Params) bool {
	requests := float64(to.requests)
	mostAhead := 1 + steadyLead*requests // in tokens
	if from.algorithm == Bucket {        // it measures exactly that
		return from.missing(s, now) <= mostAhead
	}
	ahead := 0.0
	last := limit.Instant(0)
	for at, tokens := range from.uses(s, now) {
		refill := requests * float64(at.Sub(last)) / float64(to.per)
		ahead = max(0, ahead-refill) + float64(tokens)
		if ahead > mostAhead {
			return false
		}
		last = at
	}
	return true
}

// nextTokenWithin returns a bucket that has a token after the given time at the latest.
func (p *Params) nextTokenWithin(s State, now limit.Instant, wait limit.Span) State {
	late := max(0, p.retryBucket(s, now, 1)-wait)
	return bucketState(p.minus(fullAt(s), span{ns: uint64(late)}), s.third)
}
