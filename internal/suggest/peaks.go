package suggest

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// period is a length of time for which peaks are measured.
type period struct {
	name   string // of the unit
	per    string // as in rate.per
	length limit.Span
}

// periods are ordered by length, and each divides the next. So a window lies within one window of each longer period.
var periods = [...]period{{"second", "1s", limit.Second}, {"minute", "1m", limit.Minute}, {"hour", "1h", limit.Hour}}

// counts has a number of requests for each period.
type counts [len(periods)]int64

// client is what is known about one key. Its size does not depend on the number of its requests.
type client struct {
	key      []string
	requests int64
	last     limit.Instant // of the latest request
	current  counts        // in the windows that contain last
	peaks    counts        // the highest values of current
}

// add counts a request. Its time must not be before that of the previous one.
func (c *client) add(now limit.Instant) {
	for i := range periods {
		if length := int64(periods[i].length); int64(now)/length != int64(c.last)/length {
			c.current[i] = 0
		}
		c.current[i]++
		c.peaks[i] = max(c.peaks[i], c.current[i])
	}
	c.requests++
	c.last = now
}

// exceeds reports whether limits deny a request of the client. A limit of 0 is no limit.
func (c *client) exceeds(limits counts) bool {
	for i, requests := range limits {
		if requests > 0 && c.peaks[i] > requests {
			return true
		}
	}
	return false
}

// sortedPeaks returns the peaks of all clients in each period, in ascending order.
func sortedPeaks(clients []*client) (sorted [len(periods)][]int64) {
	for i := range sorted {
		sorted[i] = make([]int64, len(clients))
		for j, c := range clients {
			sorted[i][j] = c.peaks[i]
		}
		slices.Sort(sorted[i])
	}
	return sorted
}

// describe returns the distribution of the sorted peaks of a period. There is at least one.
func describe(p period, sorted []int64) Period {
	percentile := func(percent int) int64 { return sorted[(len(sorted)*percent+99)/100-1] }
	out := Period{Name: p.name, Median: percentile(50), P90: percentile(90), P99: percentile(99), Max: percentile(100)}
	for upTo, counted := int64(1), 0; counted < len(sorted); upTo *= 2 {
		end, _ := slices.BinarySearch(sorted, upTo+1)
		out.Histogram = append(out.Histogram, Bucket{UpTo: upTo, Clients: end - counted})
		counted = end
	}
	return out
}

// busiest returns up to n of the clients for which a condition holds, those with the most requests first. Among equal
// clients, the earlier one is first.
func busiest(clients []*client, n int, limits counts, selected func(*client) bool) []Client {
	var top []*client
	for _, c := range clients {
		if !selected(c) {
			continue
		}
		at, _ := slices.BinarySearchFunc(top, c, func(a, b *client) int { return cmp.Or(cmp.Compare(b.requests, a.requests), -1) })
		if at < n {
			top = slices.Insert(top[:min(len(top), n-1)], at, c)
		}
	}
	out := make([]Client, len(top))
	for i, c := range top {
		out[i] = Client{Key: c.key, Requests: c.requests, Peaks: c.peaks[:], Exceeds: []string{}}
		for j, requests := range limits {
			if requests > 0 && c.peaks[j] > requests {
				out[i].Exceeds = append(out[i].Exceeds, periods[j].name)
			}
		}
	}
	return out
}
