package main

import (
	"fmt"
	"math"
	"text/tabwriter"
)

const (
	// leastAnswered is the part of a row's rate that must be answered. It allows for chance in a short run.
	leastAnswered = .8

	// studentT turns the standard error of ten periods into a 95 % confidence interval.
	studentT = 2.262
)

// figure computes a value for a candidate between two of its marks.
type figure func(c *candidate, from, to mark) float64

// overall returns a figure for the whole measurement.
func (c *candidate) overall(f figure) float64 { return f(c, c.marks[0], c.marks[periods]) }

// units is the figure that costs are divided by: the calls, or for an idle pool the seconds of all its enforcers.
func (w workload) units(_ *candidate, from, to mark) float64 {
	if w.idle() {
		return poolSize * to.at.Sub(from.at).Seconds()
	}
	return float64(to.calls - from.calls)
}

func (w workload) cpuMicros(c *candidate, from, to mark) float64 {
	return micros(to.cpu-from.cpu) / w.units(c, from, to)
}

func medianMicros(c *candidate, from, to mark) float64 {
	if from.calls == to.calls {
		return math.NaN()
	}
	return median(c.latencies[from.calls:to.calls], micros)
}

func answeredRate(_ *candidate, from, to mark) float64 {
	return float64(to.calls-from.calls) / to.at.Sub(from.at).Seconds()
}

// ratio compares this tree with the mean of both copies of the earlier release.
type ratio struct {
	value  float64
	copies float64 // the error: how much the second copy differs from the first, in percent
}

func ratioOf(value func(position int) float64) ratio {
	first := value(earlierRelease)
	second := value(earlierCopy)
	mean := (first + second) / 2
	return ratio{value: value(thisTree) / mean, copies: 100 * (second/first - 1)}
}

// margin returns half of the 95 % confidence interval of a figure's ratio.
func margin(all []*candidate, f figure) float64 {
	var ratios [periods]float64
	var mean, variance float64
	for p := range ratios {
		inPeriod := func(i int) float64 { return f(all[i], all[i].marks[p], all[i].marks[p+1]) }
		ratios[p] = ratioOf(inPeriod).value
		mean += ratios[p] / periods
	}
	for _, r := range ratios {
		variance += (r - mean) * (r - mean) / (periods - 1)
	}
	return studentT * math.Sqrt(variance/periods)
}

// report prints the figures of each candidate, and then the ratios. It returns whether they pass.
func (w workload) report(t *tabwriter.Writer, all []*candidate) (met bool, err error) {
	peaks := make([]float64, len(all))
	for i, c := range all {
		if err := w.checkAnswers(c); err != nil {
			return false, err
		}
		if peaks[i], err = c.peakMemory(); err != nil {
			return false, err
		}
		line(t, w.name+": "+c.name, w.describe(c, peaks[i]), "", true)
	}
	met = w.judgeRatio(t, "CPU", w.cpu, all, w.cpuMicros)
	if w.rate > 0 {
		met = w.judgeRatio(t, "median latency", w.latency, all, medianMicros) && met
		w.printOverhead(t, all[thisTree], all[doNothing])
		w.printOverhead(t, all[earlierRelease], all[doNothing])
	}
	memory := ratioOf(func(i int) float64 { return peaks[i] })
	measured := fmt.Sprintf("%.3f; the copies differ by %+.1f %%", memory.value, memory.copies)
	fits := w.memory.judgeAs(t, w.name+": peak memory, relative to "+all[earlierRelease].name, measured, memory.value)
	return met && fits, nil
}

// checkAnswers returns an error if a candidate did other work than the row describes.
func (w workload) checkAnswers(c *candidate) error {
	if rate := c.overall(answeredRate); rate < leastAnswered*w.rate {
		return fmt.Errorf("%s answered only %.0f of %.0f calls a second: try again on a quieter machine", c.name, rate, w.rate)
	}
	if !w.flood && float64(c.denied) > mostDenied*float64(len(c.latencies)) {
		return fmt.Errorf("%s denied %d of %d calls: try again on a quieter machine", c.name, c.denied, len(c.latencies))
	}
	return nil
}

// describe returns the figures of one candidate. peak is its memory in bytes.
func (w workload) describe(c *candidate, peak float64) string {
	units := c.overall(w.units)
	wakeUps := (c.after.wakeUps - c.before.wakeUps) / units
	frames := (c.after.frames - c.before.frames) / units
	costs := fmt.Sprintf("%.1f µs, %.2f wake-ups, %.2f frames", c.overall(w.cpuMicros), wakeUps, frames)
	if w.idle() {
		return fmt.Sprintf("%s a second in each process; %.0f MiB", costs, peak/mebibyte)
	}
	return fmt.Sprintf("%s a call; %.0f/s, p50 %.0f µs, %.0f MiB", costs, c.overall(answeredRate), c.overall(medianMicros), peak/mebibyte)
}

func (w workload) judgeRatio(t *tabwriter.Writer, what string, g goal, all []*candidate, f figure) (passes bool) {
	r := ratioOf(func(i int) float64 { return all[i].overall(f) })
	measured := fmt.Sprintf("%.3f ± %.3f; the copies differ by %+.1f %%", r.value, margin(all, f), r.copies)
	return g.judgeAs(t, fmt.Sprintf("%s: %s, relative to %s", w.name, what, all[earlierRelease].name), measured, r.value)
}

// printOverhead prints what a pool adds to the do-nothing server.
func (w workload) printOverhead(t *tabwriter.Writer, pool, nothing *candidate) {
	cpu := pool.overall(w.cpuMicros) / nothing.overall(w.cpuMicros)
	added := pool.overall(medianMicros) - nothing.overall(medianMicros)
	measured := fmt.Sprintf("%.2f times the CPU, median latency %+.0f µs", cpu, added)
	line(t, fmt.Sprintf("%s: %s, beside the %s", w.name, pool.name, nothing.name), measured, "", true)
}
