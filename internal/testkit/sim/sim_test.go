package sim_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

const (
	start = limit.Instant(1_700_000_000_000_000_000)
	ms    = limit.Millisecond
)

func TestOrderOfEvents(t *testing.T) {
	type event struct {
		at limit.Instant
		n  int
	}
	random := rand.New(rand.NewPCG(1, 2))
	w := sim.New(1, start)
	var scheduled, ran []event
	for n := range 2000 {
		e := event{start.Add(limit.Span(random.IntN(100)) * ms), n}
		scheduled = append(scheduled, e)
		w.At(e.at, func() {
			if w.Now() != e.at {
				t.Errorf("event %d, scheduled at %v, ran at %v", e.n, e.at.Sub(start).Duration(), w.Now().Sub(start).Duration())
			}
			ran = append(ran, e)
		})
	}
	w.Run(99 * ms)
	slices.SortStableFunc(scheduled, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	if !slices.Equal(ran, scheduled) {
		t.Errorf("events ran in the order %v, want %v", ran, scheduled)
	}
	if w.Now() != start.Add(99*ms) {
		t.Errorf("the time is %v, want 99ms", w.Now().Sub(start).Duration())
	}
	late := false
	w.At(start, func() { late = w.Now() == start.Add(99*ms) })
	w.Run(0)
	if !late {
		t.Error("an event scheduled in the past did not run at once")
	}
}

func TestEveryEndsWhenFunctionReturnsFalse(t *testing.T) {
	w := sim.New(1, start)
	n := 0
	w.Every(start.Add(5*ms), 10*ms, func() bool {
		n++
		return n < 3
	})
	w.Run(20 * ms)
	if n != 2 {
		t.Errorf("%d calls in 20 ms, want 2, after 5 and 15 ms", n)
	}
	w.Run(limit.Second)
	if n != 3 {
		t.Errorf("%d calls, want 3", n)
	}
}

func TestLinkProperties(t *testing.T) {
	w := sim.New(1, start)
	link := sim.Link{Loss: .2, Repeat: .1, Min: 2 * ms, Max: 7 * ms}
	w.Link = func(string, string) sim.Link { return link }
	got := 0
	overtaken := 0
	newest := -1
	w.Attach("b", func(from string, frame []byte) {
		at := int(frame[0]) | int(frame[1])<<8
		if d := w.Now().Sub(start) - limit.Span(at)*ms; from != "a" || d < link.Min || d >= link.Max {
			t.Fatalf("a frame from %s took %v, want one from a with 2 to 7 ms", from, d.Duration())
		}
		got++
		if at < newest {
			overtaken++
		}
		newest = max(newest, at)
	})
	const n = 20_000
	for i := range n {
		w.At(start.Add(limit.Span(i)*ms), func() { w.Outbox("a").Send("b", []byte{byte(i), byte(i >> 8)}) })
	}
	w.Run(n*ms + link.Max)
	// The network sends each frame 1/(1-.1) times, and loses 20 % of the copies.
	if want := n * .8 / .9; math.Abs(float64(got)/want-1) > .02 {
		t.Errorf("%d of %d frames arrived, want about %.0f", got, n, want)
	}
	if overtaken == 0 {
		t.Error("no frame overtook another one")
	}
	if w.Frames != n || w.Bytes != 2*n {
		t.Errorf("%d frames and %d bytes counted, want %d and %d", w.Frames, w.Bytes, n, 2*n)
	}
	want := sim.Traffic{FramesIn: uint64(got), BytesIn: 2 * uint64(got)}
	if d := gocmp.Diff(want, w.Node("b").Traffic()); d != "" {
		t.Error("traffic of b:", d)
	}
	if d := gocmp.Diff(sim.Traffic{FramesOut: n, BytesOut: 2 * n}, w.Node("a").Traffic()); d != "" {
		t.Error("traffic of a:", d)
	}
}

// world returns a World with the nodes a, b and c. Got contains a line for each frame they receive.
func world() (w *sim.World, got *[]string) {
	w = sim.New(1, start)
	w.Link = func(string, string) sim.Link { return sim.Link{Min: ms, Max: ms} }
	got = &[]string{}
	for _, name := range []string{"a", "b", "c"} {
		w.Attach(name, func(from string, frame []byte) {
			*got = append(*got, fmt.Sprintf("%v %s->%s %s", w.Now().Sub(start).Duration(), from, name, frame))
		})
	}
	return w, got
}

func TestSplitAndBreak(t *testing.T) {
	w, got := world()
	sendAll := func(text string) {
		for _, from := range []string{"a", "b", "c"} {
			for _, to := range []string{"a", "b", "c"} {
				if from != to {
					w.Outbox(from).Send(to, []byte(text))
				}
			}
		}
		w.Run(ms)
	}
	sendAll("whole")
	if len(*got) != 6 {
		t.Fatalf("frames before the split: %v, want 6", *got)
	}
	*got = nil
	w.Outbox("a").Send("b", []byte("in transit"))
	w.Split([]string{"b", "c"})
	sendAll("split")
	if d := gocmp.Diff([]string{"2ms a->b in transit", "2ms b->c split", "2ms c->b split"}, *got); d != "" {
		t.Error(d)
	}
	*got = nil
	w.Split([]string{"a"}, []string{"b"})
	sendAll("thirds")
	if len(*got) != 0 {
		t.Errorf("frames between three groups: %v, want none", *got)
	}
	w.Heal()
	w.Break("a", "b")
	sendAll("one way")
	if len(*got) != 5 || slices.Contains(*got, "4ms a->b one way") {
		t.Errorf("frames with a broken link from a to b: %v, want the 5 others", *got)
	}
	*got = nil
	w.Heal()
	sendAll("healed")
	if len(*got) != 6 {
		t.Errorf("frames after Heal: %v, want 6", *got)
	}
}

func TestCrashDropsFramesAndCalls(t *testing.T) {
	w, got := world()
	ran := 0
	w.Node("b").After(10*ms, func() { ran++ })
	w.Node("b").Every(0, ms, func() bool { ran++; return true })
	w.Run(5 * ms)
	if ran != 6 {
		t.Errorf("%d calls in 5 ms, want 6", ran)
	}
	w.Outbox("a").Send("b", []byte("lost"))
	w.Attach("b", nil)
	w.Run(10 * ms)
	if ran != 6 || len(*got) != 0 {
		t.Errorf("%d calls and the frames %v after the crash, want none", ran-6, *got)
	}
	w.Attach("b", func(string, []byte) { t.Error("the next process received a frame sent to the previous one") })
	w.Run(10 * ms)
	if ran != 6 {
		t.Errorf("%d calls of the previous process", ran-6)
	}
}

func TestPauseDelaysFramesAndCalls(t *testing.T) {
	w, got := world()
	b := w.Node("b")
	b.Every(2*ms, 10*ms, func() bool { // 2, 12, 22, 32 and so on
		*got = append(*got, fmt.Sprint(w.Now().Sub(start).Duration(), " tick"))
		return true
	})
	w.Run(5 * ms)
	b.Pause(30 * ms)
	b.Pause(10 * ms) // the longer one counts
	if until, paused := b.Paused(); !paused || until != start.Add(35*ms) {
		t.Errorf("paused: %v until %v, want true until 35ms", paused, until.Sub(start).Duration())
	}
	for i := range 3 {
		w.At(start.Add(limit.Span(6+10*i)*ms), func() { w.Outbox("a").Send("b", fmt.Append(nil, i)) })
	}
	w.Run(45 * ms)
	want := []string{"2ms tick", "35ms a->b 0", "35ms tick", "35ms a->b 1", "35ms a->b 2", "45ms tick"}
	if d := gocmp.Diff(want, *got); d != "" {
		t.Error(d)
	}
	if _, paused := b.Paused(); paused {
		t.Error("still paused")
	}
}

func TestSetClock(t *testing.T) {
	w := sim.New(1, start)
	n := w.Node("a")
	if n.Now() != start {
		t.Errorf("a clock without SetClock is %v off", n.Now().Sub(start).Duration())
	}
	w.Run(limit.Second)
	n.SetClock(-20*ms, 1e-3)
	if got := n.Now().Sub(w.Now()); got != -20*ms {
		t.Errorf("the clock is %v off after SetClock, want -20ms", got.Duration())
	}
	ticks := 0
	n.Every(limit.Second, limit.Second, func() bool { ticks++; return true })
	w.Run(1000 * limit.Second)
	if got := n.Now().Sub(w.Now()); got != 980*ms {
		t.Errorf("the clock is %v off after 1000 s, want 980ms", got.Duration())
	}
	if ticks != 1001 {
		t.Errorf("%d ticks in 1000 s, want 1001: the clock gains a thousandth", ticks)
	}
	last := n.Now()
	for range 1000 {
		w.Run(1)
		if n.Now() < last {
			t.Fatal("the clock ran backwards")
		}
		last = n.Now()
	}
}

func TestFramesAreOverwrittenAfterTheCall(t *testing.T) {
	w := sim.New(1, start)
	var kept []byte
	w.Attach("b", func(_ string, frame []byte) { kept = frame })
	sent := []byte("hello")
	w.Outbox("a").Send("b", sent)
	sent[0] = 'j' // the network must have a copy
	w.Attach("b", func(_ string, frame []byte) {
		kept = frame
		if string(frame) != "hello" {
			t.Errorf("received %q, want hello", frame)
		}
	})
	w.Run(0)
	if string(kept) == "hello" {
		t.Error("the frame is unchanged after the call, so tests would not notice a receiver that keeps it")
	}
}

// traceOf runs n nodes that send frames to each other, and returns the trace. Change runs in the
// middle.
func traceOf(seed uint64, n int, change func(*sim.World)) uint64 {
	w := sim.New(seed, start)
	w.Link = func(string, string) sim.Link { return sim.Link{Loss: .1, Repeat: .1, Max: 5 * ms} }
	for i := range n {
		out := w.Outbox(fmt.Sprint(i))
		w.Attach(fmt.Sprint(i), func(string, []byte) { w.Note(1) })
		w.Every(start, 3*ms, func() bool {
			out.Send(fmt.Sprint((i+1)%n), []byte("a frame of more than eight bytes"))
			return true
		})
	}
	if change != nil {
		w.At(start.Add(50*ms), func() { change(w) })
	}
	w.Run(100 * ms)
	return w.Trace()
}

func TestTraceDependsOnEveryEvent(t *testing.T) {
	send := func(w *sim.World, frame string) {
		for range 3 { // at least one of them arrives
			w.Outbox("1").Send("2", []byte(frame))
		}
	}
	want := traceOf(1, 5, nil)
	if got := traceOf(1, 5, nil); got != want {
		t.Errorf("two runs of one seed have the traces %x and %x", want, got)
	}
	seen := map[uint64]string{want: "the unchanged run"}
	for name, got := range map[string]uint64{
		"another seed":       traceOf(2, 5, nil),
		"another node":       traceOf(1, 6, nil),
		"a pause":            traceOf(1, 5, func(w *sim.World) { w.Node("3").Pause(ms) }),
		"a crash":            traceOf(1, 5, func(w *sim.World) { w.Attach("3", nil) }),
		"another frame":      traceOf(1, 5, func(w *sim.World) { send(w, "a frame of more than eight bytes") }),
		"another last byte":  traceOf(1, 5, func(w *sim.World) { send(w, "a frame of more than eight byteS") }),
		"another first byte": traceOf(1, 5, func(w *sim.World) { send(w, "A frame of more than eight bytes") }),
		"a note":             traceOf(1, 5, func(w *sim.World) { w.Note(0) }),
		"a split":            traceOf(1, 5, func(w *sim.World) { w.Split([]string{"1"}) }),
	} {
		if other, exists := seen[got]; exists {
			t.Errorf("%s: the trace equals that of %s", name, other)
		}
		seen[got] = name
	}
}

func TestSteadyRunDoesNotAllocate(t *testing.T) {
	w := sim.New(1, start)
	w.Link = func(string, string) sim.Link { return sim.Link{Max: 5 * ms} }
	w.Attach("b", func(string, []byte) {})
	out := w.Outbox("a")
	frame := make([]byte, 500)
	w.Node("a").Every(0, ms, func() bool {
		for range 10 {
			out.Send("b", frame)
		}
		return true
	})
	w.Run(limit.Second)
	if n := testing.AllocsPerRun(100, func() { w.Run(10 * ms) }); n > 0 {
		t.Errorf("%v allocations in 10 ms, want none", n)
	}
}

// BenchmarkFrame measures the time for one frame and one call, in a World with 1000 nodes.
func BenchmarkFrame(b *testing.B) {
	w := sim.New(1, start)
	w.Link = func(string, string) sim.Link { return sim.Link{Min: ms, Max: 5 * ms} }
	const nodes = 1000
	names := make([]string, nodes)
	for i := range names {
		names[i] = fmt.Sprint("10.0.0.", i)
		w.Attach(names[i], func(string, []byte) {})
	}
	frame := make([]byte, 64)
	for i := range names {
		out := w.Outbox(names[i])
		w.Node(names[i]).Every(limit.Span(w.Rand().Int64N(int64(ms))), ms, func() bool {
			out.Send(names[w.Rand().IntN(nodes)], frame)
			return true
		})
	}
	for b.Loop() {
		w.Run(ms / nodes)
	}
}
