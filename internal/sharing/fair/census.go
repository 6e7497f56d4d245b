package fair

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// sample has the smallest hashes of some clients, in ascending order. All nodes select the same
// clients, so the owner counts a client once, however many nodes it uses.
type sample []uint32

func (s *sample) add(hash uint32) {
	if len(*s) == sampleSize && hash >= (*s)[sampleSize-1] {
		return
	}
	if i, found := slices.BinarySearch(*s, hash); !found {
		*s = slices.Insert((*s)[:min(len(*s), sampleSize-1)], i, hash)
	}
}

// census estimates the number of recent clients of each class from samples. The more clients there
// are, the smaller the smallest hashes are (k minimum values, Bar-Yossef and others, 2002).
type census [][]sighting // by variant, ordered by hash

type sighting struct {
	hash uint32
	at   limit.Instant
}

func (c census) add(now limit.Instant, variant uint16, s sample) {
	const most = 2 * sampleSize // the second half replaces clients that leave
	all := c[variant]
	for _, hash := range s {
		i, found := slices.BinarySearchFunc(all, hash, func(s sighting, h uint32) int { return cmp.Compare(s.hash, h) })
		switch {
		case found:
			all[i].at = now
		case i < most:
			all = slices.Insert(all[:min(len(all), most-1)], i, sighting{hash, now})
		}
	}
	c[variant] = all
}

// expire forgets the clients without a request since a time. It reports whether any are left.
func (c census) expire(since limit.Instant) (left bool) {
	for variant := range c {
		c[variant] = slices.DeleteFunc(c[variant], func(s sighting) bool { return s.at < since })
		left = left || len(c[variant]) > 0
	}
	return left
}

// count returns the number of clients by variant. It multiplies estimated numbers by margin.
func (c census) count(margin float64) []float64 {
	clients := make([]float64, len(c))
	for variant, all := range c {
		clients[variant] = float64(len(all))
		if len(all) >= sampleSize {
			clients[variant] = max(clients[variant], margin*(sampleSize-1)*(1<<32)/float64(all[sampleSize-1].hash))
		}
	}
	return clients
}
