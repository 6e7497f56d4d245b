package clock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
)

func TestNowIsTheStartPlusTheElapsedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := limit.InstantOf(time.Now())
		c := clock.New()
		if got := c.Now(); got != start {
			t.Errorf("at the start Now() = %v, want %v", got.Time(), start.Time())
		}
		<-time.After(90 * time.Minute)
		if got, want := c.Now(), start.Add(90*limit.Minute); got != want {
			t.Errorf("after 90 minutes Now() = %v, want %v", got.Time(), want.Time())
		}
	})
}

// The wall clock was set back a little before a restart. The day that had begun goes on, and after a while
// the Clock agrees with the wall clock.
func TestAfterAWallClockThatIsBehind(t *testing.T) {
	for name, tc := range map[string]struct{ behind, ahead, later limit.Span }{
		"the wall clock is ahead":   {-limit.Hour, 0, 0},
		"some seconds":              {20 * limit.Second, 20 * limit.Second, 10 * limit.Second},
		"an earlier time was wrong": {limit.Minute, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ahead := func(c *clock.Clock) limit.Span { return c.Now().Sub(limit.InstantOf(time.Now())) }
				c := clock.After(limit.InstantOf(time.Now()).Add(tc.behind))
				if got := ahead(c); got != tc.ahead {
					t.Errorf("at first it is ahead by %v, want %v", got.Duration(), tc.ahead.Duration())
				}
				<-time.After(160 * time.Second)
				if got := ahead(c); got != tc.later {
					t.Errorf("160 s later it is ahead by %v, want %v", got.Duration(), tc.later.Duration())
				}
				<-time.After(10 * time.Minute)
				if got := ahead(c); got != 0 {
					t.Errorf("in the end it is ahead by %v", got.Duration())
				}
			})
		})
	}
}

func TestNowNeverStepsBack(t *testing.T) {
	c := clock.New()
	last := c.Now()
	for range 100_000 {
		now := c.Now()
		if now < last {
			t.Fatalf("Now() went from %d to %d", last, now)
		}
		last = now
	}
}

// Now is on the path of every request. It should cost no more than reading the monotonic clock.
func BenchmarkNow(b *testing.B) {
	b.Run("time.Since", func(b *testing.B) {
		for start := time.Now(); b.Loop(); {
			_ = time.Since(start)
		}
	})
	b.Run("Clock", func(b *testing.B) {
		for c := clock.New(); b.Loop(); {
			c.Now()
		}
	})
}
