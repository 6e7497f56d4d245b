package gossip_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// outbox is an Outbox that records the frames.
type outbox struct{ frames []sentFrame }

type sentFrame struct {
	to    string
	frame []byte
}

func (s *outbox) Send(to string, frame []byte) {
	s.frames = append(s.frames, sentFrame{to, bytes.Clone(frame)})
}

// drain returns the frames since the last call.
func (s *outbox) drain() []sentFrame {
	frames := s.frames
	s.frames = nil
	return frames
}

// entries returns the entries of all frames since the last call, by receiver.
func (s *outbox) entries(t testing.TB) map[string][]gossip.Entry {
	t.Helper()
	all := map[string][]gossip.Entry{}
	for _, l := range s.drain() {
		_, entries, err := gossip.Decode(l.frame)
		if err != nil {
			t.Fatal(err)
		}
		all[l.to] = append(all[l.to], entries...)
	}
	return all
}

// singleNode is a node "a" with two peers, "b" and "c". The peers do not exist: tests send their
// frames with receive.
type singleNode struct {
	*gossip.Node
	t        testing.TB
	counters *counters
	out      outbox
	seq      uint32
}

var poolSeed = gossip.Seed{Value: [16]byte([]byte("seed of the pool")), Born: 1}

// newJoining returns a node that has not joined yet.
func newJoining(t testing.TB) *singleNode {
	t.Helper()
	n := &singleNode{t: t, counters: newCounters(t, limits())}
	var err error
	n.Node, err = gossip.New(gossip.Options{Name: "a", Counters: n.counters, MaxHomes: 1000, Seed: poolSeed})
	if err != nil {
		t.Fatal(err)
	}
	n.SetView(start, gossip.View{Expected: 3, Members: []gossip.Member{
		{Name: "b", Address: "b", State: gossip.Alive},
		{Name: "c", Address: "c", State: gossip.Alive},
	}})
	n.Start(start)
	n.Tick(start, &n.out)
	return n
}

// newJoined returns a node that has joined, as have its peers.
func newJoined(t testing.TB) *singleNode {
	t.Helper()
	n := newJoining(t)
	for i, from := range []string{"b", "c"} {
		incarnation := uint64(7 + i)
		for _, frame := range [][]byte{gossip.NewHello(n.header(incarnation), poolSeed, from), gossip.NewPage(n.header(incarnation), 1, 0, 1)} {
			if err := n.receive(start, from, frame); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !n.Joined() {
		t.Fatal("not joined")
	}
	n.Tick(start, &n.out)
	n.out.drain()
	return n
}

// header returns the header of the next frame from a peer with the given incarnation.
func (n *singleNode) header(incarnation uint64) gossip.Header {
	n.seq++
	return gossip.Header{Joined: true, Incarnation: incarnation, Seq: n.seq, Tag: poolSeed.Tag()}
}

// receive delivers a frame to the node, and returns the node's error.
func (n *singleNode) receive(now limit.Instant, from string, frame []byte) error {
	return n.Receive(now, from, frame, &n.out)
}

// keyFor returns a key with the given owner, which is "a", "b" or "c".
func keyFor(owner string) limit.Key { return keysFor(owner, 0) }

// keysFor returns the n-th key with the given owner.
func keysFor(owner string, n int) limit.Key {
	for i := uint64(0); ; i++ {
		if ownerAmong(key(i), "a", "b", "c") == owner {
			n--
			if n < 0 {
				return key(i)
			}
		}
	}
}

// level returns the largest cost that the node would admit.
func (n *singleNode) level(now limit.Instant, k limit.Key, id uint64) int {
	return n.counters.level(now, k, id)
}

func TestNewRejectsInvalidOptions(t *testing.T) {
	c := newCounters(t, limits())
	for _, c := range []struct {
		name    string
		options gossip.Options
		want    string
	}{
		{"no name", gossip.Options{Counters: c, MaxHomes: 1}, `node name "": use 1 to 253 bytes`},
		{"a name that is too long", gossip.Options{Name: limit.NodeID(strings.Repeat("n", 254)), Counters: c, MaxHomes: 1}, "use 1 to 253 bytes"},
		{"no counters", gossip.Options{Name: "a", MaxHomes: 1}, "gossip needs Counters"},
		{"no ledgers", gossip.Options{Name: "a", Counters: c}, "MaxHomes of at least 1"},
	} {
		if n, err := gossip.New(c.options); n != nil || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: New() = %v, %v, want an error with %q", c.name, n, err, c.want)
		}
	}
}

func TestFramesWithoutEffect(t *testing.T) {
	k := keyFor("a")
	used := report(estimate.ID{Key: k, Limit: daily}, estimate.Report{Used: 600, Level: 400, Generation: 1, Fresh: true})
	for _, c := range []struct {
		name  string
		from  string
		frame func(n *singleNode) []byte
		want  error
		count func(s gossip.Stats) uint64
	}{
		{
			"a frame from an unknown address", "d",
			func(n *singleNode) []byte { return gossip.NewCounts(n.header(7), used) },
			gossip.ErrStranger, func(s gossip.Stats) uint64 { return s.Strange },
		},
		{
			"a truncated frame", "b",
			func(n *singleNode) []byte { f := gossip.NewCounts(n.header(7), used); return f[:len(f)-1] },
			gossip.ErrMalformed, func(s gossip.Stats) uint64 { return s.Malformed },
		},
		{
			"a hello from a peer with the name of this node", "b",
			func(n *singleNode) []byte { return gossip.NewHello(n.header(7), poolSeed, "a") },
			gossip.ErrNameTaken, func(s gossip.Stats) uint64 { return s.Clashing },
		},
		{
			"counts from a pool with another hash seed", "b",
			func(n *singleNode) []byte { h := n.header(7); h.Tag++; return gossip.NewCounts(h, used) },
			nil, func(s gossip.Stats) uint64 { return s.Foreign },
		},
		{
			"a report for another owner", "b",
			func(n *singleNode) []byte {
				return gossip.NewCounts(n.header(7), report(estimate.ID{Key: keyFor("b"), Limit: daily}, *used.Report))
			},
			nil, func(s gossip.Stats) uint64 { return s.Misplaced },
		},
		{
			"an update from a node that is not the owner", "b",
			func(n *singleNode) []byte {
				return gossip.NewCounts(n.header(7), update(estimate.ID{Key: keyFor("c"), Limit: daily}, estimate.Update{Level: 400}))
			},
			nil, func(s gossip.Stats) uint64 { return s.Stale },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newJoined(t)
			before := c.count(n.Stats())
			if err := n.receive(start, c.from, c.frame(n)); !errors.Is(err, c.want) {
				t.Errorf("Receive() = %v, want %v", err, c.want)
			}
			if got := c.count(n.Stats()) - before; got != 1 {
				t.Errorf("the frame is counted %d times, want once: %+v", got, n.Stats())
			}
			n.Tick(start.Add(limit.Second), &n.out)
			for _, owner := range []string{"a", "b", "c"} {
				if got := n.level(start, keyFor(owner), daily); got != 1000 {
					t.Errorf("%d left of a counter of owner %s, want 1000", got, owner)
				}
			}
			if got := n.Stats().Homes; got != 0 {
				t.Errorf("the node owns %d counters, want none", got)
			}
		})
	}
}

func TestCountsOfUnknownLimitAreDropped(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: 77}
	ofPeer := estimate.ID{Key: keyFor("b"), Limit: 77}
	frame := gossip.NewCounts(n.header(7), report(id, estimate.Report{Used: 1, Fresh: true}), update(ofPeer, estimate.Update{Level: 1}))
	if err := n.receive(start, "b", frame); err != nil {
		t.Fatal(err)
	}
	if s := n.Stats(); s.Homes != 0 || s.Shared != 0 || s.Entries != 2 {
		t.Errorf("%+v, want two entries without effect", s)
	}
}

// A joining node does not have the pool's counters yet, so it must not own any.
func TestJoiningNodeOwnsNoCounters(t *testing.T) {
	n := newJoining(t)
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	frame := gossip.NewCounts(n.header(7), report(id, estimate.Report{Used: 600, Level: 400, Generation: 1, Fresh: true}))
	if err := n.receive(start, "b", frame); err != nil {
		t.Fatal(err)
	}
	if s := n.Stats(); s.Misplaced != 1 || s.Homes != 0 {
		t.Errorf("%+v, want one misplaced report", s)
	}
}

func TestOwnerSendsUrgentUpdatesAtOnce(t *testing.T) {
	n := newJoined(t)
	id := estimate.ID{Key: keyFor("a"), Limit: daily}
	frame := gossip.NewCounts(n.header(7), report(id, estimate.Report{Used: 600, Demand: 10, Rate: 10, Level: 400, Generation: 3, Fresh: true}))
	if err := n.receive(start, "b", frame); err != nil {
		t.Fatal(err)
	}
	sent := n.out.entries(t)
	for _, to := range []string{"b", "c"} { // the reporting node, and a node that has no such counter
		if len(sent[to]) == 0 {
			t.Errorf("no update for %s", to)
		}
		for _, e := range sent[to] {
			if e.ID != id || e.State == nil || e.State.Level != 400 || !e.State.Precise {
				t.Errorf("%s received for %+v: %+v, want a level of 400", to, e.ID, e.State)
			}
		}
	}
	if got := n.level(start, id.Key, daily); got != 400 {
		t.Errorf("%d left at the owner itself, want 400", got)
	}
}

// FuzzReceive sends arbitrary frames to a node that shares counters. The node must not panic or
// send malformed frames. Its memory must stay proportional to the size of the frames.
func FuzzReceive(f *testing.F) {
	for _, c := range samples() {
		f.Add(c.frame, c.frame)
	}
	mine := estimate.ID{Key: keyFor("a"), Limit: daily}
	theirs := estimate.ID{Key: keyFor("b"), Limit: hot}
	h := gossip.Header{Joined: true, Incarnation: 7, Seq: 1, Tag: poolSeed.Tag()}
	reports := gossip.NewCounts(h, report(mine, estimate.Report{Used: 600, Rate: 10, Demand: 10, Level: 400, Generation: 1, Fresh: true}),
		report(mine, estimate.Report{Level: 200, Register: true, OthersRate: 5, OthersDemand: 5, HandOver: true}))
	states := gossip.NewCounts(h, update(theirs, estimate.Update{Level: 3, Rate: 10, Demand: 10, Others: 2, Precise: true}))
	f.Add(reports, states)
	f.Add(states, gossip.NewFetch(h, 1, 0))
	f.Add(gossip.NewPage(h, 1, 0, 2, update(mine, estimate.Update{Level: 5})), gossip.NewHello(h, gossip.Seed{Value: [16]byte{1}}, "b"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		n := newJoined(t)
		n.counters.request(start, mine.Key, daily, 200)
		n.counters.request(start, theirs.Key, hot, 200)
		now := start
		for range 3 {
			for _, frame := range [][]byte{first, second} {
				_ = n.receive(now, "b", frame)
				now = now.Add(gossip.Interval)
				n.Tick(now, &n.out)
			}
		}
		for _, l := range n.out.drain() {
			if _, err := gossip.Reencode(l.frame); err != nil || len(l.frame) > gossip.MaxFrame {
				t.Fatalf("sent a malformed frame: %x, %v", l.frame, err)
			}
		}
		s := n.Stats()
		most := (len(first)+len(second))/16 + 2
		if s.Homes > most || s.Shared > most {
			t.Fatalf("%d owned and %d shared counters after frames with %d bytes", s.Homes, s.Shared, len(first)+len(second))
		}
		for _, id := range []estimate.ID{mine, theirs} {
			if got := n.level(now, id.Key, id.Limit); got < 0 || got > 1000 {
				t.Fatalf("%d left of 1000", got)
			}
		}
	})
}
