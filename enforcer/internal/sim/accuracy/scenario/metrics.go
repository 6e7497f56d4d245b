package scenario

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Never is the result of Settled and Repaid if it did not happen.
var Never = math.Inf(1)

// horizon is the time that Settled and Repaid observe.
const horizon = 10 * limit.Second

// index returns the number of bins in t, up to the end of the record.
func (r *Result) index(t limit.Span) int { return min(max(0, int(t/bin)), len(r.arrived)-1) }

// most returns the largest increase of a cumulative sum in any stretch of width bins within [from,
// to].
func most(sum []float64, from, to, width int) float64 {
	largest := 0.0
	width = min(width, to-from)
	for i := from + width; i <= to; i++ {
		largest = max(largest, sum[i]-sum[i-width])
	}
	return largest
}

// Over returns the excess in the worst stretch of time with the given width, within [from, to]. The
// excess are the admitted tokens that one exact limiter would have denied. It is in percent of the
// refill in that time.
func (r *Result) Over(width, from, to limit.Span) float64 {
	tokens := most(r.excess, r.index(from), r.index(to), int(width/bin))
	return 100 * tokens / math.Max(1, r.Scenario.Limit.Rate()*seconds(width))
}

// Over1 returns Over for the worst second of the whole run.
func (r *Result) Over1() float64 { return r.Over(limit.Second, 0, r.Scenario.Duration) }

// OverTokens returns the excess in the worst second, in tokens.
func (r *Result) OverTokens() float64 {
	return most(r.excess, 0, len(r.excess)-1, int(limit.Second/bin))
}

// Admitted returns the number of admitted tokens.
func (r *Result) Admitted() float64 { return last(r.admitted) }

// Net returns the long-term excess: admitted tokens minus refill and burst, in percent of the
// refill. It is negative if less was admitted.
func (r *Result) Net() float64 {
	refilled := r.Scenario.Limit.Rate() * seconds(r.Scenario.Duration-r.Scenario.Load.Begins)
	allowed := refilled
	if r.Scenario.Limit.bucket() {
		allowed += r.Scenario.Limit.Depth()
	}
	return 100 * (last(r.admitted) - allowed) / refilled
}

// Under returns how much less the pool admitted within [from, to] than one exact limiter would
// have, in percent. It is negative if the pool admitted more.
func (r *Result) Under(from, to limit.Span) float64 {
	a, b := r.index(from), r.index(to)
	ideal := r.ideal[b] - r.ideal[a]
	if ideal == 0 {
		return 0
	}
	return 100 * (ideal - (r.admitted[b] - r.admitted[a])) / ideal
}

// Lost returns how many tokens less the pool admitted than one exact limiter would have. It is
// negative if the pool admitted more.
func (r *Result) Lost() float64 { return last(r.ideal) - last(r.admitted) }

// Settled returns the settling time after a change of the load, in seconds. From then on, the
// admitted tokens in each stretch of 200 ms differ from those of one exact limiter by at most 15 %
// of the rate. Settled observes 10 s.
func (r *Result) Settled(change limit.Span) float64 {
	const width = int(200 * limit.Millisecond / bin)
	from, to := r.index(change), r.index(change+horizon)
	most := .15*r.Scenario.Limit.Rate()*float64(width)*seconds(bin) + 1
	settled := from
	for i := from + width; i <= to; i += 10 {
		if math.Abs((r.admitted[i]-r.admitted[i-width])-(r.ideal[i]-r.ideal[i-width])) > most {
			settled = i
		}
	}
	return r.orNever(settled, from, to)
}

// Repaid returns the time from a change of the load until refill has repaid the pool's overdraft,
// in seconds. It ignores overdrafts of up to the refill of 10 ms, and observes 10 s.
func (r *Result) Repaid(change limit.Span) float64 {
	rate := r.Scenario.Limit.Rate()
	depth := r.Scenario.Limit.Depth()
	from, to := r.index(change), r.index(change+horizon)
	level := depth
	repaid := from
	for i := range to {
		level = math.Min(depth, level+rate*seconds(bin)) - (r.admitted[i+1] - r.admitted[i])
		if i >= from && level < -math.Max(1, rate/100) {
			repaid = i
		}
	}
	return r.orNever(repaid, from, to)
}

// orNever returns the seconds from a bin to the last one with a deviation. It returns Never if the
// deviation lasts until the end of the observed time.
func (r *Result) orNever(bad, from, to int) float64 {
	if bad > from && to-bad <= int(100*limit.Millisecond/bin) {
		return Never
	}
	return seconds(limit.Span(bad-from) * bin)
}

// AdmittedRate returns the admitted tokens per second within [from, to], as a multiple of the
// limit's rate: the average, and the values of the seconds with the least and the most.
func (r *Result) AdmittedRate(from, to limit.Span) (average, least, most float64) {
	const width = int(limit.Second / bin)
	a, b := r.index(from), r.index(to)
	rate := r.Scenario.Limit.Rate()
	average = (r.admitted[b] - r.admitted[a]) / (seconds(limit.Span(b-a)*bin) * rate)
	least = math.Inf(1)
	w := min(width, b-a)
	for i := a + w; i <= b; i += 10 {
		x := (r.admitted[i] - r.admitted[i-w]) / (seconds(limit.Span(w)*bin) * rate)
		least = math.Min(least, x)
		most = math.Max(most, x)
	}
	return average, least, most
}

// Windows returns the excess of the worst fixed window, and the mean of all, in percent of the
// limit.
func (r *Result) Windows() (worst, mean float64) {
	l := r.Scenario.Limit
	width := int(l.Per / bin)
	n := (len(r.admitted) - 1) / width
	worst = math.Inf(-1)
	for i := 1; i <= n; i++ {
		worst = math.Max(worst, r.admitted[i*width]-r.admitted[(i-1)*width])
	}
	percent := func(tokens float64) float64 { return 100 * (tokens/float64(l.Requests) - 1) }
	return percent(worst), percent(r.admitted[n*width] / float64(n))
}

// Fairness returns Jain's index of the nodes' admission ratios since Scenario.Warm. It is 1 if
// every node admits the same part of its requests. Nodes with less than 20 requested tokens are
// ignored.
func (r *Result) Fairness() float64 {
	var n, sum, squares float64
	for i, arrived := range r.arrivedAt {
		if arrived >= 20 {
			x := float64(r.admittedAt[i]) / float64(arrived)
			n++
			sum += x
			squares += x * x
		}
	}
	if squares == 0 {
		return 1
	}
	return sum * sum / (n * squares)
}

// Cost is the traffic of a pool, per second.
type Cost struct{ Entries, Frames, Bytes float64 }

// Cost returns the average traffic of the whole pool from the last mark before the given time.
// There are marks at the start of the run, of the load and of the steady state.
func (r *Result) Cost(from limit.Span) Cost {
	end := r.marks[len(r.marks)-1]
	begin := r.marks[0]
	for _, m := range r.marks[:len(r.marks)-1] {
		if m.at <= from {
			begin = m
		}
	}
	per := seconds(end.at - begin.at)
	return Cost{
		Entries: float64(end.entries-begin.entries) / per,
		Frames:  float64(end.frames-begin.frames) / per,
		Bytes:   float64(end.bytes-begin.bytes) / per,
	}
}

// EntriesPerNode returns the entries per second that each node sent for each key, since the load
// began.
func (r *Result) EntriesPerNode() float64 {
	s := r.Scenario
	return r.Cost(s.Load.Begins).Entries / float64(s.Nodes) / float64(s.Keys)
}

func seconds(d limit.Span) float64 { return float64(d) / float64(limit.Second) }

func last(sum []float64) float64 { return sum[len(sum)-1] }

// Above returns the number of admitted tokens that one exact limiter would have denied at the same
// time. Unlike Over, it does not round times to bins.
func (r *Result) Above() float64 { return r.above }

// Ratio returns the admitted tokens, divided by those that one exact limiter would have admitted of
// the same requests.
func (r *Result) Ratio() float64 { return r.admitted[len(r.admitted)-1] / r.ideal[len(r.ideal)-1] }
