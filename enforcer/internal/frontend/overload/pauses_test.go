package overload

import (
	"testing"
	"time"
)

func TestOnlyTheCallsAfterAPauseAreChecked(t *testing.T) {
	const ms = time.Millisecond
	var p pauses
	for _, c := range []struct {
		at      time.Duration
		givenUp bool
		want    bool
	}{
		{90 * ms, false, false},
		{180 * ms, false, false},
		{330 * ms, false, true},
		{370 * ms, true, true},
		{410 * ms, false, true},
		{430 * ms, false, false},
	} {
		if got := p.mayHaveWaited(c.at); got != c.want {
			t.Errorf("at %v: %t, want %t", c.at, got, c.want)
		}
		if c.givenUp {
			p.note(c.at)
		}
	}
}
