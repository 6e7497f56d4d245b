package transport_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestTickFollowsRequestedInterval(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		idle := sender().every(gossip.Idle)
		busy := sender().every(gossip.Interval)
		negative := sender().every(-1)
		for _, n := range []*node{idle, busy, negative} {
			run(t, n)
		}
		wait.Until(t, "5 ticks of the idle node", func() bool { return idle.tickCount() >= 5 })
		if i, b := idle.tickCount(), busy.tickCount(); b < 2*i {
			t.Errorf("%d ticks of an idle node, %d of a busy one, want at least twice as many of the busy one", i, b)
		}
		if b, n := busy.tickCount(), negative.tickCount(); n < b {
			t.Errorf("%d ticks of a busy node, %d of one with a negative interval, want at least as many", b, n)
		}
	})
}

// The node of this test needs no regular Tick. So every Tick after the first one has another cause.
func TestEventsThatCauseATick(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := sender().every(never)
		ta := run(t, a)
		wait.Until(t, "the first tick", func() bool { return a.tickCount() == 1 })

		ta.SetPeers([]string{"127.0.0.1:9"})
		wait.Until(t, "the list of peers", func() bool { list, _ := ta.Peers(); return len(list) == 1 })
		if got := a.tickCount(); got != 1 {
			t.Errorf("%d ticks after SetPeers, want only the first", got)
		}
		ta.RequestTick()
		wait.Until(t, "a tick after RequestTick", func() bool { return a.tickCount() == 2 })
		b := sender(8, transport.MaxFrame).every(never)
		tb := open(t, b)
		connect(ta, tb)
		start(t, tb)
		for _, size := range []int{8, transport.MaxFrame} {
			wait.Until(t, "frames", func() bool { return a.receivedFrom(tb.Addr(), size) == 1 })
		}
		wait.Until(t, "a tick after a frame", func() bool { return a.tickCount() > 2 })
	})
}

// If a Tick is due within gossip.Interval anyway, frames cause no additional ones.
func TestFramesCauseNoTickOfABusyNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b := sender().every(gossip.Interval), sender(8).every(gossip.Urgent)
		ta, tb := run(t, a), run(t, b)
		connect(ta, tb)
		wait.Until(t, "frames", func() bool { return a.receivedFrom(tb.Addr(), 8) > 200 })
		if ticks, peerTicks := a.tickCount(), b.tickCount(); ticks > peerTicks {
			t.Errorf("%d ticks, want fewer than the %d of the peer, whose interval is a fifth", ticks, peerTicks)
		}
	})
}

// The driver calls Flush after RequestFlush and after frames. It needs no Tick for that.
func TestFlushBetweenTicks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b := sender().every(gossip.Interval), sender(8).every(gossip.Interval)
		ta, tb := run(t, a), run(t, b)
		for range 60 {
			before := a.flushCount()
			ta.RequestFlush()
			wait.Until(t, "a flush; a tick may replace one", func() bool { ta.RequestFlush(); return a.flushCount() > before })
		}
		connect(ta, tb)
		before := a.flushCount()
		wait.Until(t, "flushes after frames", func() bool { return a.flushCount() > before+10 })

		idle := sender().every(never)
		ti := run(t, idle)
		wait.Until(t, "the first tick", func() bool { return idle.tickCount() == 1 })
		ti.RequestFlush()
		wait.Until(t, "a flush", func() bool { return idle.flushCount() == 1 })
		if got := idle.tickCount(); got != 1 {
			t.Errorf("%d ticks after RequestFlush, want only the first", got)
		}
	})
}

func TestConcurrentRequestTick(t *testing.T) {
	for _, span := range []limit.Span{never, gossip.Idle, gossip.Interval, gossip.Urgent} {
		a := sender().every(span)
		ta := open(t, a)
		ta.RequestTick() // works before Run
		start(t, ta)
		var others sync.WaitGroup
		for round := range 60 {
			before := a.tickCount()
			for range round % 4 {
				others.Go(func() {
					for range 50 {
						ta.RequestTick()
					}
				})
			}
			ta.RequestTick()
			wait.Until(t, "a tick", func() bool { return a.tickCount() > before })
		}
		others.Wait()
	}
}

// requestCounter is a Node whose Tick records the number of requested Ticks.
type requestCounter struct {
	quiet
	requested atomic.Int64
	seen      atomic.Int64 // requested at the last Tick
}

func (c *requestCounter) Tick(limit.Instant, gossip.Outbox) limit.Span {
	c.seen.Store(c.requested.Load())
	return never
}

// Each request comes right after a Tick, while the driver is about to wait. None may be lost.
func TestRequestTickWhileTheDriverBeginsToWait(t *testing.T) {
	c := &requestCounter{}
	tr := run(t, c)
	for range 5000 {
		want := c.requested.Add(1)
		tr.RequestTick()
		// This loop spins, because after any pause the driver would already wait.
		for deadline := time.Now().Add(wait.Patience); c.seen.Load() < want; runtime.Gosched() {
			if time.Now().After(deadline) {
				t.Fatalf("no tick after request %d", want)
			}
		}
	}
}

func TestDatagramsDroppedBySystemAreCounted(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports them")
	}
	a := sender()
	a.block = make(chan struct{})
	ta := run(t, a)
	conn := udpClient(t, ta)
	datagram := seal.NewSealer(nil).Seal(nil, seal.Gossip, make([]byte, transport.MaxDatagram))
	for range 20_000 { // more than the largest buffer holds
		write(t, conn, datagram)
	}
	close(a.block)
	wait.Until(t, "the dropped datagrams in the statistics", func() bool {
		write(t, conn, datagram) // the system reports the number with the next datagram
		s := ta.Stats()
		return s.Dropped["socket_full"] > 0 && s.ReceivedUDP.Frames+s.Dropped["socket_full"] >= 20_000
	})
}

func TestRunSendsLastFrames(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b := sender(8, transport.MaxFrame), sender()
		ta := open(t, a)
		tb := run(t, b)
		stop := start(t, ta)
		connect(ta, tb)
		wait.Until(t, "frames from a at b", func() bool { return b.receivedFrom(ta.Addr(), transport.MaxFrame) > 2 })
		stop()
		// The last 3 ticks sent 6 frames. The long ones may still have been in the queue.
		last := a.lastSent()
		for number := last - 5; number <= last; number++ {
			wait.Until(t, "the frames of the last ticks at b", func() bool { return b.hasFrame(ta.Addr(), number) })
		}
		if got := ta.Connections(); got != 0 {
			t.Errorf("%d connections after Run, want none", got)
		}
	})
}
