package queueing

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file measures how busy a shared limit is, see "Several limits" in the package comment.

const (
	// loadTime is the time over which a load is averaged. Larger: the wrong limit decides for longer after a change of the
	// traffic. Smaller: limits swap their places more often.
	loadTime = 5 * limit.Second

	// hysteresis is how many steps the average must be away from the last Load to change it.
	hysteresis = .75

	// stayTime is how much longer a limit stays first for each request that has moved to it, up to maxStay. Larger: as for
	// loadTime. Smaller: long queues spend more CPU on moving.
	stayTime, maxStay = 20 * limit.Millisecond, limit.Minute
)

// Load is the part of a limit that is in use, in steps of 5 %.
type Load uint8

const (
	fullLoad Load = 20

	// StaysFirst is the highest Load. A limit has it for a while after many requests have moved to it.
	StaysFirst = fullLoad + 1
)

// Loads has the Load of each shared limit, by its ID. It is immutable.
type Loads map[uint64]Load

// Of returns the Load of a limit, or 0. l may be nil.
func (l *Loads) Of(id uint64) Load {
	if l == nil {
		return 0
	}
	return (*l)[id]
}

// Gauge measures the Load of one limit. Make one with NewGauge.
type Gauge struct {
	// The present use: a part of the limit, during a time that busy does not include yet.
	part        float64
	from, until limit.Instant

	busy      float64 // nanoseconds of full use since readAt
	readAt    limit.Instant
	average   float64 // in steps
	load      Load
	stayUntil limit.Instant
}

// NewGauge returns a Gauge that goes on from the Load of an earlier owner.
func NewGauge(earlier Load) Gauge {
	earlier = min(earlier, fullLoad)
	return Gauge{average: float64(earlier), load: earlier}
}

// Use notes that a part of the limit is in use from one time to another. That replaces the rest of the previous use.
func (g *Gauge) Use(part float64, from, until limit.Instant) {
	g.countUpTo(from)
	g.part = min(part, 1)
	g.until = until
	if until > from { // an idle time stays open for a use that is dated back
		g.from = max(g.from, from)
	}
}

func (g *Gauge) countUpTo(now limit.Instant) {
	if end := min(now, g.until); end > g.from {
		g.busy += g.part * float64(end.Sub(g.from))
		g.from = end
	}
}

// NoteMove notes that a waiting request has moved to this limit, because it has become the busiest.
func (g *Gauge) NoteMove(now limit.Instant) {
	g.stayUntil = min(max(g.stayUntil, now).Add(stayTime), now.Add(maxStay))
}

// Read returns the Load. Call it about once a second.
func (g *Gauge) Read(now limit.Instant) Load {
	g.countUpTo(now)
	passed := float64(now.Sub(g.readAt))
	if g.readAt == 0 {
		passed = float64(limit.Second)
	}
	steps := float64(fullLoad) * min(1, g.busy/passed)
	g.average += (steps - g.average) * -math.Expm1(-passed/float64(loadTime))
	g.busy = 0
	g.readAt = now
	if math.Abs(g.average-float64(g.load)) > hysteresis {
		g.load = Load(math.Round(g.average))
	}
	if now < g.stayUntil {
		return StaysFirst
	}
	return g.load
}
