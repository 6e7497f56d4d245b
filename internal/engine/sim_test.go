package engine_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// pool is a pool of engines on a simulated network, in virtual time.
type pool struct {
	*sim.World
	t        testing.TB
	snapshot *policy.Snapshot
	addrs    []string
	nodes    []*engine.Engine
	boots    byte
	maxKeys  int
	guests   int // how many of the last nodes are guests
}

// lan is the network of a cluster on a bad day.
var lan = sim.Link{Loss: .02, Repeat: .02, Min: 100_000, Max: 3 * limit.Millisecond}

func newPool(t testing.TB, seed uint64, n int, link sim.Link, snapshot *policy.Snapshot) *pool {
	t.Helper()
	return newPoolFor(t, 10_000, seed, n, link, snapshot)
}

// newPoolFor returns a pool whose nodes have memory for so many counters.
func newPoolFor(t testing.TB, maxKeys int, seed uint64, n int, link sim.Link, snapshot *policy.Snapshot) *pool {
	t.Helper()
	return newPoolOf(t, maxKeys, seed, n, 0, link, snapshot)
}

// newPoolOf returns a pool of n nodes, of which the last ones are guests.
func newPoolOf(t testing.TB, maxKeys int, seed uint64, n, guests int, link sim.Link, snapshot *policy.Snapshot) *pool {
	t.Helper()
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	p := &pool{World: sim.New(seed, start), t: t, maxKeys: maxKeys, guests: guests, snapshot: snapshot, nodes: make([]*engine.Engine, n)}
	p.Link = func(string, string) sim.Link { return link }
	for i := range n {
		p.addrs = append(p.addrs, fmt.Sprintf("10.0.0.%d:7946", i+1))
	}
	for i := range n {
		p.boot(i)
	}
	p.join()
	return p
}

// boot starts node i, and replaces the old one.
func (p *pool) boot(i int) {
	p.t.Helper()
	p.boots++
	var e *engine.Engine
	var out sim.Outbox
	due := limit.Never // time of the next Tick
	var tick func()
	tickAfter := func(d limit.Span) {
		if at := p.Now().Add(d); at < due {
			due = at
			p.At(at, func() {
				if at == due && p.nodes[i] == e {
					tick()
				}
			})
		}
	}
	tick = func() {
		due = limit.Never
		tickAfter(e.Driver().Tick(p.Now(), out))
	}
	e, err := engine.New(engine.Options{
		Wake:  func() { tickAfter(0) },
		Hurry: func() { p.At(p.Now(), func() { e.Driver().Flush(p.Now(), out) }) },
		Node:  nameOf(i), MaxKeys: p.maxKeys, KeepNames: true, Guest: p.isGuest(i),
		Seed: match.Seed{0: byte(i), 15: p.boots}, Born: p.Now(),
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.nodes[i] = e
	out = p.Outbox(p.addrs[i])
	p.Attach(p.addrs[i], func(from string, frame []byte) {
		// A node may receive frames of a peer that is not in its view yet.
		if err := e.Driver().Receive(p.Now(), from, frame, out); err != nil && !errors.Is(err, lease.ErrStranger) && !errors.Is(err, gossip.ErrStranger) {
			p.t.Errorf("node %d: %v", i, err)
		}
		e.Driver().Flush(p.Now(), out)
		if due.Sub(p.Now()) > gossip.Interval { // as the driver of package transport does
			tickAfter(0)
		}
	})
	e.Driver().SetView(p.Now(), p.view(i))
	e.Driver().SetPolicy(p.Now(), p.snapshot)
	tickAfter(limit.Span(p.Rand().Int64N(int64(gossip.Interval))))
}

// view returns the pool as node i sees it.
func (p *pool) view(i int) gossip.View {
	v := gossip.View{Expected: len(p.addrs)}
	for j, addr := range p.addrs {
		if j != i {
			v.Members = append(v.Members, gossip.Member{Name: nameOf(j), Address: addr, State: gossip.Alive, Guest: p.isGuest(j)})
		}
	}
	return v
}

func (p *pool) isGuest(i int) bool { return i >= len(p.addrs)-p.guests }

func nameOf(i int) limit.NodeID { return limit.NodeID(fmt.Sprintf("node-%d", i)) }

func (p *pool) kill(i int) {
	p.nodes[i] = nil
	p.Attach(p.addrs[i], nil)
}

func (p *pool) join() {
	p.t.Helper()
	for range 5000 {
		if !slices.ContainsFunc(p.nodes, func(e *engine.Engine) bool { return e != nil && !e.Joined() }) {
			p.Run(200 * limit.Millisecond) // until the nodes agree on the seed too
			return
		}
		p.Run(limit.Millisecond)
	}
	p.t.Fatal("the nodes did not join")
}

// offer sends requests for d. The weights are the probabilities of the nodes. It returns the
// number of admitted requests, in total and by node.
func (p *pool) offer(req *request.Request, perSecond float64, d limit.Span, weights []float64) (total int, by []int) {
	by = make([]int, len(p.nodes))
	sum := 0.0
	for _, w := range weights {
		sum += w
	}
	// The requests are evenly spaced, with a jitter of half the distance.
	gap := float64(limit.Second) / perSecond
	for i := range int(float64(d) / gap) {
		at := p.Now().Add(limit.Span(gap * (float64(i) + p.Rand().Float64()/2)))
		pick := p.Rand().Float64() * sum
		node := 0
		for pick > weights[node] {
			pick -= weights[node]
			node++
		}
		p.At(at, func() {
			if e := p.nodes[node]; e != nil && ask(e, p.Now(), req).Outcome == request.Admitted {
				total++
				by[node]++
			}
		})
	}
	p.Run(d)
	return total, by
}

// A client sends five times its limit for ten seconds, unevenly to the nodes. The pool admits 95
// to 110 % of the requests that a single node admits.
func TestAPoolAdmitsWhatOneNodeWould(t *testing.T) {
	suite.Only(t, suite.Long)
	uneven := []float64{80, 15, 5}
	for _, c := range []struct {
		algorithm string
		requests  int64
		per       string
		burst     int64
		weights   []float64
	}{
		{policy.TokenBucket, 100, "1s", 100, uneven},
		{policy.TokenBucket, 100, "1s", 100, []float64{1, 1, 1}},
		{policy.TokenBucket, 100, "1s", 100, []float64{1, 0, 0}},
		{policy.TokenBucket, 1000, "1s", 1000, []float64{70, 20, 10}},
		{policy.TokenBucket, 20, "1s", 50, []float64{60, 30, 10}},
		{policy.TokenBucket, 600, "1m", 100, uneven},
		{policy.TokenBucket, 100, "1s", 100, []float64{5, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
		{policy.FixedWindow, 100, "1s", 0, uneven},
		{policy.SlidingWindow, 100, "1s", 0, uneven},
	} {
		name := fmt.Sprintf("%s of %d per %s burst %d over %v", c.algorithm, c.requests, c.per, c.burst, c.weights)
		t.Run(name, func(t *testing.T) {
			per, _, err := policy.ParsePer(c.per)
			if err != nil {
				t.Fatal(err)
			}
			rate := float64(c.requests) * float64(limit.Second) / float64(per)
			l := perClient("client", c.requests, c.per, c.burst)
			l.Algorithm = c.algorithm
			snapshot := compile(t, l)
			worst := 1.0
			for seed := range uint64(5) {
				alone := newPool(t, seed, 1, lan, snapshot)
				one, _ := alone.offer(client("a"), 5*rate, 10*limit.Second, []float64{1})
				p := newPool(t, seed, len(c.weights), lan, snapshot)
				got, by := p.offer(client("a"), 5*rate, 10*limit.Second, c.weights)
				ratio := float64(got) / float64(one)
				if math.Abs(ratio-1) > math.Abs(worst-1) {
					worst = ratio
				}
				if ratio < .95 || ratio > 1.10 {
					t.Errorf("seed %d: admitted %d (%v), %.1f %% of %d, want 95 to 110 %%", seed, got, by, 100*ratio, one)
				}
				if want := rate*10 + float64(c.burst); c.algorithm == policy.TokenBucket && math.Abs(float64(one)-want) > want/100 {
					t.Errorf("seed %d: one node admitted %d, want about rate * 10 + burst = %v", seed, one, want)
				}
			}
			t.Logf("worst of 5 seeds: %.1f %%", 100*worst)
		})
	}
}

// A burst of requests ends before the nodes can have received reports. The pool admits too many
// of them, and later denies as many.
func TestAnOverdraftIsRepaid(t *testing.T) {
	p := newPool(t, 1, 3, sim.Link{Min: 5 * limit.Millisecond, Max: 20 * limit.Millisecond}, compile(t, perClient("client", 100, "1s", 100)))
	weights := []float64{1, 1, 1}
	first, _ := p.offer(client("a"), 100_000, 10*limit.Millisecond, weights)
	if first < 150 {
		t.Fatalf("%d requests were admitted, want far more than the 101 of a single node", first)
	}
	rest, _ := p.offer(client("a"), 1000, 20*limit.Second, weights)
	if total := first + rest; total < 2080 || total > 2107 {
		t.Errorf("%d requests were admitted in 20 s, want about 2100: the overdraft must be repaid", total)
	}
}

func TestARestartedNodeReceivesTheCounts(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("client", 100, "1h", 100)))
	if got, by := p.offer(client("a"), 200, 2*limit.Second, []float64{1, 1, 1}); got < 100 || got > 102 {
		t.Errorf("admitted %d (%v) before the restart, want 100 and at most 2 more", got, by)
	}
	p.kill(2)
	p.Run(500 * limit.Millisecond)
	p.boot(2)
	p.join()
	if got, _ := p.offer(client("a"), 100, limit.Second, []float64{0, 0, 1}); got != 0 {
		t.Errorf("the restarted node admitted %d requests of a client that had used its quota, want none", got)
	}
}

// restarts replaces each node in turn while a client with 1000 requests a day sends requests.
// Then it sends more until all are denied. It returns the number of admitted requests.
func (p *pool) restarts(stop func(i int)) (admitted int) {
	for i := range p.nodes {
		got, _ := p.offer(client("a"), 100, 2*limit.Second, []float64{1, 1, 1})
		admitted += got
		stop(i)
		p.boot(i)
		for j, e := range p.nodes {
			e.Driver().SetView(p.Now(), p.view(j))
		}
		p.join()
	}
	for range 10 {
		got, _ := p.offer(client("a"), 500, limit.Second, []float64{1, 1, 1})
		admitted += got
	}
	return admitted
}

func TestARollingRestartLosesNoUsage(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("client", 1000, "24h", 1000)))
	admitted := p.restarts(func(i int) {
		for j, e := range p.nodes {
			v := p.view(j)
			v.Leaving = i == j
			for k := range v.Members {
				if v.Members[k].Name == nameOf(i) {
					v.Members[k].State = gossip.Leaving
				}
			}
			e.Driver().SetView(p.Now(), v)
		}
		for range 1000 {
			if p.nodes[i].Driver().Left() {
				p.kill(i)
				return
			}
			p.Run(limit.Millisecond)
		}
		t.Fatalf("node %d did not report all its usage within a second", i)
	})
	if admitted < 985 || admitted > 1010 {
		t.Errorf("admitted %d over a rolling restart, want about 1000", admitted)
	}
}

func TestCrashesLoseLittleUsage(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("client", 1000, "24h", 1000)))
	admitted := p.restarts(func(i int) {
		p.kill(i)
		p.Run(300 * limit.Millisecond)
	})
	// The nodes predict the usage of a stopped node until they notice that it is gone.
	if admitted < 950 || admitted > 1020 {
		t.Errorf("admitted %d over three crashes, want 950 to 1020", admitted)
	}
}

func TestCallerLimitsAreShared(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("http", 1, "1s", 1)))
	req := own("a", 100, limit.Hour, "")
	got, _ := p.offer(req, 100, 5*limit.Second, []float64{1, 1, 1})
	if got < 100 || got > 110 {
		t.Errorf("admitted %d, want 100 to 110", got)
	}
	p.kill(1)
	p.boot(1)
	p.join()
	if got, _ := p.offer(req, 100, limit.Second, []float64{0, 1, 0}); got != 0 {
		t.Errorf("a restarted node without a request of this limit admitted %d, want none", got)
	}
}

func TestCountsOfTheOldPolicyDoNotDisturbTheNewOne(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("client", 100, "1s", 100)))
	p.offer(client("a"), 1000, 2*limit.Second, []float64{1, 1, 1})
	// The nodes receive the change one after another.
	next := compile(t, perClient("client", 1000, "1s", 1000))
	for i, e := range p.nodes {
		p.At(p.Now().Add(limit.Span(i)*300*limit.Millisecond), func() { e.Driver().SetPolicy(p.Now(), next) })
	}
	p.Run(limit.Second)
	got, by := p.offer(client("a"), 5000, 10*limit.Second, []float64{80, 15, 5})
	if got < 9500 || got > 12100 {
		t.Errorf("after the change %d (%v) were admitted, want about 10000 and at most a burst more", got, by)
	}
}

// TestGossipTraffic measures the traffic of one busy counter, and of a thousand.
func TestGossipTraffic(t *testing.T) {
	for _, c := range []struct {
		name    string
		keys    int
		want    float64 // KB/s sent by each node
		offered float64
	}{
		{"no requests", 0, 5, 0},
		{"one hot key", 1, 20, 500},
		{"1,000 keys at once", 1000, 5000, 20_000},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(t, 1, 3, sim.Link{Max: limit.Millisecond}, compile(t, perClient("client", 100, "1s", 100)))
			frames := p.Frames
			bytes := p.Bytes
			for i := range c.keys {
				req := client(fmt.Sprint("client-", i))
				rate := c.offered / float64(c.keys)
				p.Every(p.Now().Add(limit.Span(p.Rand().Int64N(int64(float64(limit.Second)/rate)))), limit.Span(float64(limit.Second)/rate), func() bool {
					ask(p.nodes[p.Rand().IntN(3)], p.Now(), req)
					return true
				})
			}
			p.Run(2 * limit.Second)
			got := float64(p.Bytes-bytes) / 2 / 3 / 1000
			t.Logf("%.1f KB/s and %.0f frames/s sent by each of 3 nodes", got, float64(p.Frames-frames)/2/3)
			if got > c.want {
				t.Errorf("%.1f KB/s, want at most %.0f", got, c.want)
			}
		})
	}
}

// Two nodes cannot reach each other, but both reach the third one. The membership probes go
// through the third node, so no view changes. The limit still holds.
func TestABrokenLinkBetweenTwoNodes(t *testing.T) {
	p := newPool(t, 1, 3, lan, compile(t, perClient("client", 100, "1s", 100)))
	even := []float64{1, 1, 1}
	for i := range 6 { // some have their owner at one end of the link
		req := client(fmt.Sprint("c", i))
		p.offer(req, 200, 3*limit.Second, even)
		p.Break(p.addrs[0], p.addrs[1])
		p.Break(p.addrs[1], p.addrs[0])
		sum := 0
		for second := range 15 {
			if second == 12 {
				p.Heal()
			}
			n, by := p.offer(req, 200, limit.Second, even)
			sum += n
			if n < 93 || n > 107 {
				t.Errorf("client %d: %d of 100 are admitted in second %d, %v by each", i, n, second, by)
			}
		}
		if sum < 1485 || sum > 1515 {
			t.Errorf("client %d: %d of 1500 are admitted", i, sum)
		}
	}
}
