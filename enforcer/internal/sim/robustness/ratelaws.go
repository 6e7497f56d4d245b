package robustness

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the law that no rate admits more than its bound. It counts each window by itself, and each run of windows.

// gossipError is the part of a rate that Gossip may admit too much.
const gossipError = .02

// admission is the tokens of a call, and the time in which a node admitted them, by any node's clock.
type admission struct {
	Interval
	tokens float64
	paidAt time.Duration // 0 unless the cost has come from another payer
}

// admissions returns the admitted calls for which keep is nil or returns true, in the order of their ends.
func (a *account) admissions(keep func(*Call) bool) (all []admission) {
	for _, c := range a.calls {
		if tokens := a.tokens(c); tokens > 0 && (keep == nil || keep(c.decision())) {
			d := c.decision()
			all = append(all, admission{a.decidedIn(d).widen(clockError, clockError), float64(tokens), d.paidAt[a.position]})
		}
	}
	slices.SortStableFunc(all, func(x, y admission) int { return cmp.Compare(x.To, y.To) })
	return all
}

// decision returns the call that has admitted the tokens of c: for a settlement, its reservation.
func (c *Call) decision() *Call { return cmp.Or(c.releases, c) }

// decidedIn returns when a call was decided. A healthy pool answers a waiting request as soon as it has had its turn.
func (h *History) decidedIn(c *Call) Interval {
	if c.Wait == 0 || h.anyEvent(c.Interval, func(*Event) bool { return true }) {
		return c.Interval
	}
	return Interval{max(c.From, c.To-answerTime-h.stalled(c.Interval)), c.To}
}

// tally adds up admissions for many intervals.
type tally struct{ began, ended []subtotal }

// subtotal has the tokens up to a time.
type subtotal struct {
	at     time.Duration
	tokens float64
}

func newTally(all []admission) (t tally) {
	for _, c := range all {
		t.began = append(t.began, subtotal{c.From, c.tokens})
		t.ended = append(t.ended, subtotal{c.To, c.tokens})
	}
	for _, sums := range [][]subtotal{t.began, t.ended} {
		slices.SortFunc(sums, func(x, y subtotal) int { return cmp.Compare(x.at, y.at) })
		for i := 1; i < len(sums); i++ {
			sums[i].tokens += sums[i-1].tokens
		}
	}
	return t
}

func tokensBefore(sums []subtotal, t time.Duration) float64 {
	n := sort.Search(len(sums), func(i int) bool { return sums[i].at >= t })
	if n == 0 {
		return 0
	}
	return sums[n-1].tokens
}

// within returns how many tokens were certainly admitted in an interval.
func (t tally) within(in Interval) float64 {
	return tokensBefore(t.ended, in.To+1) - tokensBefore(t.began, in.From)
}

// touching returns how many tokens may have been admitted in an interval.
func (t tally) touching(in Interval) float64 {
	return tokensBefore(t.began, in.To+1) - tokensBefore(t.ended, in.From)
}

// checkRate compares the tokens up to each admitted call with the bound.
func (a *account) checkRate() string {
	all := a.admissions(nil)
	admitted := newTally(all)
	excesses := []func(Interval) float64{a.clockExcess(), a.timeoutExcess()}
	for i := range a.Events {
		excesses = append(excesses, a.rateExcess(&a.Events[i]))
	}
	excused := 0.0
	for from, last := range a.fullestIntervals(all, admitted) {
		in := Interval{from, last.To}
		got := admitted.within(in)
		bound := a.rateBound(in, a.sizeSince(a.stepEnd(in.To)-a.period(), last.Interval, admitted))
		for _, excess := range excesses {
			if got > bound {
				bound += excess(in)
			}
		}
		if got <= bound {
			continue
		}
		if withStalls := bound + a.unreported(in); got > withStalls {
			return fmt.Sprintf("got %.0f tokens from %v to %v; the bound is %.1f", got, in.From, in.To, withStalls)
		}
		excused = max(excused, got-bound)
	}
	a.explained.admissions += int(math.Ceil(excused)) // each has cost at least one token
	return ""
}

func (l Limit) isWindow() bool {
	return l.Algorithm == policy.FixedWindow || l.Algorithm == policy.SlidingWindow
}

// fullestIntervals yields the beginning and the last admission of each interval that may exceed the bound. For windows, these
// are whole periods. For a bucket, they begin at the moment of each second at which it was fullest.
func (a *account) fullestIntervals(all []admission, admitted tally) iter.Seq2[time.Duration, admission] {
	return func(yield func(time.Duration, admission) bool) {
		var starts []time.Duration
		for _, c := range all {
			if a.isWindow() {
				starts = a.periodStarts(starts[:0], Interval{admitted.began[0].at, c.To})
			} else {
				starts = a.withBucketStart(starts, c.From, admitted)
			}
			for _, from := range slices.Backward(starts) {
				if from <= c.From && !yield(from, c) {
					return
				}
			}
		}
	}
}

// periodStarts appends the beginnings of the periods that cover an interval, the earliest first.
func (a *account) periodStarts(starts []time.Duration, in Interval) []time.Duration {
	for n := a.periods(in); n > 0; n-- {
		starts = append(starts, a.stepEnd(in.To)-time.Duration(n)*a.period())
	}
	return starts
}

// withBucketStart adds a time to the starts, unless the bucket was fuller earlier in the same second.
func (a *account) withBucketStart(starts []time.Duration, t time.Duration, admitted tally) []time.Duration {
	if len(starts) == 0 || t.Truncate(time.Second) > starts[len(starts)-1].Truncate(time.Second) {
		return append(starts, t)
	}
	last := &starts[len(starts)-1]
	refill := a.sizeAt(t) * (t - *last).Seconds() / a.period().Seconds()
	if refill > tokensBefore(admitted.began, t)-tokensBefore(admitted.began, *last) {
		*last = t
	}
	return starts
}

// stepEnd returns when a window next moves on after a time. A fixed one moves by a period, a sliding one by a third of
// that, and a strict one all the time.
func (a *account) stepEnd(t time.Duration) time.Duration {
	steps := time.Duration(1)
	switch {
	case a.Strict:
		return t
	case a.Algorithm == policy.SlidingWindow:
		steps = 3
	}
	passed := (time.Duration(a.Epoch.UnixNano()) + t) % a.period()
	return t - passed + (passed*steps/a.period()+1)*a.period()/steps
}

// periods returns how many periods of a window cover an interval.
func (a *account) periods(in Interval) int {
	return max(1, int((a.stepEnd(in.To)-in.From+a.period()-1)/a.period()))
}

// rateBound returns what a healthy pool admits in an interval. For windows, lastSize is the size of the last one.
func (a *account) rateBound(in Interval, lastSize float64) float64 {
	size := a.sizeIn(in)
	burst := size
	refill := size * in.seconds() / a.period().Seconds()
	if a.isWindow() {
		burst = 0
		refill = size*float64(a.periods(in)-1) + lastSize
	}
	switch {
	case a.Sharing == "Local":
		return (burst + refill) * a.nodesIn(in)
	case a.isExact():
		return burst + refill
	case a.Kind == FairRate:
		return burst + refill*(1+gossipError)
	case a.Algorithm == policy.SlidingWindow && !a.Strict && !a.Asks && a.PerMinute == 0 && !a.Large: // tokens return at all nodes at once
		refill += a.tolerates(tokensReturned, (a.nodesIn(in)-1)*float64(a.periods(in)-1))
	}
	return burst + refill*(1+gossipError) + a.nodesIn(in)*a.clients[0].highestCost()
}

// highestCost returns the cost of the most expensive call to a rate.
func (c *client) highestCost() float64 {
	if c.mixesCosts {
		return maxMixedCost
	}
	return 1
}

// rateExcess returns a function that says how many tokens a rate may admit too much in an interval, because of an event.
func (a *account) rateExcess(e *Event) func(Interval) float64 {
	once := a.excess(e)
	unchecked := newTally(a.uncheckedAdmissions(e.mayKeepFromOwner))
	return func(in Interval) float64 {
		if !e.effect().overlaps(in) {
			return 0
		}
		during := in.intersect(e.effect())
		switch {
		case a.isExact():
			return once + a.withoutOwner(unchecked.touching(in), during)
		case e.column() == split: // each side may admit the whole limit, but no more in any one window
			return min(once, a.rateBound(during, a.sizeIn(during)))
		}
		return once
	}
}

// clockExcess returns a function that says how many tokens of an interval an Exact fixed window may count in the wrong window.
// With records, the owner grants a token by its own clock, and the node that uses it writes it down by another.
func (a *account) clockExcess() func(Interval) float64 {
	atEdge := newTally(a.admissions(func(c *Call) bool {
		return a.isExact() && a.Algorithm == policy.FixedWindow && a.stepEnd(c.From-clockError) <= c.To+clockError
	}))
	return func(in Interval) float64 { return a.tolerates(clocksDiffered, atEdge.within(in)) }
}
