package hold

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

const began = limit.Instant(1000 * limit.Second)

// recorder is an Outbox that keeps the frames.
type recorder struct{ frames [][]byte }

func (r *recorder) Send(_ string, frame []byte) { r.frames = append(r.frames, bytes.Clone(frame)) }

// count returns the number of messages of one kind.
func (r *recorder) count(t *testing.T, k kind) (n int) {
	t.Helper()
	for _, data := range r.frames {
		f, err := decode(data)
		if err != nil {
			t.Fatal(err)
		}
		for i := range f.entries {
			if f.entries[i].kind == k {
				n++
			}
		}
	}
	return n
}

// viewOfTwo returns the view of a node with one peer. Only one of them can own holds.
func viewOfTwo(name, peer string, owns bool) *pool.View {
	return &pool.View{
		Self:     pool.Member{Name: limit.NodeID(name), Owns: owns, Reachable: true},
		Peers:    []pool.Member{{Name: limit.NodeID(peer), Number: 1, Address: peer, Incarnation: 1, Owns: !owns, Reachable: true}},
		Expected: 2,
	}
}

func takeOfClient(i uint64) Ask {
	return Ask{Op: Take, Hold: ID{Hi: (i + 1) * 0x9e3779b97f4a7c15}, Number: i<<8 | 2, Timeout: limit.Hour, Most: 1}
}

// sentWithin runs a node whose peer is silent, and returns the number of messages of one kind.
func sentWithin(t *testing.T, n *Node, now *limit.Instant, d limit.Span, k kind) int {
	t.Helper()
	var out recorder
	for end := now.Add(d); *now < end; *now = now.Add(interval) {
		n.Tick(*now, &out)
	}
	return out.count(t, k)
}

func TestAHandOverKeepsToItsWindowAndBacksOff(t *testing.T) {
	const slots = 10 * putWindow
	now := began
	a, b := New(Options{Life: 1, MaxHolds: slots}), New(Options{Life: 1, MaxHolds: slots})
	for i := range uint64(slots) {
		a.Do(now, takeOfClient(i), nil)
	}
	a.SetView(now, viewOfTwo("a", "b", false))
	if got := sentWithin(t, a, &now, interval, kindPut); got != putWindow {
		t.Errorf("the first Tick sends %d Puts, want %d", got, putWindow)
	}
	sentWithin(t, a, &now, 3*limit.Second, kindPut)
	if got := sentWithin(t, a, &now, limit.Second, kindPut); got == 0 || got > 2*putWindow {
		t.Errorf("%d Puts a second to a peer that has been silent for 3 s, want 1 to %d", got, 2*putWindow)
	}

	b.SetView(now, viewOfTwo("b", "a", true))
	for end := now.Add(limit.Second); now < end && !a.Left(); now = now.Add(interval) {
		tickAndDeliver(t, now, a, "a", b)
		tickAndDeliver(t, now, b, "b", a)
	}
	if !a.Left() || b.Len() != slots {
		t.Errorf("a second after the peer is back, it has %d of %d slots, and Left is %v", b.Len(), slots, a.Left())
	}
}

func TestAsksKeepToTheirWindowAndBackOff(t *testing.T) {
	now := began
	n := New(Options{Life: 1, MaxHolds: 10})
	n.SetView(now, viewOfTwo("a", "b", false))
	for i := range uint64(4 * askWindow) {
		n.Do(now, Ask{Op: Settle, Hold: takeOfClient(i).Hold, Number: i<<8 | 2}, nil)
	}
	if got := sentWithin(t, n, &now, interval, kindAsk); got != askWindow {
		t.Errorf("the first Tick sends %d Asks, want %d", got, askWindow)
	}
	sentWithin(t, n, &now, 3*limit.Second, kindAsk)
	if got := sentWithin(t, n, &now, limit.Second, kindAsk); got == 0 || got > 2*askWindow {
		t.Errorf("%d Asks a second to an owner that has been silent for 3 s, want 1 to %d", got, 2*askWindow)
	}
}

// FuzzTakeover sends a frame to a new owner. Only a Confirm of the present epoch ends its takeover, and it
// confirms only a Claim with its own digest.
func FuzzTakeover(f *testing.F) {
	const epoch = 1
	view := viewOfTwo("a", "b", true)
	f.Add(appendConfirm(newHeader(1, 0), epoch))
	f.Add(appendConfirm(newHeader(1, 0), epoch+1))
	f.Add(appendClaim(newHeader(1, 0), 7, view.Digest()))
	f.Add(appendClaim(newHeader(1, 0), 7, view.Digest()+1))
	f.Add(appendClaim(newHeader(1, 0), 7, view.Digest())[:headerSize+12])
	f.Fuzz(func(t *testing.T, data []byte) {
		n := New(Options{Life: 1, MaxHolds: 10})
		n.SetView(began, view)
		var entries []entry
		if n.Receive(began, "b", data, nil) == nil {
			received, _ := decode(data)
			entries = received.entries
		}
		confirmed := slices.ContainsFunc(entries, func(e entry) bool { return e.kind == kindConfirm && e.epoch == epoch })
		if got := n.decides(began, ID{}); got != confirmed {
			t.Errorf("the node decides: %v, want %v", got, confirmed)
		}
		agrees := false
		for i := range entries {
			if entries[i].kind == kindClaim { // the last one counts
				agrees = entries[i].digest == view.Digest()
			}
		}
		var out recorder
		n.Flush(began, &out)
		if got := out.count(t, kindConfirm) > 0; got != agrees {
			t.Errorf("the node confirms: %v, want %v", got, agrees)
		}
	})
}

func TestABackupWithoutRoomDelaysNoOtherLimit(t *testing.T) {
	now := began
	a, b := New(Options{Life: 1, MaxHolds: 10 * putWindow}), New(Options{Life: 1, MaxHolds: 100})
	for i := range uint64(3 * putWindow) {
		a.Do(now, takeOfClient(i), nil)
	}
	other := takeOfClient(3 * putWindow)
	other.Parts = nil
	other.Terms.Limit = 99
	a.Do(now, other, nil)
	a.SetView(now, viewOfTwo("a", "b", false))
	b.SetView(now, viewOfTwo("b", "a", true))
	for end := now.Add(limit.Second); now < end && !a.Left(); now = now.Add(interval) {
		tickAndDeliver(t, now, a, "a", b)
		tickAndDeliver(t, now, b, "b", a)
	}
	if !a.Left() || b.holds[other.Hold] == nil || b.Len() != 151 {
		t.Errorf("Left is %v, and the peer has %d slots, want 150 and that of the other limit", a.Left(), b.Len())
	}
}

// tickAndDeliver passes the frames of one Tick to another node.
func tickAndDeliver(t *testing.T, now limit.Instant, from *Node, address string, to *Node) {
	t.Helper()
	var out recorder
	from.Tick(now, &out)
	out.deliver(t, now, address, to)
}

func (r *recorder) deliver(t *testing.T, now limit.Instant, address string, to *Node) {
	t.Helper()
	for _, frame := range r.frames {
		if err := to.Receive(now, address, frame, nil); err != nil {
			t.Fatal(err)
		}
	}
}
