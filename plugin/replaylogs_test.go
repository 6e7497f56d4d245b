package plugin

import (
	"strings"
	"testing"
	"time"
)

func TestProgressLine(t *testing.T) {
	var out strings.Builder
	now := time.Unix(1, 0)
	line := progressLine{out: &out, now: func() time.Time { return now }}
	line.report(1, 0)
	line.erase()
	if out.Len() > 0 {
		t.Errorf("a short run shows %q", out.String())
	}
	for _, total := range []int64{0, 8e6} {
		now = now.Add(redrawInterval)
		line.report(2e6, total)
		line.report(3e6, total) // too early
	}
	line.erase()
	if want := "\rReading the log: 2.0 MB\rReading the log: 25%   \r" + strings.Repeat(" ", 23) + "\r"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestPercentOf(t *testing.T) {
	for want, c := range map[string][2]int64{"0%": {0, 0}, "<0.01%": {1, 1e6}, "1.25%": {1, 80}, ">99.9%": {9999, 10000}, "100%": {3, 3}} {
		if got := percentOf(c[0], c[1]); got != want {
			t.Errorf("%d of %d is %s, want %s", c[0], c[1], got, want)
		}
	}
}
