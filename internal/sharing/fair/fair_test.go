package fair

import (
	"encoding/hex"
	"math"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

func TestGuaranteedSharesAddUpToTheCapacity(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &Rule{Total: 1000, Classes: []Class{{Weight: 1}}}
		clients := []float64{float64(rapid.IntRange(1, 5000).Draw(t, "clients"))}
		for range rapid.IntRange(0, 5).Draw(t, "overrides") {
			r.Classes = append(r.Classes, Class{Weight: rapid.Float64Range(1, 1e6).Draw(t, "weight"), Minimum: rapid.Float64Range(0, 200).Draw(t, "minimum")})
			clients = append(clients, 1)
		}
		sum := 0.0
		level := r.levelFor(r.Total, clients)
		for variant, n := range clients {
			sum += n * r.Share(uint16(variant), level)
		}
		if math.Abs(sum-r.Total) > .01 {
			t.Fatalf("the shares add up to %v", sum)
		}
	})
}

func TestTheCensusCountsEachClientOnce(t *testing.T) {
	for clients, tolerance := range map[int]float64{1: 0, 127: 0, 1000: .3, 100_000: .3} {
		all := make(census, 1)
		random := &Capacity{}
		nodes := [3]sample{}
		for i := range clients {
			hash := uint32(random.draw() * (1 << 32))
			nodes[i%3].add(hash)
			nodes[(i+1)%3].add(hash)
		}
		for _, s := range nodes {
			all.add(1, 0, s)
		}
		if got := all.count(1)[0]; math.Abs(got/float64(clients)-1) > tolerance || all.expire(2) {
			t.Errorf("%d clients count as %v, and as %v after they left", clients, got, all.count(1))
		}
	}
}

// released is a frame with each kind of message. Later releases must read and write the same bytes.
const released = "83" + "0100000000000000073f800000400000004040000040800000" + "0200000000000000070001020000000500000006" +
	"03000000000000000700000100000005" + "0400000000000000073f000000"

func TestTheBytesOnTheWire(t *testing.T) {
	frame := []byte{Version}
	want := []message{
		{kind: kindUsage, limit: 7, usage: usage{1, 2, 3, 4}},
		{kind: kindActive, limit: 7, variant: 1, sample: sample{5, 6}},
		{kind: kindDenied, limit: 7, sample: sample{5}},
		{kind: kindLevel, limit: 7, level: .5},
	}
	for _, m := range want {
		frame = m.appendTo(frame)
	}
	if got, err := decode(frame); hex.EncodeToString(frame) != released || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the frame %x has %+v (%v)", frame, got, err)
	}
}

type discard struct{}

func (discard) Send(string, []byte) {}

func nodeWithOwner(owns bool) (*Node, *Capacity) {
	n := NewNode(1)
	n.SetView(0, &pool.View{Self: pool.Member{Owns: owns, Reachable: true}, Peers: []pool.Member{{Number: 1, Address: "peer", Reachable: true}}})
	return n, n.SetRules(map[uint64]*Rule{7: {Total: 100, BurstTime: limit.Second, Classes: []Class{{Weight: 1}}}})[7]
}

func TestANodeWithoutAnOwnerLendsNothing(t *testing.T) {
	n, c := nodeWithOwner(false)
	for client := range uint64(4) {
		c.Count(Decision{Client: limit.Key{Lo: client}, Tokens: 1})
	}
	n.Tick(limit.Instant(limit.Hour), discard{})
	if c.Level() != 25 {
		t.Errorf("each of 4 clients gets %v of 100", c.Level())
	}
}

func FuzzReceive(f *testing.F) {
	frame, _ := hex.DecodeString(released)
	f.Add(frame)
	f.Fuzz(func(t *testing.T, frame []byte) {
		n, c := nodeWithOwner(true)
		for now := limit.Instant(0); now < limit.Instant(limit.Second); now = now.Add(n.Tick(now, discard{})) {
			_ = n.Receive(now, "peer", frame, discard{})
		}
		if level := c.Level(); math.IsNaN(level) || level <= 0 || level > 100 {
			t.Errorf("the water level is %v", level)
		}
	})
}
