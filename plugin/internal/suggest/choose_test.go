package suggest

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

func TestRoundNumbers(t *testing.T) {
	want := []int64{1, 2, 3, 4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 40, 50, 60, 80, 100, 120}
	if got := roundNumbers(101); !slices.Equal(got, want) {
		t.Errorf("round numbers %v, want %v", got, want)
	}
}

func TestMayDeny(t *testing.T) {
	for _, c := range []struct {
		clients   int
		untouched float64
		want      int
	}{{99, 99, 0}, {100, 99, 1}, {199, 99, 1}, {1000, 99.9, 1}, {999, 99.9, 0}, {1e6, 100, 0}, {1, 0.001, 0}, {10, 0.001, 9}} {
		if got := mayDeny(c.clients, c.untouched); got != c.want {
			t.Errorf("%v %% of %d clients untouched: %d may be denied, want %d", c.untouched, c.clients, got, c.want)
		}
	}
}

func TestPeaksAreThoseOfTheClock(t *testing.T) {
	var c client
	hour := limit.Instant(1000 * limit.Hour)
	for _, at := range []limit.Span{-1, -1, 0, 0, limit.Second - 1, limit.Second, limit.Minute, limit.Hour - 1, limit.Hour} {
		c.add(hour.Add(at))
	}
	if want := (counts{3, 4, 6}); c.peaks != want || c.requests != 9 {
		t.Errorf("peaks %v in %d requests, want %v in 9", c.peaks, c.requests, want)
	}
}

func TestOutliersOfDifferentPeriodsShareTheAllowance(t *testing.T) {
	var clients []*client
	for range 294 {
		clients = append(clients, &client{peaks: counts{2, 20, 200}})
	}
	for _, peaks := range []counts{{5, 20, 200}, {10, 20, 200}, {2, 50, 200}, {2, 100, 200}, {2, 20, 500}, {2, 20, 1000}} {
		clients = append(clients, &client{peaks: peaks})
	}
	// The 99th percentiles are 2, 20 and 200, which would deny six.
	if got, want := choose(clients, sortedPeaks(clients), 3, 3), (counts{5, 50, 500}); got != want {
		t.Errorf("limits %v, want %v", got, want)
	}
}

func TestNoLimitCanBeLowered(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clients := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) *client {
			second := rapid.Int64Range(1, 50).Draw(t, "second")
			minute := second + rapid.Int64Range(0, 59*second).Draw(t, "more in a minute")
			return &client{peaks: counts{second, minute, minute + rapid.Int64Range(0, 59*minute).Draw(t, "more in an hour")}}
		}), 1, 200).Draw(t, "clients")
		n, allowed := rapid.IntRange(1, 3).Draw(t, "periods"), rapid.IntRange(0, len(clients)-1).Draw(t, "allowed")
		limits := choose(clients, sortedPeaks(clients), n, allowed)
		if got := denied(clients, limits); got > allowed {
			t.Fatalf("limits %v deny %d clients", limits, got)
		}
		for i := range n {
			steps := roundNumbers(limits[i])
			for _, requests := range steps[:len(steps)-1] {
				lower := limits
				lower[i] = requests
				if denied(clients, lower) <= allowed {
					t.Fatalf("limits %v, but %v would do", limits, lower)
				}
			}
		}
	})
}

func TestImpliedLimits(t *testing.T) {
	for _, c := range []struct {
		limits counts
		period int
		want   bool
	}{
		{counts{2, 120, 0}, 1, true},
		{counts{2, 100, 0}, 1, false},
		{counts{5, 5, 6}, 0, true},
		{counts{5, 6, 6}, 0, false},
		{counts{1, 0, 4000}, 2, true},
		{counts{0, 0, 5}, 2, false},
	} {
		if got := isImplied(c.limits, c.period); got != c.want {
			t.Errorf("limit %d of %v is implied: %v, want %v", c.period, c.limits, got, c.want)
		}
	}
}
