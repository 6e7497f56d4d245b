package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// fairBackend wraps the store for rates with algorithm FairShare: their buckets count prices, not tokens.
type fairBackend struct {
	storeBackend
	engine *Engine
}

func (b fairBackend) take(now limit.Instant, s *scratch, allowed bool, w lease.Waiter) outcome {
	if s.rules.capacities == nil {
		return b.storeBackend.take(now, s, allowed, w)
	}
	s.prepareCharges(allowed)
	s.setPrices()
	admits := b.charge(now, s)
	b.countPrices(now, s, admits && allowed)
	s.describePrices()
	return outcomeOf(admits)
}

func (b fairBackend) peek(now limit.Instant, s *scratch, allowed bool) bool {
	s.prepareCharges(allowed)
	s.setPrices()
	admits := b.ask(now, s)
	s.describePrices()
	return admits
}

// adjust implements backend. Stored counts are prices already.
func (b fairBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	capacity := b.engine.rules.Load().capacities[c.Limit]
	if capacity == nil || why != settled {
		b.storeBackend.adjust(now, c, tokens, why)
		return
	}
	charge := []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Done}}
	charge[0].SetPrice(capacity.Price(c.Variant, tokens))
	b.store.Charge(now, charge)
	capacity.Count(fair.Decision{Client: c.Key, Variant: c.Variant, Tokens: tokens, Left: charge[0].Reading.Remaining})
}

// pricedCharge is a charge to the bucket of a client that shares a rate, see package fair.
type pricedCharge struct {
	charge   *account.Charge
	result   *result
	capacity *fair.Capacity
	variant  uint16
	always   bool // the bucket takes the price even if the request is denied
	lost     bool // the request has lost the random draw, see fair.Capacity.Wins
}

// setCapacitiesLocked passes the limits with algorithm FairShare to their protocols. It returns those
// with a rate, or nil without any.
func (e *Engine) setCapacitiesLocked(s *policy.Snapshot) map[uint64]*fair.Capacity {
	rates, slots := map[uint64]*fair.Rule{}, map[uint64]*fair.Rule{}
	for i := range s.Meters {
		switch m := &s.Meters[i]; {
		case m.Fair == nil:
		case m.InFlight:
			slots[m.Limit] = m.Fair
		default:
			rates[m.Limit] = m.Fair
		}
	}
	e.holds.SetCapacities(slots)
	capacities := e.fair.SetRules(rates)
	if len(capacities) == 0 {
		return nil
	}
	return capacities
}

// prices yields the price of a token for each meter of a rate that clients share.
func (rules *ruleset) prices(yield func(account.Ref, float64) bool) {
	for i := range rules.snapshot.Meters {
		m := &rules.snapshot.Meters[i]
		if m.Fair != nil && !m.InFlight && !yield(rules.refs[i], rules.capacities[m.Limit].TokenPrice(m.Variant)) {
			return
		}
	}
}

// setPrices replaces the costs of clients that share a rate by their prices.
func (s *scratch) setPrices() {
	s.priced = s.priced[:0]
	rules := s.rules
	for i, r := range s.counters {
		m := &s.matched[i]
		if r.kind != inStore || m.Meter == match.OwnMeter || rules.snapshot.Meters[m.Meter].Fair == nil {
			continue
		}
		meter, c := &rules.snapshot.Meters[m.Meter], &s.charges[r.index]
		p := pricedCharge{charge: c, result: r, capacity: rules.capacities[m.Limit], variant: meter.Variant, always: meter.Params.ChargesAlways() && !s.reserves()}
		price := p.capacity.Price(p.variant, c.Cost)
		switch {
		case p.always:
		case c.Cost > m.Quota.Burst: // no share is large enough
			price = fair.BucketSize + 1
		case price <= fair.BucketSize:
		case p.capacity.Wins(price):
			price = fair.BucketSize
		default:
			p.lost = true
		}
		c.SetPrice(price)
		s.priced = append(s.priced, p)
	}
}

// countPrices reports the decisions to their capacities, and charges requests that lost the random draw.
func (b fairBackend) countPrices(now limit.Instant, s *scratch, admitted bool) {
	for _, p := range s.priced {
		c := p.charge
		d := fair.Decision{Client: c.Key, Variant: p.variant, Left: c.Reading.Remaining, Denied: !c.Admitted}
		if p.always || c.Admitted && (admitted || c.Shadow) {
			d.Tokens = c.Tokens()
		}
		p.capacity.Count(d)
		if p.lost {
			lot := []account.Charge{{Key: c.Key, Meter: c.Meter, Work: account.Reserved}}
			lot[0].SetPrice(fair.BucketSize)
			b.store.Charge(now, lot)
			p.result.reading = lot[0].Reading
		}
	}
}

// describePrices converts the readings of the buckets to tokens.
func (s *scratch) describePrices() {
	for _, p := range s.priced {
		r := &p.result.reading
		r.Remaining = p.capacity.Tokens(p.variant, r.Remaining)
		if p.lost {
			r.RetryAfter = max(limit.Millisecond, r.ResetAfter)
		}
	}
}
