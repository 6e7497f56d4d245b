package call

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// newKeys is the value of group.keys for visitors that come only once.
const newKeys = math.MaxInt32

// group describes callers of one kind. All times are in seconds.
type group struct {
	name string // with several keys, these are NAME-0 and so on
	keys int
	team string

	// They are workers in a closed loop, or arrive at a rate. Arrivals are random, unless they come in batches.
	workers    int
	rate       float64
	batch      int
	begin, end float64

	length, spread float64      // the mean and the sigma of a lognormal distribution; by default 1 and 0.17
	cost, real     limit.Amount // with a real cost, the cost is an estimate
	usage          int64        // the tokens that a model reports
	expected       int64        // by the body, which has no max_tokens if this is below the usage; 0 if no body is read

	upTo     float64 // by default 5; negative for callers that cannot wait
	patience float64 // for the wait and the work together; 0 means no end
	hidden   bool    // the proxy does not tell that the caller has left
	finishes bool    // the service does not stop its work when the caller leaves
	retries  int

	// The results, after the warm-up. Slots is the average in use, and the others are per second.
	answers, failures, denials float64
	closeCalls                 int // grants within 2 ms of the moment at which their callers leave
	slots, calls, tokens       float64
}

func (g *group) served() float64 { return g.answers / (g.answers + g.failures) }

// population is some groups at a pool of three engines.
type population struct {
	*crowd
	start, from, to limit.Instant // the results cover the time between the last two

	serve func(*caller) // plays another service for admitted requests; may be nil
}

// trial is one seed of a scenario.
type trial struct {
	t    *testing.T
	seed uint64
}

func seconds(s float64) limit.Span { return limit.Span(s * float64(limit.Second)) }

func (tr trial) random() *rand.Rand { return rand.New(rand.NewPCG(tr.seed, 0)) }

// pool starts engines for some limits. The seed decides which of them gets which name.
func (tr trial) pool(limits ...policy.Limit) *population {
	limits = slices.Clone(limits)
	tr.random().Shuffle(len(limits), func(i, j int) { limits[i], limits[j] = limits[j], limits[i] })
	for _, l := range limits {
		l.Wait.UpTo = "60s" // each group declares its own wait
	}
	return &population{crowd: newCrowd(newSeededPool(tr.t, tr.seed, 3, compile(tr.t, limits...)))}
}

// play runs the groups until the second end, and measures them from the second warm on.
func (p *population) play(warm, end float64, groups ...*group) {
	p.start = p.Now()
	p.from = p.start.Add(seconds(warm))
	p.to = p.start.Add(seconds(end))
	for _, g := range groups {
		g.length = cmp.Or(g.length, 1)
		for worker := range g.workers {
			p.in(g.begin+p.Rand().Float64()*min(1, g.length), func() { p.work(g, worker) })
		}
		if g.rate > 0 {
			p.in(g.begin, func() { p.arrive(g) })
		}
	}
	p.Run(seconds(end))
}

func (p *population) in(delay float64, f func()) { p.At(p.Now().Add(seconds(delay)), f) }

// add adds to a result that is per second.
func (p *population) add(result *float64, amount float64) {
	if p.Now() >= p.from {
		*result += amount / p.to.Sub(p.from).Duration().Seconds()
	}
}

func (p *population) keyOf(g *group, number int) string {
	switch g.keys {
	case 0:
		return g.name
	case newKeys:
		number = p.Rand().Int()
	}
	return fmt.Sprint(g.name, "-", number%g.keys)
}

func (p *population) work(g *group, worker int) {
	p.call(g, p.keyOf(g, worker), func(answered bool) {
		pause := .1
		if answered {
			pause = .005
		}
		p.in(pause, func() { p.work(g, worker) })
	})
}

func (p *population) arrive(g *group) {
	for range max(1, g.batch) {
		p.try(g, p.keyOf(g, p.Rand().Int()), g.retries)
	}
	pause := 1 / g.rate
	if g.batch == 0 {
		pause *= p.Rand().ExpFloat64()
	}
	p.in(pause, func() { p.arrive(g) })
}

func (p *population) try(g *group, key string, retries int) {
	p.call(g, key, func(answered bool) {
		if !answered && retries > 0 {
			p.in(.5, func() { p.try(g, key, retries-1) })
		}
	})
}

// caller follows one request of a group.
type caller struct {
	*population
	group *group
	visit *visit
	then  func(answered bool) // nil once the caller has left
}

// call sends one request, unless its group has ended.
func (p *population) call(g *group, key string, then func(answered bool)) {
	if g.end > 0 && p.Now().Sub(p.start) >= seconds(g.end) {
		return
	}
	spread := cmp.Or(g.spread, .17)
	v := p.newVisit(key, anyNode, seconds(g.length*math.Exp(spread*p.Rand().NormFloat64()-spread*spread/2)), nil)
	v.Request.HTTP.Headers = request.Values{"client": key, "team": g.team}
	v.Request.Cost = max(1, g.cost)
	v.Request.MaxWait = seconds(max(0, cmp.Or(g.upTo, 5)))
	v.Reservation.SlotsOnly = g.real == 0
	v.Reservation.AwaitsResponse = true
	v.Reservation.Timeout = responseTimeout
	if g.expected > 0 {
		v.Reservation.Stage = &engine.Stage{BodyFollows: true, Unbounded: g.expected < g.usage}
	}
	if g.expected > 0 && g.upTo < 0 { // it is decided with its body
		v.Reservation.Stage.Expected = &request.Usage{Input: g.expected}
	}
	c := &caller{p, g, v, then}
	v.decided = c.decided
	if g.patience > 0 {
		p.in(g.patience, c.giveUp)
	}
	v.step()
}

func (c *caller) giveUp() {
	c.tell(false)
	if !c.visit.over && !c.group.hidden {
		c.visit.leave()
	}
}

// decided plays the service, which stops its work when it sees the caller leave.
func (c *caller) decided() {
	g := c.group
	v := c.visit
	if !v.granted {
		c.add(&g.denials, 1)
		c.tell(false)
		return
	}
	if c.serve != nil {
		c.serve(c)
		return
	}
	response := &request.Response{Status: 200, Usage: request.Usage{Input: g.usage, Seen: true, Final: true}}
	end := c.Now().Add(v.length)
	if leaves := v.began.Add(seconds(g.patience)); g.patience > 0 && !g.hidden && leaves < end {
		if !g.finishes {
			end = leaves
		}
		if leaves.Sub(c.Now()) < 2*ms {
			g.closeCalls++
		}
		response = &request.Response{Aborted: true}
	}
	g.slots += max(0, float64(min(end, c.to).Sub(max(c.Now(), c.from)))) / float64(c.to.Sub(c.from))
	c.add(&g.calls, 1)
	c.add(&g.tokens, float64(cmp.Or(limit.Amount(g.usage), g.real, g.cost)))
	if g.expected > 0 {
		c.in(.003, func() {
			v.Holds().revise(c.Now(), v.Engine, v.Reservation.Stage, v.Request, &request.Usage{Input: g.expected})
		})
	}
	c.inUse++
	c.mostInUse = max(c.mostInUse, c.inUse)
	c.At(end, func() {
		c.inUse--
		if !slices.Contains(c.nodes, v.Engine) {
			c.tell(false)
			return
		}
		op := NewEnd(v.Engine, v.Holds(), cmp.Or(g.real, -1), v.Request, response, c.Rand().Uint64())
		op.settleRevised(c.Now(), v.Holds().responses)
		op.Send(c.Now())
		v.flush()
		c.tell(!response.Aborted)
	})
}

func (c *caller) tell(answered bool) {
	then := c.then
	if then == nil {
		return
	}
	c.then = nil
	if answered {
		c.add(&c.group.answers, 1)
	} else {
		c.add(&c.group.failures, 1)
	}
	then(answered)
}
