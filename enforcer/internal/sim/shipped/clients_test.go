package shipped

import "github.com/sluice-dev/sluice/internal/limit"

var clients = []struct {
	name string
	play func(*comparison)
}{
	{"sequential", (*comparison).sequential},
	{"parallel", (*comparison).parallel},
	{"modest", (*comparison).pacedBelow},
	{"greedy", (*comparison).pacedAbove},
	{"obedient", (*comparison).obedient},
}

// loopPause returns the time between two requests of a client that calls in a loop. That is 5 ms, unless the client has to be
// faster to use up its burst soon.
func (s *subject) loopPause() limit.Span {
	return min(5*limit.Millisecond, s.interval()/8, 3*limit.Second/limit.Span(s.burst()))
}

// sequential sends one request after another, until it is well over its limit.
func (c *comparison) sequential() {
	c.pace(c.burst()*5/4+10, c.loopPause())
	for c.one.admitted == c.sent && c.sent < 4*c.burst() { // waits for the owner have given the limit time to refill
		c.pace(c.burst()/4+1, c.loopPause())
	}
	if c.one.admitted == c.sent && !c.charge.Unlimited {
		c.fail("the client has not reached the limit, so the test shows nothing")
	}
}

// parallel sends four bursts' worth at once, and waits its turn if the limit has a queue.
func (c *comparison) parallel() {
	c.request.MaxWait = limit.Minute
	c.send(min(4*c.burst(), 2*manyRequests))
	c.compareAdmissions(c.bounds().burst)
	if c.bounds().burst == (margin{}) && !c.meter.Waits { // an exact burst must leave no debt
		c.pace(poolSize, 50*limit.Millisecond)
	}
}

// pacedBelow uses 80 % of its limit.
func (c *comparison) pacedBelow() {
	c.paceSteadily(c.interval() * 5 / 4)
	c.compareAdmissions(c.bounds().modest)
}

// pacedAbove uses up most of its burst, and then sends 2.5 times its limit.
func (c *comparison) pacedAbove() {
	c.pace(c.burst()-2, c.loopPause())
	c.paceSteadily(c.interval() * 2 / 5)
}

// obedient sends requests in a loop, and after each denial waits as long as the pool's Retry-After says.
func (c *comparison) obedient() {
	if !c.counts() {
		return
	}
	for retries := 0; retries < 3 && c.sent < 2*manyRequests; retries++ {
		for !c.pool.last.Denied && !c.failed {
			c.pace(1, c.loopPause())
		}
		isGuess := c.awaitsTokens(&c.pool)
		seconds := c.pool.retryAfter()
		c.wait(limit.Span(seconds) * limit.Second)
		c.send(1)
		excused := isGuess && (c.one.last.Denied || c.meter.InFlight)
		if c.pool.last.Denied && !excused {
			c.fail("the pool denies it after Retry-After: %d, now with %d", seconds, c.pool.retryAfter())
		}
	}
}

// paceSteadily sends requests for three seconds, but at least eight.
func (c *comparison) paceSteadily(pause limit.Span) {
	c.pace(max(8, int(3*limit.Second/pause)), pause)
}

// pace sends single requests, and compares each answer. The pauses vary by up to a tenth.
func (c *comparison) pace(requests int, pause limit.Span) {
	for range requests {
		c.wait(limit.Span(float64(pause) * (0.9 + 0.2*c.world.Rand().Float64())))
		c.send(1)
		c.compareAnswers()
	}
}
