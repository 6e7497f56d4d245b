package queueing

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

const (
	// memoryTime is how long an Order remembers a client without requests. Larger: more memory for clients that have left.
	// Smaller: a client with long requests escapes their cost by a shorter pause, and more regular clients count as newcomers.
	memoryTime = 10 * limit.Second

	// settleTime is the same for a client with open estimates. Larger: more memory if some are never settled. Smaller: a client
	// with one long request at a time is judged by its estimates.
	settleTime = 5 * limit.Minute

	// maxUnserved is the number of clients above which an Order forgets a newcomer as soon as it leaves without a grant. A
	// flood of invented keys would otherwise take memory for each request.
	maxUnserved = 2 * MaxRequests

	// maxRemembered is the number of clients above which an Order ignores those that have not waited. Larger: a calm limit takes
	// more memory. Smaller: more regular clients count as newcomers when a crowd arrives.
	maxRemembered = 1000
)

// Order decides which client gets the next slot or the next tokens of a capacity, by the rules in the package comment. It
// is not safe for concurrent use. Make one with NewOrder.
type Order struct {
	rule         *fair.Rule
	clients      map[limit.Key]*contender
	tiers        [fair.High - fair.Low + 1]tier
	withMinimum  []*contender // that wait; each needs an override of its own, so they are few
	hasEstimates bool         // a request has been settled with a real cost
}

// contender is a client that waits, or has done so recently.
type contender struct {
	Demand
	key    limit.Key
	class  fair.Class
	known  bool          // it is not a newcomer: the length or cost of its first request is known
	seenAt limit.Instant // of its last change

	service   float64 // rule 4, in seconds or tokens
	serviceAt float64 // the tier's clock up to which service includes the running requests
	contested int     // slots in use that it got while another client waited; only they add to the service

	// Only for a rate.
	waitsSince    limit.Instant // without a pause, unlike Demand.Since
	owedAt        limit.Instant // when its minimum entitles it to more tokens
	unsettled     float64       // tokens in its service that may be estimates
	startStep     float64       // the rise of the newcomers' start for its first request; 0 once that request is settled
	aheadPosition int           // in idealService.ahead

	lane     *lane   // while it waits
	rank     float64 // its service, counted back to the start of the tier's clock; orders the lane
	position int     // in the lane
}

// Demand is what a client has and wants.
type Demand struct {
	Variant uint16
	InUse   int // slots; 0 for a rate
	Waits   bool
	Since   limit.Instant // of its oldest waiting request
	Cost    limit.Amount  // of its next waiting request; 0 for slots
}

// NewOrder returns an Order without clients.
func NewOrder(rule *fair.Rule) *Order {
	o := &Order{rule: rule, clients: map[limit.Key]*contender{}}
	for i := range o.tiers {
		o.tiers[i].ideal = newIdealService()
	}
	return o
}

// load returns the slots of a client for each unit of its weight.
func (c *contender) load() float64 { return float64(c.InUse) / c.class.Weight }

// pace returns the service that a client gains in a second.
func (c *contender) pace() float64 { return float64(c.contested) / c.class.Weight }

// serviceBy returns the service of a client at a reading of its tier's clock.
func (c *contender) serviceBy(clock float64) float64 {
	return c.service + c.pace()*(clock-c.serviceAt)
}

func (c *contender) idle() bool { return c.InUse == 0 && !c.Waits }

// compareAge applies rule 5. The keys make the order total, so that simulations are repeatable.
func (c *contender) compareAge(o *contender) int {
	return cmp.Or(cmp.Compare(c.Since, o.Since), compareKeys(c.key, o.key))
}

func compareKeys(a, b limit.Key) int { return cmp.Or(cmp.Compare(a.Hi, b.Hi), cmp.Compare(a.Lo, b.Lo)) }

func (o *Order) tierOf(c *contender) *tier { return &o.tiers[c.class.Priority-fair.Low] }

// Class returns the class of a variant.
func (o *Order) Class(variant uint16) fair.Class { return o.rule.Class(variant) }

// Renumber changes the variants of the clients after an edit has moved overrides. Call SetRule afterwards.
func (o *Order) Renumber(newVariant func(uint16) uint16) {
	for _, c := range o.clients {
		c.Variant = newVariant(c.Variant)
	}
}

// SetRule replaces the weights, minimums and priorities.
func (o *Order) SetRule(now limit.Instant, rule *fair.Rule) {
	o.rule = rule
	for key, c := range o.clients {
		if c.class != rule.Class(c.Variant) {
			o.Set(now, key, c.Demand)
		}
	}
}

// Set replaces the demand of a client.
func (o *Order) Set(now limit.Instant, key limit.Key, d Demand) {
	c := o.clients[key]
	class := o.rule.Class(d.Variant)
	switch {
	case c == nil && !d.Waits:
		return
	case c == nil:
		c = &contender{key: key, class: class}
		o.clients[key] = c
	case c.Demand == d && c.class == class:
		return
	}
	o.withdraw(now, c)
	beginsToWait := d.Waits && !c.Waits
	if c.class.Priority != class.Priority { // the service in one tier means nothing in another
		o.tierOf(c).waiting.drop(c)
		c.service = 0
		beginsToWait = d.Waits
	}
	c.Demand = d
	c.class = class
	c.seenAt = now
	c.contested = min(c.contested, d.InUse)
	if beginsToWait {
		o.tierOf(c).beginWait(now, c)
	}
	o.enter(now, c)
	if c.idle() && !c.known && len(o.clients) > maxUnserved {
		delete(o.clients, key)
	}
}

// withdraw comes before each change of a client, and enter after it.
func (o *Order) withdraw(now limit.Instant, c *contender) {
	o.tierOf(c).withdraw(now, c)
	if c.Waits && c.class.Minimum > 0 {
		o.withMinimum = slices.DeleteFunc(o.withMinimum, func(other *contender) bool { return other == c })
	}
}

func (o *Order) enter(now limit.Instant, c *contender) {
	t := o.tierOf(c)
	t.enter(now, c)
	if o.rule.IsRate() && c.known && !c.Waits {
		t.ideal.follow(c)
	}
	if c.Waits && c.class.Minimum > 0 {
		o.withMinimum = append(o.withMinimum, c)
	}
}

// FirstForSlot returns the client that gets the next slot. It returns false if none waits.
func (o *Order) FirstForSlot(now limit.Instant) (limit.Key, bool) {
	isBelow := func(c *contender) bool { return float64(c.InUse) < c.class.Minimum }
	if c := o.firstBelowMinimum(isBelow); c != nil {
		return c.key, true
	}
	for priority := fair.High; priority >= fair.Low; priority-- {
		t := &o.tiers[priority-fair.Low]
		if t.isContended() {
			return t.firstBelow(now, o.shareIn(priority)).key, true
		}
	}
	return limit.Key{}, false
}

// FirstForReservedSlot is FirstForSlot while all free slots are reserved. hasSlot reports whether one is for a variant.
func (o *Order) FirstForReservedSlot(hasSlot func(variant uint16) bool) (limit.Key, bool) {
	if c := o.firstBelowMinimum(func(c *contender) bool { return hasSlot(c.Variant) }); c != nil {
		return c.key, true
	}
	return limit.Key{}, false
}

// firstBelowMinimum returns the first of the clients that rule 1 prefers, or nil.
func (o *Order) firstBelowMinimum(isBelow func(*contender) bool) (first *contender) {
	for _, c := range o.withMinimum {
		if isBelow(c) && (first == nil || compareBelowMinimum(c, first) < 0) {
			first = c
		}
	}
	return first
}

func compareBelowMinimum(a, b *contender) int {
	return cmp.Or(cmp.Compare(b.class.Priority, a.class.Priority), cmp.Compare(a.load(), b.load()), cmp.Compare(a.owedAt, b.owedAt), a.compareAge(b))
}

// shareIn returns the share of rule 3 for a weight of 1. It is never above the max-min fair one, and needs no pass over the
// clients. The waiting ones divide their slots and the free one. If that gives them more, the other clients join in with
// one slot each: in a crowd, most slots are with clients that will leave after this request.
func (o *Order) shareIn(priority fair.Priority) float64 {
	t := &o.tiers[priority-fair.Low]
	slots := float64(t.waitingSlots + 1)
	alone := o.divide(priority, slots, t.waitingWeight)
	together := o.divide(priority, slots+float64(t.running), t.waitingWeight+t.runningWeight)
	return max(alone, together)
}

// divide returns the slots for each weight. A waiting client whose minimum is above its part keeps that minimum instead.
func (o *Order) divide(priority fair.Priority, slots, weight float64) float64 {
	share := slots / weight
	for {
		slotsLeft := slots
		weightLeft := weight
		for _, c := range o.withMinimum {
			kept := min(float64(c.InUse), c.class.Minimum)
			if c.class.Priority == priority && kept > share*c.class.Weight {
				slotsLeft -= kept
				weightLeft -= c.class.Weight
			}
		}
		lower := slotsLeft / weightLeft
		if lower >= share {
			return share
		}
		share = lower
	}
}

// GrantSlot notes that the client from FirstForSlot gets a slot. Call Set afterwards.
func (o *Order) GrantSlot(now limit.Instant, key limit.Key) {
	c := o.clients[key]
	t := o.tierOf(c)
	t.raiseMinService(now)
	if t.waitingWeight > c.class.Weight {
		t.catchUp(c)
		c.contested++ // Set moves it to its new lane
	}
}

// EndSlot notes the length of a request that has returned its slot. It counts for at most as long as clients have waited in this
// Order. Otherwise a request that an outage has prolonged would delay all the clients that are new after that outage.
func (o *Order) EndSlot(now limit.Instant, key limit.Key, length limit.Span) {
	if c := o.clients[key]; c != nil {
		t := o.tierOf(c)
		t.advance(now)
		o.welcome(now, c, min(length.Duration().Seconds(), t.clock))
	}
}

// welcome makes a newcomer a known client. Size is the length or cost of its first request.
func (o *Order) welcome(now limit.Instant, c *contender, size float64) {
	if c.known {
		return
	}
	c.startStep = o.tierOf(c).raiseNewcomerStart(c, size)
	o.withdraw(now, c)
	c.known = true
	o.enter(now, c)
}

// Remember notes that a client was served without waiting. If a crowd arrives soon, that client is not one of its newcomers.
func (o *Order) Remember(now limit.Instant, key limit.Key, variant uint16) {
	switch c := o.clients[key]; {
	case c != nil:
		c.seenAt = now
	case len(o.clients) < maxRemembered:
		o.clients[key] = &contender{key: key, class: o.rule.Class(variant), Demand: Demand{Variant: variant}, known: true, seenAt: now}
	}
}

// IsNewcomer reports whether a client has had no turn recently.
func (o *Order) IsNewcomer(key limit.Key) bool {
	c := o.clients[key]
	return c == nil || !c.known && c.InUse == 0
}

// Trade reports whether another waiting client may have the turn of a client. Newcomers swap their places. Other clients keep
// their service, so the other one may be ahead by at most one request.
func (o *Order) Trade(now limit.Instant, key, otherKey limit.Key) bool {
	c, other := o.clients[key], o.clients[otherKey]
	if c.class != other.class {
		return false
	}
	if c.known || other.known {
		return other.service <= c.service+float64(c.Cost)/c.class.Weight
	}
	o.withdraw(now, c)
	o.withdraw(now, other)
	c.service, other.service = other.service, c.service
	o.enter(now, c)
	o.enter(now, other)
	return true
}

// Forget removes the clients that have had no request for memoryTime, unless a real cost is still to come.
func (o *Order) Forget(now limit.Instant) {
	isCrowded := len(o.clients) > maxUnserved
	for key, c := range o.clients {
		memory := memoryTime
		if o.hasEstimates && c.unsettled > 0 && !isCrowded {
			memory = settleTime
		}
		if c.idle() && now.Sub(c.seenAt) > memory {
			o.tierOf(c).ideal.drop(c)
			delete(o.clients, key)
		}
	}
}

// Len returns the number of clients that wait, or have done so recently.
func (o *Order) Len() int { return len(o.clients) }

// WaitingWeight returns the sum of the weights of the waiting clients.
func (o *Order) WaitingWeight() (sum float64) {
	for i := range o.tiers {
		sum += o.tiers[i].waitingWeight
	}
	return sum
}
