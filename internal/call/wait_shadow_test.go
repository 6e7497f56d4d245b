package call

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// deniedByAny counts the requests that a limit has denied, also in mode Shadow.
func (c *crowd) deniedByAny() (n int) {
	for _, v := range c.ended {
		if slices.ContainsFunc(v.Answer.Applied, func(v request.Verdict) bool { return v.Denied }) {
			n++
		}
	}
	return n
}

func TestAShadowPredictsItsQueue(t *testing.T) {
	burst := func(requests int, length limit.Span) func(*crowd) {
		return func(c *crowd) {
			c.send("a", 0, length, nil)
			c.Run(length + limit.Second)
			for range requests {
				c.send("a", 0, length, nil)
				c.Run(2 * ms)
			}
		}
	}
	waitsOnly := func(maxWait limit.Span, load func(*crowd)) func(*crowd) {
		return func(c *crowd) {
			c.maxWait = maxWait
			load(c)
		}
	}
	behindStreams := func(c *crowd) {
		for range 4 {
			c.send("a", anyNode, limit.Minute, nil)
		}
		c.Run(10 * limit.Second)
		for range 20 {
			c.send("a", anyNode, ms, nil)
		}
	}
	rates := []policy.Limit{bucket("Exact"), bucket("Local"), sharedRate(10, 5)}
	slots := []policy.Limit{capacity(4), slotsOfEach(4)}
	for name, c := range map[string]struct {
		limits []policy.Limit
		load   func(*crowd)
	}{
		"a small burst":            {slices.Concat(rates, slots), burst(30, shortWork)},
		"a large burst":            {slices.Concat(rates, slots), burst(200, 2*limit.Second)},
		"callers that cannot wait": {slices.Concat(rates, slots), waitsOnly(0, burst(30, shortWork))},
		"callers that wait 1 s":    {slices.Concat(rates, slots), waitsOnly(limit.Second, burst(60, 500*ms))},
		"busy workers":             {slots, func(c *crowd) { c.loops("a", anyNode, 20, shortWork) }},
		"streams":                  {slots, behindStreams},
	} {
		for i, l := range c.limits {
			denials := map[string]int{}
			for _, l.Mode = range []string{policy.Enforce, policy.Shadow} {
				pool := waitingCrowd(t, l)
				c.load(pool)
				pool.Run(11 * limit.Second)
				denials[l.Mode] = pool.deniedByAny()
			}
			enforced, predicted := denials[policy.Enforce], denials[policy.Shadow]
			if predicted > enforced*5/4 || predicted < enforced*3/4 {
				t.Errorf("%s, limit %d: Shadow predicts %d denials, and the queue has %d", name, i, predicted, enforced)
			}
		}
	}
}
