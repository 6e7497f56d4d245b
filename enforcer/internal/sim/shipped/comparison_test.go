package shipped

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

const (
	poolSize = 3
	epoch    = limit.Instant(1_700_000_000 * limit.Second)

	// settleTime is how long nodes need to join their pool, or to come to rest after a request.
	settleTime = 3 * limit.Second
)

var lan = sim.Link{Min: limit.Millisecond / 10, Max: limit.Millisecond}

// stage has the single engine and the pool. All clients of a file use it in turn, because a pool is expensive to start.
type stage struct {
	t      *testing.T
	world  *sim.World
	single []*node
	pooled []*node
	turns  int
}

func newStage(t *testing.T, seed uint64, file *policy.Snapshot) *stage {
	world := sim.New(seed^file.Meters[0].Limit, epoch)
	world.Link = func(string, string) sim.Link { return lan }
	return &stage{t: t, world: world, single: startPool(t, world, 1, file), pooled: startPool(t, world, poolSize, file)}
}

// install gives all nodes some policies under new names, so that their counts start at 0.
func (st *stage) install(policies []policy.Policy) {
	st.world.Run(settleTime)
	st.turns++
	policies = slices.Clone(policies)
	for i := range policies {
		policies[i].Namespace += fmt.Sprint("-", st.turns)
	}
	snapshot := compile(st.t, policies...)
	for _, n := range slices.Concat(st.single, st.pooled) {
		n.engine.Driver().SetPolicy(n.Now(), snapshot)
	}
	st.world.Run(limit.Second)
}

// comparison sends the requests of one client to both sides.
type comparison struct {
	*stage
	subject
	client    string
	one, pool side
	began     limit.Instant
	sent      int
	pending   int
	failed    bool
}

// side is the single engine or the pool, and what it has answered.
type side struct {
	admitted int             // in mode Shadow: would have admitted
	last     request.Verdict // of the subject's limit
}

func (st *stage) newComparison(s subject, client string) *comparison {
	st.install(s.snapshot.Document.Policies)
	return &comparison{stage: st, subject: s, client: client, began: st.world.Now()}
}

// fail reports only the client's first error, because the others tend to follow from it.
func (c *comparison) fail(format string, args ...any) {
	if !c.failed {
		c.t.Errorf("limit %s, %s client, request %d after %v: %s", c.name, c.client, c.sent, c.world.Now().Sub(c.began).Duration(), fmt.Sprintf(format, args...))
	}
	c.failed = true
}

// send sends some requests at once to both sides, and waits for all answers.
func (c *comparison) send(requests int) {
	first := c.world.Rand().IntN(poolSize)
	for i := range requests {
		c.sent++
		c.ask(&c.one, c.single[0])
		c.ask(&c.pool, c.pooled[(first+i)%poolSize])
	}
	for c.pending > 0 {
		c.world.Run(lan.Min)
	}
}

// ask starts a request, as a proxy does that sees the response.
func (c *comparison) ask(s *side, n *node) {
	c.pending++
	r := c.reservation(n)
	if !n.engine.HasSlots() && !n.engine.HasResponseCosts() {
		n.run(&r.Check, func() { c.record(s, r.Answer) })
		return
	}
	n.run(r, func() {
		c.record(s, r.Answer)
		n.After(c.workTime(), func() { c.respond(n, r.Holds()) })
	})
}

func (c *comparison) reservation(n *node) *call.Reserve {
	r := &call.Reserve{Check: call.Check{Engine: n.engine, Request: &c.request, Answer: new(request.Answer)}}
	id := hold.ID{Hi: c.world.Rand().Uint64(), Lo: c.world.Rand().Uint64()}
	r.Reservation = engine.Reservation{Hold: id, Timeout: limit.Minute, SlotsOnly: true, AwaitsResponse: true}
	return r
}

func (c *comparison) respond(n *node, holds call.Holds) {
	if !holds.IsZero() {
		n.run(call.NewEnd(n.engine, holds, -1, &c.request, &c.response, c.world.Rand().Uint64()), func() {})
	}
}

func (c *comparison) record(s *side, answer *request.Answer) {
	c.pending--
	q := c.meter.Quota
	at := slices.IndexFunc(answer.Applied, func(v request.Verdict) bool { return v.Quota.Policy == q.Policy && v.Quota.Limit == q.Limit })
	if at < 0 || answer.Unavailable() {
		c.fail("the limit was not checked: %+v", answer.Verdict)
		return
	}
	s.last = answer.Applied[at]
	if answer.Outcome == request.Denied {
		s.last = answer.Verdict
	}
	if !s.last.Denied {
		s.admitted++
	}
}

// wait lets time pass. For a quota, the nodes skip the middle of a long wait, because a month of heartbeats takes too long to
// simulate. They take that for a pause, which records survive.
func (c *comparison) wait(d limit.Span) {
	if c.hasRecords && d > 3*settleTime {
		c.world.Run(settleTime)
		d -= settleTime
		for _, n := range slices.Concat(c.single, c.pooled) {
			n.Pause(d - settleTime)
		}
	}
	c.world.Run(d)
}
