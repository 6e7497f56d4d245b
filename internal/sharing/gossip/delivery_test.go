package gossip_test

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A Receipt records exactly which of the last 33 frames have arrived, in any order.
func TestReceipt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		begin := rapid.SampledFrom([]uint32{1, 1000, 1<<31 - 20, 1<<32 - 20}).Draw(t, "first")
		var r gossip.Receipt
		r.Note(begin / 2) // an older frame, since a Receipt begins with any number
		r.Note(begin)
		arrived := map[uint32]bool{begin: true}
		newest := begin
		for range rapid.IntRange(0, 80).Draw(t, "frames") {
			seq := newest + uint32(rapid.IntRange(-32, 40).Draw(t, "step"))
			if int32(seq-begin) < 0 {
				continue
			}
			r.Note(seq)
			arrived[seq] = true
			if int32(seq-newest) > 0 {
				newest = seq
			}
		}
		for back := range uint32(33) {
			seq := newest - back
			if int32(seq-begin) > 0 && r.Has(seq) != arrived[seq] {
				t.Fatalf("frame %d, %d before the newest: Has() = %v, want %v", seq, back, r.Has(seq), arrived[seq])
			}
		}
		for _, seq := range []uint32{newest + 1, newest - 33, newest - 1000} {
			if r.Has(seq) {
				t.Fatalf("Has(%d) = true, but the newest frame is %d", seq, newest)
			}
		}
	})
}

// A node acknowledges entries with its next frame, or after ackWait with a separate one. It does
// not acknowledge frames without entries.
func TestAcknowledgements(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	sendReport := func(at limit.Span, used int64) {
		t.Helper()
		frame := gossip.NewCounts(n.header(7), report(id, estimate.Report{Used: used, Level: float64(1000 - used), Generation: 1, Fresh: true}))
		if err := n.receive(start.Add(at), "b", frame); err != nil {
			t.Fatal(err)
		}
	}
	acks := func() (all []gossip.Header) {
		t.Helper()
		for _, l := range n.out.drain() {
			h, _, err := gossip.Decode(l.frame)
			if err != nil {
				t.Fatal(err)
			}
			if l.to == "b" && h.Acks {
				all = append(all, h)
			}
		}
		return all
	}
	ms := limit.Millisecond
	sendReport(0, 10)
	sendReport(ms, 20)
	for at := ms; at <= 25*ms; at += ms {
		n.Tick(start.Add(at), &n.out)
	}
	if got := acks(); len(got) > 0 {
		t.Errorf("%d separate acknowledgements within 25 ms, want none", len(got))
	}
	for at := 26 * ms; at <= 40*ms; at += ms {
		n.Tick(start.Add(at), &n.out)
	}
	if got := acks(); len(got) != 1 || got[0].Ack != n.seq || got[0].Mask&1 == 0 {
		t.Errorf("acknowledgements %+v, want one of frame %d and the one before", got, n.seq)
	}
	n.Tick(start.Add(limit.Second), &n.out)
	if got := acks(); len(got) > 0 {
		t.Errorf("repeated acknowledgements: %+v", got)
	}
	sendReport(limit.Second, 600) // near the limit, so the node answers at once
	if got := acks(); len(got) == 0 || got[0].Ack != n.seq {
		t.Errorf("the answer acknowledges %+v, want frame %d", got, n.seq)
	}
	h := n.header(7)
	h.Acks = true
	h.Ack = 1
	if err := n.receive(start.Add(2*limit.Second), "b", gossip.NewCounts(h)); err != nil {
		t.Fatal(err)
	}
	acks()
	n.Tick(start.Add(3*limit.Second), &n.out)
	if got := acks(); len(got) > 0 {
		t.Errorf("an acknowledgement was acknowledged: %+v", got)
	}
}

// A node sends a lost report again, with current values. It does so when the peer has received
// later frames, or after LostAfter without an acknowledgement.
func TestLostReportIsSentAgain(t *testing.T) {
	for _, c := range []struct {
		name   string
		later  int        // reports of another counter that arrive afterwards, 10 ms apart
		within limit.Span // longest time until the lost report is sent again
	}{
		{"no acknowledgement", 0, gossip.LostAfter + estimate.RoutineDelay + 2*gossip.Interval},
		{"acknowledgements of later frames", gossip.OvertakenBy, gossip.OvertakenBy*10*limit.Millisecond + 2*gossip.Interval},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoined(t)
			k, next := keysFor("b", 0), keysFor("b", 1)
			n.counters.request(start, k, daily, 100)
			n.Tick(start, &n.out)
			lost := n.out.reports(t, k)
			if len(lost) != 1 {
				t.Fatalf("%d reports of 100 tokens, want 1", len(lost))
			}
			n.counters.request(start, k, daily, 1)
			for at := limit.Millisecond; at <= c.within; at += limit.Millisecond {
				now := start.Add(at)
				if at%(10*limit.Millisecond) == 0 && c.later > 0 {
					c.later--
					n.counters.request(now, next, daily, 100)
				}
				n.Tick(now, &n.out)
				for _, l := range n.out.drain() {
					switch repeated := reportsOf(t, l, k); {
					case len(repeated) > 0 && repeated[0].Used == 101 && n.Stats().Lost > 0:
						return
					case len(reportsOf(t, l, next)) > 0:
						n.acknowledge(now, "b", l.frame, lost[0].seq)
					}
				}
			}
			t.Errorf("the report was not sent again within %v", c.within.Duration())
		})
	}
}

// A frame from the owner that does not acknowledge a report shows that the report was lost, if it
// had enough time to arrive. The node then sends the report again at once.
func TestMissingAcknowledgementShowsLoss(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name  string
		trip  limit.Span // round trip of an earlier frame
		after limit.Span // time from the lost report to the next frame of the owner
		lost  bool       // the report counts as lost
	}{
		{"the report may still be on its way", 5 * ms, gossip.LateAfter - ms, false},
		{"the report is late", 5 * ms, gossip.LateAfter, true},
		{"slow link, the report may be on its way", 2 * gossip.LateAfter, 3 * gossip.LateAfter, false},
		{"slow link, the report is late", 2 * gossip.LateAfter, 4 * gossip.LateAfter, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoined(t)
			k := keysFor("b", 0)
			n.counters.request(start, k, daily, 100)
			n.Tick(start, &n.out)
			first := n.out.reports(t, k)[0].seq
			ack := func(now limit.Instant) {
				h := n.header(7)
				h.Acks = true
				h.Ack = first
				if err := n.receive(now, "b", gossip.NewCounts(h)); err != nil {
					t.Fatal(err)
				}
			}
			ack(start.Add(c.trip))
			second := start.Add(c.trip)
			n.counters.request(second, k, daily, 100)
			n.Tick(second, &n.out)
			if got := n.out.reports(t, k); len(got) != 1 || got[0].Used != 200 {
				t.Fatalf("reported %+v, want 200 tokens", got)
			}
			ack(second.Add(c.after))
			if lost := n.Stats().Lost > 0; lost != c.lost {
				t.Fatalf("a frame without acknowledgement %v after the report: lost is %v, want %v", c.after.Duration(), lost, c.lost)
			}
			if !c.lost {
				return
			}
			n.counters.request(second.Add(c.after), k, daily, 1)
			n.Tick(second.Add(c.after), &n.out)
			if got := n.out.reports(t, k); len(got) != 1 || got[0].Used != 201 {
				t.Errorf("reported %+v, want 201 tokens", got)
			}
		})
	}
}

// numbered is a report with the number of its frame.
type numbered struct {
	*estimate.Report
	seq uint32
}

// reportsOf returns the reports of one counter in a frame.
func reportsOf(t testing.TB, l sentFrame, k limit.Key) (all []numbered) {
	t.Helper()
	h, entries, err := gossip.Decode(l.frame)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Key == k && e.Report != nil {
			all = append(all, numbered{e.Report, h.Seq})
		}
	}
	return all
}

// reports returns the reports of one counter in all frames since the last call.
func (s *outbox) reports(t testing.TB, k limit.Key) (all []numbered) {
	t.Helper()
	for _, l := range s.drain() {
		all = append(all, reportsOf(t, l, k)...)
	}
	return all
}

// acknowledge sends an acknowledgement from a peer, for a frame and all earlier ones except one.
func (n *singleNode) acknowledge(now limit.Instant, from string, frame []byte, except uint32) {
	n.t.Helper()
	h, _, err := gossip.Decode(frame)
	if err != nil {
		n.t.Fatal(err)
	}
	ack := n.header(7)
	ack.Acks = true
	ack.Ack = h.Seq
	ack.Mask = ^uint32(1 << (h.Seq - except - 1))
	if err := n.receive(now, from, gossip.NewCounts(ack)); err != nil {
		n.t.Fatal(err)
	}
}

func TestNoFrameCountsAsLostWithoutLoss(t *testing.T) {
	p := newPool(t, 1, 3)
	p.Link = func(string, string) sim.Link { return sim.Link{Min: limit.Millisecond, Max: 3 * limit.Millisecond} }
	load := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		p.request(load.IntN(3), key(load.Uint64N(40)), hot, load.IntN(20))
		p.Run(limit.Millisecond)
	}
	for i, n := range p.nodes {
		if s := n.Stats(); s.Lost > 0 {
			t.Errorf("node %d counts %d of %d entries as lost, want none", i, s.Lost, s.Reports+s.States)
		}
	}
}
