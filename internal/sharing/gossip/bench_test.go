package gossip_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// network connects nodes without loss or delay.
type network struct {
	nodes  []*gossip.Node
	bytes  int
	frames int
	queue  []queuedFrame
}

type queuedFrame struct {
	from, to int
	frame    []byte
}

// outboxOf is the Outbox of one node.
type outboxOf struct {
	*network
	i int
}

func (p outboxOf) Send(to string, frame []byte) {
	p.bytes += len(frame)
	p.frames++
	n := len(p.queue)
	if n < cap(p.queue) {
		p.queue = p.queue[:n+1]
	} else {
		p.queue = append(p.queue, queuedFrame{})
	}
	s := &p.queue[n]
	s.from = p.i
	s.to = int(to[0] - '0')
	s.frame = append(s.frame[:0], frame...)
}

// deliver delivers all frames, including the answers to them.
func (w *network) deliver(b *testing.B, now limit.Instant) {
	for i := 0; i < len(w.queue); i++ {
		s := w.queue[i]
		if err := w.nodes[s.to].Receive(now, fmt.Sprint(s.from), s.frame, outboxOf{w, s.to}); err != nil {
			b.Fatal(err)
		}
	}
	w.queue = w.queue[:0]
}

// BenchmarkSharing measures the cost of sharing for each decision. There are 10,000 clients, and
// each sends 2 requests per second, except in two cases:
//
//	alone         one node; the limit is 20 requests per second
//	far           the same on three nodes
//	as make cost  like tenth over, at the pace of hack/bench
//	tenth over    every tenth client is above its limit of 1 request in 4 seconds
//	all over      all clients are above that limit
//	third on ten  each client uses a third of its limit, at 3 of 10 nodes
func BenchmarkSharing(b *testing.B) {
	far, over := must(decide.TokenBucket(20, limit.Second, 20)), must(decide.TokenBucket(1, 4*limit.Second, 1))
	third := must(decide.TokenBucket(15, 10*limit.Second, 15))
	for _, c := range []sharing{
		{"alone", 1, 1, 20, far, over, 0},
		{"far", 3, 3, 20, far, over, 0},
		{"as make cost", 3, 3, 36, far, over, 10},
		{"tenth over", 3, 3, 20, far, over, 10},
		{"all over", 3, 3, 20, far, over, 1},
		{"third on ten", 10, 3, 5, third, over, 0},
	} {
		b.Run(c.name, c.run)
	}
}

// sharing is one case of BenchmarkSharing.
type sharing struct {
	name      string
	nodes     int
	perClient int           // nodes that receive the requests of one client
	perMilli  int           // decisions in each millisecond
	most      decide.Params // limit of most clients
	over      decide.Params // limit of every overEvery-th client
	overEvery int           // 0: no client has the limit over
}

func (c sharing) run(b *testing.B) {
	const clients = 10_000
	w, all := c.pool(b, clients)
	random := rand.New(rand.NewPCG(1, 2))
	now := start
	step := func() {
		now = now.Add(limit.Millisecond)
		for range c.perMilli {
			i := random.IntN(clients)
			id := uint64(1)
			if c.overEvery > 0 && i%c.overEvery == 0 {
				id = 2
			}
			node := all[(i+random.IntN(c.perClient))%c.nodes]
			node.Charge(now, []account.Charge{{Key: key(uint64(i)), Meter: node.refs[id], Cost: 1}})
		}
		for i, n := range w.nodes {
			n.Tick(now, outboxOf{w, i})
		}
		w.deliver(b, now)
	}
	for range 10_000 {
		step()
	}
	w.bytes = 0
	w.frames = 0
	entries := w.entries()
	used := cpu(b)
	b.ResetTimer()
	for range b.N {
		step()
	}
	decisions := float64(b.N * c.perMilli)
	b.ReportMetric(float64((cpu(b)-used).Nanoseconds())/decisions, "cpu-ns/decision")
	b.ReportMetric(float64(w.entries()-entries)/decisions, "entries/decision")
	b.ReportMetric(float64(w.frames)/decisions, "frames/decision")
	b.ReportMetric(float64(w.bytes)/decisions, "bytes/decision")
	b.ReportMetric(0, "ns/op")
}

// pool returns a network of nodes that have joined.
func (c sharing) pool(b *testing.B, clients int) (w *network, all []*counters) {
	w = &network{}
	for i := range c.nodes {
		k := newCounters(b, map[uint64]decide.Params{1: c.most, 2: c.over})
		n, err := gossip.New(gossip.Options{Name: nameOf(i), Counters: k, MaxHomes: clients, Seed: gossip.Seed{Value: [16]byte{1, 15: byte(i)}}})
		if err != nil {
			b.Fatal(err)
		}
		w.nodes = append(w.nodes, n)
		all = append(all, k)
	}
	for i, n := range w.nodes {
		v := gossip.View{Expected: c.nodes}
		for j := range c.nodes {
			if j != i {
				v.Members = append(v.Members, gossip.Member{Name: nameOf(j), Address: fmt.Sprint(j), State: gossip.Alive})
			}
		}
		n.SetView(start, v)
		n.Start(start)
	}
	return w, all
}

// cpu returns the CPU time of this process. Unlike the elapsed time, it does not depend on other
// work on the machine.
func cpu(b *testing.B) time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// entries returns the number of entries that all nodes have sent.
func (w *network) entries() (sum uint64) {
	for _, n := range w.nodes {
		s := n.Stats()
		sum += s.Reports + s.States
	}
	return sum
}
