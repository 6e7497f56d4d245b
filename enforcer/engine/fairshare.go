package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// pricedCharge is a charge to the bucket of a client that shares a rate, see package fair.
type pricedCharge struct {
	charge   *account.Charge
	capacity *fair.Capacity
	variant  uint16
	always   bool // the bucket takes the price even if the request is denied
	lost     bool // the request has lost its lot, see fair.Capacity.Wins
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
func (s *scratch) setPrices(rules *ruleset) {
	s.priced = s.priced[:0]
	next := int32(0)
	for i, r := range s.results {
		if r.kind != charged || r.index != next {
			continue // without a charge, or with that of an earlier match
		}
		next++
		m := &s.matched[i]
		if m.Meter == match.OwnMeter || rules.snapshot.Meters[m.Meter].Fair == nil {
			continue
		}
		meter, c := &rules.snapshot.Meters[m.Meter], &s.charges[r.index]
		p := pricedCharge{charge: c, capacity: rules.capacities[m.Limit], variant: meter.Variant, always: meter.Params.ChargesAlways() && !s.reserves()}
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

// countPrices reports the decisions to their capacities, and charges the lots that were lost.
func (e *Engine) countPrices(now limit.Instant, s *scratch, admitted bool) {
	for _, p := range s.priced {
		c := p.charge
		d := fair.Decision{Client: c.Key, Variant: p.variant, Left: c.Reading.Remaining, Denied: !c.Admitted}
		if p.always || c.Admitted && (admitted || c.Shadow) {
			d.Tokens = c.Tokens()
		}
		p.capacity.Count(d)
		if p.lost {
			lot := []account.Charge{{Key: c.Key, Meter: c.Meter, Work: account.ToDo}}
			lot[0].SetPrice(fair.BucketSize)
			e.store.Charge(now, lot)
			c.Reading = lot[0].Reading
		}
	}
}

// describePrices converts the readings of the buckets to tokens.
func (s *scratch) describePrices() {
	for _, p := range s.priced {
		r := &p.charge.Reading
		r.Remaining = p.capacity.Tokens(p.variant, r.Remaining)
		if p.lost {
			r.RetryAfter = max(limit.Millisecond, r.ResetAfter)
		}
	}
}

// correctPrice charges the difference between the real cost of a hold and the reserved one.
func (e *Engine) correctPrice(now limit.Instant, capacity *fair.Capacity, ref account.Ref, id estimate.ID, tokens limit.Amount) {
	c := []account.Charge{{Key: id.Key, Meter: ref, Cost: tokens, Work: account.Done}}
	c[0].SetPrice(capacity.Price(id.Variant, tokens))
	e.store.Charge(now, c)
	capacity.Count(fair.Decision{Client: id.Key, Variant: id.Variant, Tokens: tokens, Left: c[0].Reading.Remaining})
}
