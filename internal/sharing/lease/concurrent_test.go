package lease_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
)

// outbox keeps the frames of one node until the other one receives them.
type outbox struct{ frames [][]byte }

func (o *outbox) Send(_ string, frame []byte) {
	o.frames = append(o.frames, append([]byte(nil), frame...))
}

// Many goroutines call Take, Undo and Owner while the drivers work. No token is admitted twice,
// and the race detector finds no race.
func TestRequestsDuringTicks(t *testing.T) {
	params := bucket(1, limit.Hour, 1000)
	var nodes [2]*lease.Node
	for i := range nodes {
		n, err := lease.New(lease.Options{
			Name: limit.NodeID('a' + rune(i)), Life: uint64(i + 1), MaxKeys: 1000,
			Params: func(limit.Instant, uint64, uint16) *decide.Params { return &params },
		})
		if err != nil {
			t.Fatal(err)
		}
		nodes[i] = n
	}
	setPools := func(at limit.Instant) {
		for i, n := range nodes {
			o := 1 - i
			n.SetView(at, &sharing.View{Self: sharing.Member{Name: limit.NodeID('a' + rune(i)), Owns: true, Reachable: true}, Expected: 2, Peers: []sharing.Member{
				{Name: limit.NodeID('a' + rune(o)), Number: 1, Address: "peer", Incarnation: uint64(o + 1), Owns: true, Reachable: true},
			}})
		}
	}
	setPools(start)
	var now atomic.Int64
	now.Store(int64(start))
	var outboxes [2]outbox // by sender
	runTicks := func(ticks int) {
		for range ticks {
			at := limit.Instant(now.Add(int64(limit.Millisecond)))
			for i, n := range nodes {
				n.Tick(at, &outboxes[i])
			}
			for i, n := range nodes {
				frames := outboxes[1-i].frames
				outboxes[1-i].frames = nil
				for _, frame := range frames {
					if err := n.Receive(at, "peer", frame, &outboxes[i]); err != nil {
						t.Error(err)
					}
				}
				n.Flush(at, &outboxes[i])
			}
		}
	}
	runTicks(100) // until one of them owns the key
	var asked, admitted atomic.Int64
	done := make(chan struct{})
	var asking sync.WaitGroup
	for g := range 8 {
		asking.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				c := lease.Charge{ID: id(7), Params: &params, Cost: 1}
				at := limit.Instant(now.Load())
				nodes[g%2].Take(at, &c, nil)
				if by := nodes[g%2].Owner(id(7).Key); by != "a" && by != "b" {
					t.Errorf("the owner is %q, want a or b", by)
				}
				if asked.Add(1)%100 == 0 {
					runtime.Gosched() // otherwise each goroutine runs for 10 ms
				}
				switch {
				case c.Outcome == lease.Admitted && i%5 == 0:
					nodes[g%2].Undo(at, &c)
				case c.Outcome == lease.Admitted:
					admitted.Add(1)
				}
			}
		})
	}
	for range 50 {
		runTicks(100)
		setPools(limit.Instant(now.Load()))
		for before := asked.Load(); asked.Load() < before+1000; {
			runtime.Gosched()
		}
	}
	close(done)
	asking.Wait()
	if got := admitted.Load(); got > 1000 || got < 900 {
		t.Errorf("%d of 1000 tokens were admitted", got)
	}
}
