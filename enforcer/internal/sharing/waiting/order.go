package waiting

import (
	"cmp"
	"maps"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// debtTime is how long an Order remembers the slot time of a client without requests. Larger: more memory for clients that
// have left. Smaller: a client with long requests escapes their cost by a shorter pause.
const debtTime = 10 * limit.Second

// Order decides which client gets the next free slot of a capacity. These rules apply, one after another:
//
//  1. It has fewer slots than its minimum.
//  2. It has a higher priority.
//  3. It has fewer slots, divided by its weight.
//  4. It has used less slot time, divided by its weight. This matters if there are more clients than slots.
//  5. It has waited longer.
//
// A client that begins to wait gets at least the lowest slot time of those that wait with its priority. So a pause earns no
// credit, and slots that no other client wanted leave no debt.
//
// It is not safe for concurrent use. Make one with NewOrder.
type Order struct {
	rule    *fair.Rule
	clients map[limit.Key]*contender
	next    ranking[*contender]
	levels  [fair.High - fair.Low + 1]level
}

// level has the waiting clients of one priority.
type level struct {
	byTime ranking[*contender]
	floor  float64 // the highest slot time that the first of them has ever had
}

// contender is a client that waits, or has done so recently.
type contender struct {
	Demand
	key    limit.Key
	class  fair.Class
	load   float64       // rule 3
	used   float64       // rule 4, in seconds
	seenAt limit.Instant // of its last change

	position, timePosition int // in Order.next, and in level.byTime
}

// Demand is what a client has and wants.
type Demand struct {
	Variant uint16
	InUse   int
	Waits   bool
	Since   limit.Instant // of its oldest waiting request
}

// NewOrder returns an Order without clients.
func NewOrder(rule *fair.Rule) *Order {
	o := &Order{rule: rule, clients: map[limit.Key]*contender{}}
	o.next = ranking[*contender]{before: (*contender).before, position: func(c *contender) *int { return &c.position }}
	for i := range o.levels {
		o.levels[i].byTime = ranking[*contender]{
			before:   func(a, b *contender) bool { return a.used < b.used }, // only the value is read, so ties don't matter
			position: func(c *contender) *int { return &c.timePosition },
		}
	}
	return o
}

func (c *contender) before(o *contender) bool {
	switch below := c.belowMinimum(); {
	case below != o.belowMinimum():
		return below
	case c.class.Priority != o.class.Priority:
		return c.class.Priority > o.class.Priority
	case c.load != o.load:
		return c.load < o.load
	case c.used != o.used:
		return c.used < o.used
	}
	return cmp.Or(cmp.Compare(c.Since, o.Since), compareKeys(c.key, o.key)) < 0
}

func (c *contender) belowMinimum() bool { return float64(c.InUse) < c.class.Minimum }

func (o *Order) levelOf(c *contender) *level { return &o.levels[c.class.Priority-fair.Low] }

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
	c, class := o.clients[key], o.rule.Class(d.Variant)
	switch {
	case c == nil && !d.Waits:
		return
	case c == nil:
		c = &contender{key: key, class: class}
		o.clients[key] = c
	case c.class.Priority != class.Priority:
		o.levelOf(c).byTime.drop(c)
		c.used = 0
	}
	c.Demand, c.class, c.load, c.seenAt = d, class, float64(d.InUse)/class.Weight, now
	l := o.levelOf(c)
	if first := l.byTime.first(); first != nil {
		l.floor = max(l.floor, first.used)
	}
	if !d.Waits {
		o.next.drop(c)
		l.byTime.drop(c)
		return
	}
	if c.timePosition == 0 {
		c.used = max(c.used, l.floor)
		l.byTime.put(c)
	}
	o.next.put(c)
}

// Charge adds the length of a request that has ended to the slot time of its client, unless no client is waiting.
func (o *Order) Charge(key limit.Key, length limit.Span) {
	c := o.clients[key]
	if c == nil || o.next.Len() == 0 {
		return
	}
	if c.used += length.Duration().Seconds() / c.class.Weight; c.Waits {
		o.next.put(c)
		o.levelOf(c).byTime.put(c)
	}
}

// First returns the client whose turn it is. It returns false if none waits.
func (o *Order) First() (limit.Key, bool) {
	if c := o.next.first(); c != nil {
		return c.key, true
	}
	return limit.Key{}, false
}

// Forget removes the clients without requests whose slot time no longer matters.
func (o *Order) Forget(now limit.Instant) {
	maps.DeleteFunc(o.clients, func(_ limit.Key, c *contender) bool {
		return !c.Waits && c.InUse == 0 && (c.used <= o.levelOf(c).floor || now.Sub(c.seenAt) > debtTime)
	})
}
