package queueing

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

// service has slots that an Order grants, in virtual time. An oracle says what each client is due. Times are in seconds.
type service struct {
	slots      int
	groups     []*group
	begin, end float64 // of the measurement; by default it begins after a fifth
	patience   float64 // of each request

	t      *testing.T
	random *rand.Rand
	order  *Order
	events Ranking[*event]
	now    float64
	inUse  int
	grants map[fair.Priority]int
	byKey  map[limit.Key]*customer // those with requests
	keys   uint64
}

// group has equal clients. Each has some loops of requests, or else they send a load together, at random times.
type group struct {
	class          fair.Class
	clients, loops int
	load           float64 // in slots
	length, spread float64 // the mean of the requests, and the sigma of their logarithms
	begin, end     float64 // end 0: never
	invents        bool    // each request has a new key
	twin           *group  // sends a request whenever this group does, so that chance affects both alike

	variant          uint16
	got, due         float64 // slots on average, by the Order and by the oracle
	active, heldBack int     // clients with requests, and with waiting ones, summed over the samples
	sent, served     int
	overtakings      []int // for each request, the grants of its priority during its wait
}

func (g *group) addCounts(o *group) {
	g.sent += o.sent
	g.served += o.served
}

func (g *group) servedPart() float64 { return float64(g.served) / float64(g.sent) }

type customer struct {
	*group
	key   limit.Key
	inUse int
	line  []*job
}

type job struct {
	*customer
	arrival float64
	grants  int // of its priority, at its arrival
	then    func()
}

type event struct {
	at       float64
	run      func()
	position int
}

const samples = 200

func (s *service) copy() *service {
	c := *s
	c.groups = nil
	for _, g := range s.groups {
		c.groups = append(c.groups, new(*g))
	}
	return &c
}

func (s *service) run(t *testing.T, seed uint64) *service {
	s.t = t
	s.random = rand.New(rand.NewPCG(seed, 2))
	s.begin = cmp.Or(s.begin, s.end/5)
	s.grants = map[fair.Priority]int{}
	s.byKey = map[limit.Key]*customer{}
	s.events = NewRanking(func(a, b *event) bool { return a.at < b.at }, func(e *event) *int { return &e.position })
	rule := &fair.Rule{Total: float64(s.slots)}
	for i, g := range s.groups {
		rule.Classes = append(rule.Classes, g.class)
		g.variant = uint16(i)
		g.end = cmp.Or(g.end, math.Inf(1))
		s.start(g)
	}
	s.order = NewOrder(rule)
	for i := range samples {
		s.at(s.begin+(s.end-s.begin)*(float64(i)+s.random.Float64())/samples, s.sample)
	}
	s.forget()
	for e := s.events.First(); e.at < s.end; e = s.events.First() {
		s.events.Drop(e)
		s.now = e.at
		e.run()
		s.dispatch()
	}
	return s
}

func (s *service) at(when float64, run func()) { s.events.Put(&event{at: when, run: run}) }

func (s *service) instant() limit.Instant { return limit.Instant(s.now * float64(limit.Second)) }

func (s *service) forget() {
	s.order.Forget(s.instant())
	s.at(s.now+max(1, s.end/2000), s.forget)
}

func (s *service) newCustomer(g *group) *customer {
	s.keys++
	return &customer{group: g, key: limit.Key{Hi: s.keys}}
}

func (s *service) start(g *group) {
	var all []*customer
	for range g.clients {
		c := s.newCustomer(g)
		all = append(all, c)
		for range g.loops {
			s.at(g.begin+s.random.Float64()*min(g.length, s.end/50), func() { s.loop(c) })
		}
	}
	if g.load > 0 {
		s.at(g.begin, func() { s.arrive(all) })
	}
}

func (s *service) loop(c *customer) {
	s.send(c, func() { s.at(s.now+.001, func() { s.loop(c) }) })
}

func (s *service) arrive(all []*customer) {
	c := pick(s.random, all...)
	s.send(c, func() {})
	if c.twin != nil {
		s.send(s.newCustomer(c.twin), func() {})
	}
	if s.now < c.end {
		s.at(s.now+s.random.ExpFloat64()*c.length/c.load, func() { s.arrive(all) })
	}
}

func (s *service) send(c *customer, then func()) {
	if s.now >= c.end {
		return
	}
	if c.invents {
		c = s.newCustomer(c.group)
	}
	j := &job{customer: c, arrival: s.now, grants: s.grants[c.class.Priority], then: then}
	c.line = append(c.line, j)
	s.update(c)
	s.at(s.now+s.patience, func() {
		if len(c.line) > 0 && c.line[0] == j {
			s.leaveLine(j, false)
			then()
		}
	})
}

// update tells the Order what a customer has and wants.
func (s *service) update(c *customer) {
	d := Demand{Variant: c.variant, InUse: c.inUse, Waits: len(c.line) > 0}
	if d.Waits {
		d.Since = limit.Instant(c.line[0].arrival * float64(limit.Second))
	}
	s.order.Set(s.instant(), c.key, d)
	s.byKey[c.key] = c
	if c.inUse == 0 && !d.Waits {
		delete(s.byKey, c.key)
	}
}

func (s *service) leaveLine(j *job, served bool) {
	if j.arrival >= s.begin {
		j.sent++
		j.overtakings = append(j.overtakings, s.grants[j.class.Priority]-j.grants)
	}
	if j.arrival >= s.begin && served {
		j.served++
	}
	j.line = j.line[1:]
	s.update(j.customer)
}

func (s *service) dispatch() {
	for s.inUse < s.slots {
		key, waits := s.order.FirstForSlot(s.instant())
		if !waits {
			return
		}
		s.grant(s.byKey[key].line[0])
	}
}

func (s *service) grant(j *job) {
	s.checkShare(j.customer)
	s.order.GrantSlot(s.instant(), j.key)
	s.inUse++
	j.inUse++
	s.leaveLine(j, true)
	s.grants[j.class.Priority]++
	length := j.length * math.Exp(j.spread*s.random.NormFloat64()-j.spread*j.spread/2)
	length = min(max(length, .01), 600)
	s.at(s.now+length, func() {
		s.order.EndSlot(s.instant(), j.key, limit.Span(length*float64(limit.Second)))
		s.inUse--
		j.inUse--
		s.update(j.customer)
		j.then()
	})
}

// checkShare fails if a grant would exceed the share of a customer, rounded up. The slots that other priorities have in use
// cannot be shared.
func (s *service) checkShare(c *customer) {
	const checkedPart = .2 // the oracle is slow
	if c.inUse == 0 || float64(c.inUse) < c.class.Minimum || s.random.Float64() > checkedPart {
		return
	}
	slots := s.slots
	demands := map[demand]int{}
	for _, other := range s.byKey {
		if other.class.Priority == c.class.Priority {
			demands[other.demand()]++
		} else {
			slots -= other.inUse
		}
	}
	if share := c.demand().shareAt(waterLevel(demands, float64(slots))); float64(c.inUse) >= share+1e-6 {
		s.t.Fatalf("a client with %d slots gets another one, but its share is %.2f", c.inUse, share)
	}
}

// sample compares the slots of each group with those that the oracle gives it: first the minimums, and then the rest to each
// priority in turn, by weight.
func (s *service) sample() {
	wanted := 0
	left := float64(s.slots)
	byPriority := map[fair.Priority]map[demand]int{fair.High: {}, fair.Normal: {}, fair.Low: {}}
	for _, c := range s.byKey {
		d := c.demand()
		wanted += d.slots
		left -= d.shareAt(0)
		byPriority[c.class.Priority][d]++
		c.got += float64(c.inUse) / samples
		c.active++
		c.heldBack += min(1, len(c.line))
	}
	if s.inUse != min(s.slots, wanted) {
		s.t.Fatalf("%d of %d slots are in use, and clients want %d", s.inUse, s.slots, wanted)
	}
	for _, priority := range []fair.Priority{fair.High, fair.Normal, fair.Low} {
		demands := byPriority[priority]
		left += sumAt(demands, 0)
		level := waterLevel(demands, left)
		left -= sumAt(demands, level)
		for d, clients := range demands {
			d.due += float64(clients) * d.shareAt(level) / samples
		}
	}
}

// demand is the number of slots that a client of a group could use.
type demand struct {
	*group
	slots int
}

func (c *customer) demand() demand { return demand{c.group, c.inUse + len(c.line)} }

func (d demand) shareAt(level float64) float64 {
	return min(float64(d.slots), max(d.class.Minimum, d.class.Weight*level))
}

// sumAt returns the shares of some clients at a water level. It adds them in a fixed order, so that a seed is repeatable.
func sumAt(demands map[demand]int, level float64) (sum float64) {
	var shares []float64
	for d, clients := range demands {
		shares = append(shares, float64(clients)*d.shareAt(level))
	}
	slices.Sort(shares)
	for _, share := range shares {
		sum += share
	}
	return sum
}

// waterLevel returns the level at which the shares add up to some slots, or at which all demands are met.
func waterLevel(demands map[demand]int, slots float64) float64 {
	low := 0.0
	high := max(0, slots)
	for range 32 {
		middle := (low + high) / 2
		if sumAt(demands, middle) > slots {
			high = middle
		} else {
			low = middle
		}
	}
	return high
}
