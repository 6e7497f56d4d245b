package accesslog

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// stepsBack is the number of consecutive lines that must be earlier than a stream's latest second to begin a new
// part. Fewer are taken for slow requests, which Apache logs with the time of their start.
const stepsBack = 16

// spreader gives times within their second to requests that were logged with whole seconds. Otherwise all requests of
// a second would arrive at once, and empty a bucket that was never empty.
//
// Request i of the n requests that a part has in one second gets the offset (i + phase) / n. A part is what one proxy
// wrote: a stream, or one of the files that were concatenated to it. Each part has its own phase, so that ten pods
// with one request each do not make a burst either.
type spreader struct {
	streams map[int32]*part
	parts   int32
	seconds map[second]int32 // positions in groups
	groups  []group
	groupOf []int32 // by item
}

type part struct {
	number int32
	latest limit.Instant
}

type second struct {
	part int32
	time limit.Instant
}

type group struct {
	phase      float64
	size, done int32
}

// spread changes the times of the first n items. The items are in the order of their lines.
func (s *spreader) spread(items []item, n int) {
	if s.streams == nil {
		s.streams = map[int32]*part{}
		s.seconds = map[second]int32{}
	}
	clear(s.seconds)
	s.groups = s.groups[:0]
	s.groupOf = s.groupOf[:0]
	var previous *item
	var g int32
	for i := range n {
		if it := &items[i]; it.whole {
			if previous == nil || it.stream != previous.stream || it.time != previous.time {
				g = s.group(second{s.partOf(items[i:]), it.time})
			}
			s.groups[g].size++
			previous = it
		}
		s.groupOf = append(s.groupOf, g)
	}
	for i := range n {
		if items[i].whole {
			g := &s.groups[s.groupOf[i]]
			items[i].time += limit.Instant((float64(g.done) + g.phase) / float64(g.size) * float64(limit.Second))
			g.done++
		}
	}
}

func (s *spreader) group(key second) int32 {
	g, ok := s.seconds[key]
	if !ok {
		g = int32(len(s.groups))
		_, phase := math.Modf(float64(key.part) * math.Phi) // evenly distributed for any number of parts
		s.groups = append(s.groups, group{phase: phase})
		s.seconds[key] = g
	}
	return g
}

// partOf returns the part of the first item.
func (s *spreader) partOf(items []item) int32 {
	it := &items[0]
	p := s.streams[it.stream]
	if p == nil || staysBefore(items, p.latest.Add(-limit.Second)) {
		p = &part{number: s.parts}
		s.streams[it.stream] = p
		s.parts++
	}
	p.latest = max(p.latest, it.time)
	return p.number
}

// staysBefore reports whether the first items are all of one stream, and earlier than t.
func staysBefore(items []item, t limit.Instant) bool {
	for i := range min(stepsBack, len(items)) {
		if items[i].time >= t || items[i].stream != items[0].stream {
			return false
		}
	}
	return len(items) >= stepsBack
}

// ready returns the number of items that can be spread before more arrive. The others show where a part begins, or are
// of a second that may get more requests. A second with half of all items is spread in several portions.
func ready(items []item) int {
	most := len(items) - min(stepsBack, len(items)/2)
	for n := most; n > len(items)/2 && n < len(items); n-- {
		if last := items[n-1]; !last.whole || last.time != items[n].time {
			return n
		}
	}
	return most
}
