package queueing

import (
	"cmp"
	"math/bits"
)

// lanes has the waiting clients of a tier, and finds the least served one without a pass over them.
//
// One heap cannot do that, because running requests change the services all the time. But clients of the same pace never
// overtake each other, so each pace has a heap of its own. For a rate, each size of request has one, so that cheap requests
// can pass costly ones. Lanes are few: clients differ only in slots, weights and sizes.
type lanes []*lane

// lane has the clients of one load, pace and size. An empty lane is used again for others.
type lane struct {
	load, pace float64
	size       int
	clients    Ranking[*contender]
}

func newLane() *lane {
	before := func(a, b *contender) bool {
		if a.rank != b.rank {
			return a.rank < b.rank
		}
		return a.compareAge(b) < 0
	}
	return &lane{clients: NewRanking(before, func(c *contender) *int { return &c.position })}
}

// size is the same for costs from a power of 2 up to the next.
func (c *contender) size() int { return bits.Len64(uint64(c.Cost)) }

func (l *lane) suits(c *contender) bool {
	return l.load == c.load() && l.pace == c.pace() && l.size == c.size()
}

// put adds a client, or moves it after a change.
func (ls *lanes) put(c *contender) {
	if c.lane == nil || !c.lane.suits(c) {
		ls.drop(c)
		c.lane = ls.laneFor(c)
	}
	c.rank = c.serviceBy(0)
	c.lane.clients.Put(c)
}

func (ls *lanes) drop(c *contender) {
	if c.lane != nil {
		c.lane.clients.Drop(c)
		c.lane = nil
	}
}

func (ls *lanes) laneFor(c *contender) *lane {
	var empty *lane
	for _, l := range *ls {
		if l.suits(c) {
			return l
		}
		if empty == nil && l.clients.First() == nil {
			empty = l
		}
	}
	if empty == nil {
		empty = newLane()
		*ls = append(*ls, empty)
	}
	empty.load = c.load()
	empty.pace = c.pace()
	empty.size = c.size()
	return empty
}

// leastServed returns the client with the least service among those whose load is below a bound, or nil.
func (ls *lanes) leastServed(clock, bound float64) (least *contender) {
	for _, l := range *ls {
		c := l.clients.First()
		if c == nil || l.load >= bound {
			continue
		}
		if least == nil || cmp.Or(cmp.Compare(c.serviceBy(clock), least.serviceBy(clock)), c.compareAge(least)) < 0 {
			least = c
		}
	}
	return least
}
