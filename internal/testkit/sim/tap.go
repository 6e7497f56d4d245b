package sim

import "bytes"

// Filter selects frames by their addresses and content.
type Filter func(from, to string, frame []byte) bool

// Test is the part of testing.TB that a Tap needs.
type Test interface {
	Helper()
	Cleanup(func())
	Error(...any)
}

// Tap captures selected frames as they are sent, so that a test can lose, delay or repeat one particular message.
type Tap struct {
	world     *World
	filter    Filter
	withholds bool
	stopped   bool
	frames    []frame
}

// Capture keeps a copy of each selected frame, and lets the frame pass. The test fails if no frame is selected by its end,
// because it has then not tested what it claims to.
func (w *World) Capture(t Test, filter Filter) *Tap {
	t.Helper()
	tap := &Tap{world: w, filter: filter}
	w.taps = append(w.taps, tap)
	t.Cleanup(func() {
		t.Helper()
		if tap.Len() == 0 {
			t.Error("no node sent the message that the test wants to capture")
		}
	})
	return tap
}

// Withhold is like Capture, but the frames arrive only if the test calls Deliver.
func (w *World) Withhold(t Test, filter Filter) *Tap {
	t.Helper()
	tap := w.Capture(t, filter)
	tap.withholds = true
	return tap
}

// Len returns the number of captured frames.
func (t *Tap) Len() int { return len(t.frames) }

// Stop makes the Tap ignore all further frames.
func (t *Tap) Stop() { t.stopped = true }

// Deliver makes the captured frames arrive as soon as the World runs. Each call delivers all of them again.
func (t *Tap) Deliver() {
	for _, f := range t.frames {
		t.world.travel(f.from, f.to, f.data, 0)
	}
}

// intercept shows a frame to all Taps, and reports whether one of them withholds it.
func (w *World) intercept(from, to *Node, data []byte) (withheld bool) {
	for _, t := range w.taps {
		if !t.stopped && t.filter(from.address, to.address, data) {
			t.frames = append(t.frames, frame{from, to, bytes.Clone(data)})
			withheld = withheld || t.withholds
		}
	}
	return withheld
}
