package estimate_test

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

const (
	start = limit.Instant(1_760_000_000_000_000_000)
	delay = 8 * limit.Millisecond
	tick  = 5 * limit.Millisecond

	// lossDetected is the time after which a sender knows that a message is lost.
	lossDetected = 100 * limit.Millisecond
)

func bucket(requests limit.Amount, per limit.Span, burst limit.Amount) decide.Params {
	return must(decide.TokenBucket(requests, per, burst))
}

func must(p decide.Params, err error) decide.Params {
	if err != nil {
		panic(err)
	}
	return p
}

// node is one node's view of a counter. Like package account, it has an estimate only while its
// usage exceeds the leeway, or after an update from the owner.
type node struct {
	params     decide.Params
	rule       estimate.Rule
	state      decide.State
	estimate   *estimate.Estimate // nil: usage is within the leeway
	generation uint16             // of the estimate

	// Without an estimate: tokens that are not reported, and how many of them still count.
	unreported int64
	counted    float32
	countedAt  limit.Instant

	used int64  // tokens admitted in total
	seq  uint32 // of the last update
}

// newNode returns a node of a pool that has an estimate.
func newNode(p decide.Params, nodes int) *node {
	n := &node{params: p, rule: estimate.NewRule(&p, nodes, delay, false)}
	n.startEstimate(start)
	return n
}

func (n *node) counter() *estimate.Counter {
	return &estimate.Counter{Params: &n.params, Rule: &n.rule, State: &n.state, Estimate: n.estimate}
}

// request decides one request.
func (n *node) request(now limit.Instant, cost limit.Amount) bool {
	if n.estimate == nil {
		return n.requestWithinLeeway(now, cost)
	}
	n.counter().Settle(now)
	admitted := n.estimate.Admits(&n.params, &n.rule, n.state, now, cost)
	if admitted {
		n.state = n.params.Move(n.state, now, cost)
		n.used += int64(cost)
	}
	n.estimate.Count(&n.params, &n.rule, now, cost, admitted)
	return admitted
}

// requestWithinLeeway decides without an estimate. It starts one when the leeway is used up.
func (n *node) requestWithinLeeway(now limit.Instant, cost limit.Amount) bool {
	if !n.rule.AllowsFirst(&n.params, n.state, now, cost) {
		return false
	}
	next, admitted := n.params.Take(n.state, now, cost)
	if !admitted {
		return false
	}
	n.state = next
	n.used += int64(cost)
	n.counted = n.rule.DecayUnreported(n.counted, now.Sub(n.countedAt))
	if n.counted == 0 {
		n.unreported = 0
	}
	n.counted += float32(cost)
	n.countedAt = now
	n.unreported = max(0, n.unreported+int64(cost))
	if n.rule.MustReport(n.counted) {
		n.startEstimate(now)
		n.estimate.CountFirst(now, cost)
	}
	return true
}

func (n *node) startEstimate(now limit.Instant) {
	n.generation++
	n.estimate = &estimate.Estimate{}
	n.estimate.Start(&n.rule, now, n.state, n.unreported, float64(n.counted), n.generation)
	n.unreported = 0
	n.counted = 0
}

func (n *node) deleteEstimate(now limit.Instant) {
	used, unreported := n.estimate.Unreported()
	n.estimate = nil
	n.unreported = used
	n.counted = float32(unreported)
	n.countedAt = now
}

// receive applies an update from the owner.
func (n *node) receive(now limit.Instant, u estimate.Update) {
	if n.estimate == nil {
		n.startEstimate(now)
	}
	n.counter().Settle(now)
	n.counter().Receive(now, &u)
}

// reportIfDue returns a report if the owner needs one.
func (n *node) reportIfDue(now limit.Instant) (rep estimate.Report, due bool) {
	n.counter().Settle(now)
	if !n.counter().Due(now) {
		return rep, false
	}
	return n.counter().Report(now), true
}

// level returns the tokens that are left according to this node.
func (n *node) level(now limit.Instant) float64 {
	if n.estimate == nil {
		return n.params.Level(n.state, now)
	}
	n.counter().Settle(now)
	return n.estimate.Level(&n.params, n.state, now)
}

// pool is one counter that several nodes share, in virtual time and with a simulated network. The
// owner is a separate node without requests.
type pool struct {
	*sim.World
	params decide.Params
	rule   estimate.Rule
	ledger *estimate.Ledger
	nodes  []*node
	seq    uint32

	// link returns the state of the network between the owner and a node. Nil: all messages arrive
	// at once.
	link func(node int) sim.Link

	reports, updates int // messages sent
}

func newPool(p decide.Params, nodes int, cautious bool, seed uint64) *pool {
	c := &pool{World: sim.New(seed, start), params: p, rule: estimate.NewRule(&p, nodes, delay, cautious)}
	c.ledger = estimate.NewLedger(&c.rule, start, start)
	for range nodes {
		c.nodes = append(c.nodes, &node{params: p, rule: c.rule})
	}
	return c
}

// drive makes each node report, and the owner send updates, once per tick from now on.
func (c *pool) drive() *pool {
	for i := range c.nodes {
		c.Every(c.Now().Add(limit.Span(c.Rand().Int64N(int64(tick)))), tick, func() bool {
			c.reportIfDue(i)
			return true
		})
	}
	c.Every(c.Now(), tick, func() bool {
		c.sendUpdates()
		return true
	})
	return c
}

// request decides one request at node i.
func (c *pool) request(i int, cost limit.Amount) bool { return c.nodes[i].request(c.Now(), cost) }

// reportIfDue sends a report of node i if one is due. An idle node loses its estimate.
func (c *pool) reportIfDue(i int) {
	n := c.nodes[i]
	if n.estimate == nil {
		return
	}
	if rep, due := n.reportIfDue(c.Now()); due {
		c.report(i, rep)
	}
	if n.estimate.Idle(c.Now()) {
		n.deleteEstimate(c.Now())
	}
}

// report sends a report of node i. If it is lost, the next one is due as soon as the protocol has
// detected the loss.
func (c *pool) report(i int, rep estimate.Report) {
	c.reports++
	c.seq++
	from := estimate.Sender{Node: int32(i), Incarnation: 1, Seq: c.seq}
	arrives := c.send(i, func() { c.ledger.Apply(&c.params, &c.rule, from, &rep, c.Now()) })
	if e := c.nodes[i].estimate; !arrives && e != nil {
		c.At(c.Now().Add(lossDetected), e.ReportAgain)
	}
}

// sendUpdates makes the owner send all updates that are due.
func (c *pool) sendUpdates() {
	c.ledger.Check(&c.params, &c.rule, c.Now(), estimate.Pool{PredictFor: limit.Second}, -1, -1, c)
}

// Send implements estimate.Recipients.
func (c *pool) Send(i int32, u *estimate.Update) {
	c.updates++
	c.seq++
	sent := *u
	seq := c.seq
	if !c.send(int(i), func() { c.receive(int(i), sent, seq) }) {
		c.At(c.Now().Add(lossDetected), func() { c.ledger.SendAgain(i) })
	}
}

// SendOthers implements estimate.Recipients.
func (c *pool) SendOthers(u *estimate.Update, has func(int32) bool) {
	for i := range int32(len(c.nodes)) {
		if !has(i) {
			c.Send(i, u)
		}
	}
}

// receive applies an update at node i, unless a newer one has arrived before.
func (c *pool) receive(i int, u estimate.Update, seq uint32) {
	n := c.nodes[i]
	if int32(seq-n.seq) < 0 {
		return
	}
	if n.estimate == nil {
		n.startEstimate(c.Now())
	}
	if u.KnowsNode && u.Generation != n.estimate.Generation {
		return
	}
	n.seq = seq
	n.receive(c.Now(), u)
}

// send calls f for each copy of a message that the network delivers. It reports whether there is
// one.
func (c *pool) send(i int, f func()) (arrives bool) {
	var link sim.Link
	if c.link != nil {
		link = c.link(i)
	}
	for {
		if c.Rand().Float64() >= link.Loss {
			d := link.Min
			if link.Max > link.Min {
				d += limit.Span(c.Rand().Int64N(int64(link.Max - link.Min)))
			}
			arrives = true
			c.At(c.Now().Add(d), f)
		}
		if c.Rand().Float64() >= link.Repeat {
			return arrives
		}
	}
}

// offer sends perSecond evenly spaced requests to node i for a time. The result is complete after
// that time.
func (c *pool) offer(i int, perSecond float64, d limit.Span, cost limit.Amount) *tally {
	got := &tally{}
	gap := float64(limit.Second) / perSecond
	phase := c.Rand().Float64()
	for k := range int(math.Round(float64(d) / gap)) {
		c.At(c.Now().Add(limit.Span(gap*(float64(k)+phase))), func() {
			got.requests++
			if c.request(i, cost) {
				got.admitted++
			}
		})
	}
	return got
}

type tally struct{ requests, admitted int }

func (t *tally) ratio() float64 { return float64(t.admitted) / float64(t.requests) }

// level returns the tokens that are left according to node i.
func (c *pool) level(i int) float64 { return c.nodes[i].level(c.Now()) }

// ledgerLevel returns the tokens that are left according to the owner.
func (c *pool) ledgerLevel() float64 { return c.ledger.Level(&c.params, &c.rule, c.Now()) }

// near fails the test if got differs from want by more than allowed.
func near(t testing.TB, what string, got, want, allowed float64) {
	t.Helper()
	if math.IsNaN(got) || math.Abs(got-want) > allowed {
		t.Errorf("%s is %.3f, want %.3f ± %.3g", what, got, want, allowed)
	}
}
