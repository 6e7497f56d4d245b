package transport_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// pair is two transports in virtual time that probe each other, and send small and full frames at each Tick.
type pair struct {
	*memnet.Network
	t      *testing.T
	a, b   *node
	ta, tb *transport.Transport
}

func newPair(t *testing.T) *pair {
	p := &pair{Network: network.Replacement().(*memnet.Network), t: t, a: sender(8, transport.MaxDatagram), b: sender(8, transport.MaxDatagram)}
	p.ta = run(t, p.a, keys(ring(t, 1)))
	p.tb = run(t, p.b, keys(ring(t, 1)))
	connect(p.ta, p.tb)
	p.awaitFrames(time.Second)
	return p
}

func addressOf(t *transport.Transport) []string { return []string{t.Addr().String()} }

func allDatagrams(_, _ string, _ int) bool { return true }

func (p *pair) within(limit time.Duration, what string, holds func() bool) {
	p.t.Helper()
	began := time.Now()
	wait.Until(p.t, what, holds)
	if took := time.Since(began); took > limit {
		p.t.Errorf("waited %v for %s, want at most %v", took, what, limit)
	}
}

// awaitFrames waits until new full frames arrive on both sides.
func (p *pair) awaitFrames(limit time.Duration) {
	p.t.Helper()
	const onTheirWay = 2
	atA := p.a.receivedFrom(p.tb.Addr(), transport.MaxDatagram) + onTheirWay
	atB := p.b.receivedFrom(p.ta.Addr(), transport.MaxDatagram) + onTheirWay
	p.within(limit, "frames on both sides", func() bool {
		return p.a.receivedFrom(p.tb.Addr(), transport.MaxDatagram) > atA && p.b.receivedFrom(p.ta.Addr(), transport.MaxDatagram) > atB
	})
}

func (p *pair) usesTCP() bool {
	return slices.Equal(p.ta.PeersOverTCP(), addressOf(p.tb)) && slices.Equal(p.tb.PeersOverTCP(), addressOf(p.ta))
}

// passPacket checks that a packet of membership gets from a to b.
func (p *pair) passPacket() {
	p.t.Helper()
	if _, err := p.ta.Membership().WriteTo(make([]byte, 1100), p.tb.Addr().String()); err != nil {
		p.t.Fatal(err)
	}
	if got := nextPacket(p.t, p.tb.Membership()); len(got.Data) != 1100 || got.From != p.ta.Addr() {
		p.t.Errorf("a packet of %d bytes from %s, want 1100 from %s", len(got.Data), got.From, p.ta.Addr())
	}
}

func TestPeersUseTCPWhileDatagramsAreLost(t *testing.T) {
	for name, drops := range map[string]func(from, to string, size int) bool{
		"all":           allDatagrams,
		"one direction": func(from, to string, _ int) bool { return from < to },
		"large ones":    func(_, _ string, size int) bool { return size > transport.MaxDatagram },
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				p := newPair(t)
				for range 2 {
					p.DropDatagrams(drops)
					p.within(250*time.Millisecond, "the change to TCP", p.usesTCP)
					first := p.a.lastSent() + 1
					p.awaitFrames(50 * time.Millisecond)
					p.passPacket()

					p.DropDatagrams(nil)
					p.within(1200*time.Millisecond, "the return to UDP", func() bool {
						return p.ta.Connections()+p.tb.Connections()+len(p.ta.PeersOverTCP())+len(p.tb.PeersOverTCP()) == 0
					})
					p.passPacket()
					for number := range p.a.lastSent() - first {
						wait.Until(t, fmt.Sprint("frame ", first+number), func() bool { return p.b.hasFrame(p.ta.Addr(), first+number) })
					}
				}
			})
		})
	}
}

func TestIdlePeersNoticeLostDatagrams(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.a.every(never)
		p.b.every(never)
		time.Sleep(time.Minute)
		p.DropDatagrams(allDatagrams)
		p.within(1200*time.Millisecond, "the change to TCP", p.usesTCP)
	})
}

// The first round is a split of a pool on UDP, which must not send it to TCP.
func TestFramesArriveSoonAfterASplit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newPair(t)
		for _, overTCP := range []bool{false, true} {
			p.Sever(func(_, _ string) bool { return true })
			time.Sleep(time.Minute)
			p.Sever(nil)
			p.awaitFrames(300 * time.Millisecond)
			time.Sleep(5 * time.Second)
			if sent := p.ta.Stats().SentTCP.Frames; sent > 0 != overTCP {
				t.Errorf("%d frames by TCP, want some: %v", sent, overTCP)
			}
			p.DropDatagrams(allDatagrams)
			wait.Until(t, "the change to TCP", p.usesTCP)
		}
	})
}

// With real sockets, because those in memory have no limit.
func TestPacketsDoNotWaitBehindFrames(t *testing.T) {
	slow := sender()
	slow.block = make(chan struct{}) // so it answers no probe either
	busy := sender(transport.MaxDatagram)
	busy.each = 500
	p := &pair{t: t, ta: run(t, busy), tb: run(t, slow)}
	t.Cleanup(func() { close(slow.block) })
	connect(p.ta, p.tb)
	wait.Until(t, "a full queue", func() bool { return p.ta.Stats().Dropped["queue_full"] > 0 })
	p.passPacket()
}
