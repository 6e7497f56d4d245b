package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestDecideDoesNotAllocate(t *testing.T) {
	suite.WithoutRace(t, "sync.Pool drops objects at random")
	for name, c := range cases(t) {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, compile(t, c.limits...))
			var ans request.Answer
			now := start
			if n := testing.AllocsPerRun(1000, func() {
				now = now.Add(limit.Millisecond)
				e.Decide(now, c.req, &ans, nil)
			}); n != 0 {
				t.Errorf("%v allocations, want none", n)
			}
		})
	}
}

func TestAKnownNameDoesNotAllocate(t *testing.T) {
	suite.WithoutRace(t, "sync.Pool drops objects at random")
	e := newNamingEngine(t, plainKey("short", "1s"), plainKey("long", "1h"))
	req := client("a")
	var ans request.Answer
	if n := testing.AllocsPerRun(1000, func() { e.Decide(start, req, &ans, nil) }); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

// One client is admitted, one unserved, and one denied by its own bucket.
func TestFairShareDoesNotAllocate(t *testing.T) {
	suite.WithoutRace(t, "sync.Pool drops objects at random")
	for _, charge := range []string{"", policy.Always} {
		l := hourly()
		l.Charge = charge
		e := newEngine(t, compile(t, l))
		drain(e, "a")
		requests := []*request.Request{requestOf("modest", 0), requestOf("modest", 1), requestOf("large", 500), requestOf("a0", 5000)}
		var ans request.Answer
		now := start
		if n := testing.AllocsPerRun(10, func() {
			now = now.Add(limit.Second)
			for _, req := range requests {
				e.Decide(now, req, &ans, nil)
			}
		}); n != 0 {
			t.Errorf("charge %q: %v allocations, want none", charge, n)
		}
	}
}
