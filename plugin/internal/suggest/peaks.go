package suggest

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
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

// advance resets the counts of the windows that have ended between two times.
func (n *counts) advance(from, to limit.Instant) {
	for i := range periods {
		if length := int64(periods[i].length); int64(from)/length != int64(to)/length {
			n[i] = 0
		}
	}
}

func (n *counts) plusOne() counts {
	next := *n
	for i := range next {
		next[i]++
	}
	return next
}

// raise makes each count at least as high as the other one.
func (n *counts) raise(other counts) {
	for i := range n {
		n[i] = max(n[i], other[i])
	}
}

// exceeds reports whether a count is above its limit. A limit of 0 means no limit.
func (n *counts) exceeds(limits counts) bool {
	for i, requests := range limits {
		if requests > 0 && n[i] > requests {
			return true
		}
	}
	return false
}

// client is what is known about one key. Its size does not depend on the number of its requests.
type client struct {
	key      []string
	requests int64
	last     limit.Instant // of the latest request
	current  counts        // in the windows that contain last
	peaks    counts        // the highest values of current

	habits
	kind Kind // known after the whole log
}

// add counts a request. Its time must not be before that of the previous one.
func (c *client) add(now limit.Instant) {
	c.current.advance(c.last, now)
	c.current = c.current.plusOne()
	c.peaks.raise(c.current)
	c.requests++
	c.last = now
}

// exceeds reports whether limits deny a request of the client.
func (c *client) exceeds(limits counts) bool { return c.peaks.exceeds(limits) }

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

// steps counts the clients by their peaks in period i, for each round number up to at least n. No peak is above n.
func steps(clients []*client, i int, n int64) []Step {
	bounds := roundNumbers(n)
	all := make([]Step, len(bounds))
	for j, upTo := range bounds {
		all[j].UpTo = upTo
	}
	for _, c := range clients {
		if j, _ := slices.BinarySearch(bounds, c.peaks[i]); c.kind == Browser {
			all[j].Browsers++
		} else {
			all[j].Others++
		}
	}
	return all
}

// busiest returns up to n of the clients for which a condition holds, those with the most requests first. Among equal
// clients, the earlier one is first.
func busiest(clients []*client, n int, selected func(*client) bool) (top []*client) {
	for _, c := range clients {
		if !selected(c) {
			continue
		}
		at, _ := slices.BinarySearchFunc(top, c, func(a, b *client) int { return cmp.Or(cmp.Compare(b.requests, a.requests), -1) })
		if at < n {
			top = slices.Insert(top[:min(len(top), n-1)], at, c)
		}
	}
	return top
}

// listing has the rows that a result shows for each client. A client may be in several tables.
type listing map[*client][]*Client

// table returns a row for each client, and remembers them for countDenials.
func (l listing) table(clients []*client, limits counts) []Client {
	rows := make([]Client, len(clients))
	for i, c := range clients {
		rows[i] = Client{Key: c.key, Kind: c.kind, Requests: c.requests, Peaks: c.peaks[:], Exceeds: []string{}}
		for j, requests := range limits {
			if requests > 0 && c.peaks[j] > requests {
				rows[i].Exceeds = append(rows[i].Exceeds, periods[j].name)
			}
		}
		l[c] = append(l[c], &rows[i])
	}
	return rows
}
