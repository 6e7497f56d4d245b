package sim_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

func only(text string) sim.Filter {
	return func(_, _ string, frame []byte) bool { return string(frame) == text }
}

func TestTapsDelayAndRepeatFrames(t *testing.T) {
	w := sim.New(1, start)
	got := ""
	w.Attach("b", func(_ string, frame []byte) { got += string(frame) })
	send := func(frames string) {
		for _, frame := range []byte(frames) {
			w.Outbox("a").Send("b", []byte{frame})
		}
	}
	delayed := w.Withhold(t, only("1"))
	repeated := w.Capture(t, only("2"))
	send("123")
	delayed.Stop()
	send("14")
	repeated.Deliver()
	delayed.Deliver()
	w.Run(ms)
	if want := "231421"; got != want {
		t.Errorf("the frames %s arrived, want %s", got, want)
	}
}

// errorCounter is a test that counts its errors instead of failing.
type errorCounter struct {
	*testing.T
	errors int
}

func (c *errorCounter) Error(...any) { c.errors++ }

func TestATapThatCapturesNothingFailsItsTest(t *testing.T) {
	var counter errorCounter
	t.Run("without frames", func(t *testing.T) {
		counter.T = t
		sim.New(1, start).Withhold(&counter, only("1"))
	})
	if counter.errors != 1 {
		t.Errorf("%d errors, want 1", counter.errors)
	}
}
