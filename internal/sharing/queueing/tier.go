package queueing

import (
	"cmp"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// newcomersPart is the least part of the weight that all newcomers count for together. Larger: invented keys take more from
	// known clients. Smaller: modest newcomers wait behind greedy clients at a lower load.
	newcomersPart = 0.3

	// MaxNewcomersPart is the largest such part, and also bounds their places in a full queue. Larger: a crowd of one-time visitors
	// leaves less to steady clients. Smaller: one greedy client takes more from such a crowd.
	MaxNewcomersPart = 0.7

	// A newcomer's request raises the newcomers' start as if it were at most outlier times as large as the usual one. Larger: after one
	// long stream, all newcomers wait for long. Smaller: a crowd with uneven lengths gets more than its share.
	outlier = 8

	// usualSamples is about the number of requests of which tier.usual is the average.
	usualSamples = 16
)

// tier has the clients of one priority, and applies the rules 3 to 5 to them.
type tier struct {
	waiting lanes

	// Running requests add to the service only while a client waits. The clock counts those seconds.
	clock   float64
	clockAt limit.Instant

	minService, newcomerStart float64 // see the package comment
	usual                     float64 // length or cost of a newcomer's request

	// Only for a rate.
	ideal  idealService
	urgent *contender // no client may pass it, see firstForTokens

	// Sums over clients. Weights are whole numbers, so no rounding error builds up.
	waitingSlots  int     // in use by waiting clients
	waitingWeight float64 // of waiting clients
	knownWeight   float64 // of waiting clients that are not newcomers
	running       int     // clients that have a slot beyond their minimum, and do not wait
	runningWeight float64 // of these clients
	newWeight     float64 // of newcomers that wait or have slots
}

func (t *tier) isContended() bool { return t.waitingWeight > 0 }

// advance moves the clock to the present.
func (t *tier) advance(now limit.Instant) {
	if t.isContended() && now > t.clockAt {
		t.clock += float64(now.Sub(t.clockAt)) / float64(limit.Second)
	}
	t.clockAt = max(t.clockAt, now)
}

// catchUp adds the running requests of a client to its service.
func (t *tier) catchUp(c *contender) {
	c.service = c.serviceBy(t.clock)
	c.serviceAt = t.clock
}

// withdraw takes a client out of the sums.
func (t *tier) withdraw(now limit.Instant, c *contender) {
	t.advance(now)
	t.catchUp(c)
	t.count(c, -1)
	t.ideal.drop(c)
}

// enter adds a client to the sums, and gives it its place among the waiting ones.
func (t *tier) enter(now limit.Instant, c *contender) {
	t.advance(now)
	c.serviceAt = t.clock
	t.count(c, 1)
	if c.Waits {
		t.waiting.put(c)
	} else {
		t.waiting.drop(c)
	}
}

func (t *tier) count(c *contender, sign int) {
	weight := float64(sign) * c.class.Weight
	if c.Waits {
		t.waitingSlots += sign * c.InUse
		t.waitingWeight += weight
	}
	if !c.Waits && float64(c.InUse) >= c.class.Minimum+1 {
		t.running += sign
		t.runningWeight += weight
	}
	if c.known && c.Waits {
		t.knownWeight += weight
	}
	if !c.known && !c.idle() {
		t.newWeight += weight
	}
}

// beginWait raises the service of a client that begins to wait.
func (t *tier) beginWait(now limit.Instant, c *contender) {
	if !t.isContended() {
		t.ideal.resume(t.minService)
		t.minService = t.ideal.at
	}
	c.waitsSince = now
	c.service = max(c.service, t.startOf(c))
}

// baseOf returns the least service of a known client that begins to wait.
func (t *tier) baseOf(c *contender) float64 {
	if c.Cost > 0 && t.isContended() && t.first().size() > c.size() { // it must not get what has been saved up
		return max(t.minService, t.ideal.at)
	}
	return t.minService
}

// startOf returns the least service of any client that begins to wait.
func (t *tier) startOf(c *contender) float64 {
	start := t.baseOf(c)
	if c.known {
		return start
	}
	return start + max(0, t.newcomerStart-start)/c.class.Weight
}

// raiseMinService follows the least service of the waiting clients. At least one must wait.
func (t *tier) raiseMinService(now limit.Instant) {
	t.advance(now)
	t.minService = max(t.minService, t.first().serviceBy(t.clock))
}

// first returns the least served of the waiting clients, or nil.
func (t *tier) first() *contender { return t.waiting.leastServed(t.clock, math.Inf(1)) }

// raiseNewcomerStart charges the first request of a newcomer to all later newcomers. It returns by how much their start has risen.
func (t *tier) raiseNewcomerStart(c *contender, size float64) float64 {
	if !t.isContended() {
		return 0
	}
	t.usual = cmp.Or(t.usual, size)
	size = min(size, outlier*t.usual)
	t.usual += (size - t.usual) / usualSamples
	weight := max(1, t.newWeight, t.knownWeight*newcomersPart/(1-newcomersPart))
	weight = min(weight, max(1, t.knownWeight)*MaxNewcomersPart/(1-MaxNewcomersPart))
	t.newcomerStart = max(t.newcomerStart, t.baseOf(c)) + size/weight
	return size / weight
}

// firstBelow returns the least served of the waiting clients whose load is below a share. A share is above the average
// load, so there is one.
func (t *tier) firstBelow(now limit.Instant, share float64) *contender {
	t.advance(now)
	return t.waiting.leastServed(t.clock, share)
}
