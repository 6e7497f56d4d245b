package transport_test

import (
	"runtime"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// reacting is a Node that calls a function for each frame.
type reacting struct {
	quiet
	react   func()
	flushes int
}

func (r *reacting) Flush(limit.Instant, gossip.Outbox) { r.flushes++ }

func (r *reacting) Receive(limit.Instant, string, []byte, gossip.Outbox) error {
	r.react()
	return nil
}

// backlog returns a driver whose socket has a number of frames, and a function that adds one.
func backlog(t *testing.T, n *reacting, frames int) (tr *transport.Transport, d transport.Driver, add func()) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reads in batches")
	}
	tr = open(t, n)
	t.Cleanup(func() { tr.Close() })
	d = transport.NewDriver(tr)
	add = func() { d.Send(tr.Addr().String(), numbered(1, 8)) }
	for range frames {
		add()
	}
	return tr, d, add
}

// The read deadline passes after each frame here, as it does for a slow node.
func TestABacklogIsReadBeyondTheReadDeadline(t *testing.T) {
	const frames = 50
	n := &reacting{}
	tr, d, _ := backlog(t, n, frames)
	n.react = tr.RequestFlush
	if got, err := d.ReadAvailable(); got != frames || err != nil {
		t.Errorf("read %d of %d frames, error %v", got, frames, err)
	}
	if n.flushes < frames-1 {
		t.Errorf("%d flushes between %d frames: waiting requests are held up by the backlog", n.flushes, frames)
	}
}

func TestAnEndlessBacklogLeavesTimeForTicks(t *testing.T) {
	n := &reacting{}
	_, d, add := backlog(t, n, 50)
	n.react = func() {
		n.received++
		if n.received > transport.MaxBatch {
			t.Fatalf("still reading after %d frames", transport.MaxBatch)
		}
		add()
	}
	if _, err := d.ReadAvailable(); err != nil {
		t.Fatal(err)
	}
}
