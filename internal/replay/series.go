package replay

import "time"

// timeline is the time axis of all series of a replay. The length of a log is unknown before its end, so the step grows
// whenever a request falls beyond MaxPoints.
type timeline struct {
	step   int64 // seconds
	first  int64 // the first point begins at first × step seconds since 1970
	points int   // in use
	series []*counts
}

// counts is a Series under construction.
type counts [MaxPoints]struct{ requests, denied int64 }

func (c *counts) add(point int, denied bool) {
	c[point].requests++
	if denied {
		c[point].denied++
	}
}

func (t *timeline) newSeries() *counts {
	t.series = append(t.series, new(counts))
	return t.series[len(t.series)-1]
}

// point returns the index for a time in seconds since 1970. Times must not decrease.
func (t *timeline) point(second int64) int {
	if t.points == 0 {
		t.step = 1
		t.first = second
	}
	for second/t.step-t.first >= MaxPoints {
		t.widen()
	}
	t.points = int(second/t.step-t.first) + 1
	return t.points - 1
}

// widen merges the points of all series into those of the next step.
func (t *timeline) widen() {
	factor := nextStep(t.step) / t.step
	for _, c := range t.series {
		var merged counts
		for i, p := range c {
			to := &merged[(t.first+int64(i))/factor-t.first/factor]
			to.requests += p.requests
			to.denied += p.denied
		}
		*c = merged
	}
	t.step = t.step * factor
	t.first = t.first / factor
}

// nextStep returns the next round number of seconds. It is a multiple of step.
func nextStep(step int64) int64 {
	const minute, hour = 60, 3600
	for _, s := range [...]int64{5, 10, 30, minute, 5 * minute, 10 * minute, 30 * minute, hour, 3 * hour} {
		if s > step {
			return s
		}
	}
	return 2 * step
}

func (t *timeline) start() time.Time { return time.Unix(t.first*t.step, 0).UTC() }

// export returns the points in use, and their sums.
func (t *timeline) export(c *counts) (s Series, requests, denied int64) {
	for _, p := range c[:t.points] {
		s.Requests = append(s.Requests, p.requests)
		s.Denied = append(s.Denied, p.denied)
		requests += p.requests
		denied += p.denied
	}
	return s, requests, denied
}
