package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// fairBackend wraps the store for rates with algorithm FairShare. A request must pass the bucket of its
// client, which counts prices, and then the total bucket of the capacity, which counts tokens.
//
// A request that passes only the first one is unserved: it is denied, but its client pays. So greedy clients
// empty their buckets even if the water level is too high, and then leave the reserve of the total bucket
// to the others, see fair.Room.
type fairBackend struct {
	storeBackend
	engine *Engine
}

func (b fairBackend) take(now limit.Instant, s *scratch, allowed bool, w lease.Waiter) outcome {
	if s.Rules.Capacities == nil {
		return b.storeBackend.take(now, s, allowed, w)
	}
	defer s.releaseClaims()
	blocked := b.prepare(now, s, allowed)
	s.countCallsOnce()
	admits := b.charge(now, s) && !blocked
	othersAdmit := allowed && !s.recordDenies && s.onlyTotalsDeny()
	for i := range s.priced {
		p := &s.priced[i]
		tokens, fee := p.outcome(admits && allowed, othersAdmit)
		d := fair.Decision{Client: p.charge.Key, Variant: p.meter.Variant, Tokens: tokens, Denied: !p.result.Admits}
		if p.room.Take(tokens) {
			p.capacity.Bypass(now, &p.room, tokens)
		}
		if tokens != 0 {
			b.store.Charge(now, []account.Charge{totalCharge(s.Rules, p.meter, tokens)})
		}
		if fee > 0 {
			charge := []account.Charge{p.feeCharge(fee)}
			b.store.Charge(now, charge)
			p.result.Reading = charge[0].Reading
			if p.noRoom {
				d.Tokens, d.Unserved = p.charge.Tokens(), true
			}
		}
		d.Left = p.result.Reading.Remaining
		p.capacity.Count(d)
		p.describe()
	}
	return outcomeOf(admits)
}

func (b fairBackend) peek(now limit.Instant, s *scratch, allowed bool) bool {
	defer s.releaseClaims()
	blocked := b.prepare(now, s, allowed)
	admits := b.ask(now, s) && !blocked
	othersAdmit := allowed && !s.recordDenies && s.onlyTotalsDeny()
	for i := range s.priced {
		p := &s.priced[i]
		tokens, fee := p.outcome(admits && allowed, othersAdmit)
		p.room.Take(tokens)
		if fee > 0 {
			charge := []account.Charge{p.feeCharge(fee)}
			b.store.Ask(now, charge)
			p.result.Reading = charge[0].Reading
		}
		p.describe()
	}
	return admits
}

// prepare replaces the costs of clients that share a rate by their prices, and makes the store deny those
// for which the total bucket has no room. The store cannot deny a limit with charge: Always in this way, so
// for such a limit prepare exempts the others, and returns blocked.
func (b fairBackend) prepare(now limit.Instant, s *scratch, allowed bool) (blocked bool) {
	s.findPriced()
	for i := range s.priced {
		if p := &s.priced[i]; p.always {
			b.checkRoom(now, s.Rules, p)
			blocked = blocked || p.noRoom && !p.charge.Shadow
		}
	}
	s.prepareCharges(allowed && !blocked)
	for i := range s.priced {
		p := &s.priced[i]
		if !p.always {
			b.checkRoom(now, s.Rules, p)
		}
		if p.noRoom && !p.always {
			p.charge.SetPrice(fair.BucketSize + 1)
		} else {
			p.charge.SetPrice(p.price)
		}
	}
	return blocked
}

// checkRoom finds the price of a charge, and looks at both buckets.
func (b fairBackend) checkRoom(now limit.Instant, rules *ruleset.Rules, p *pricedCharge) {
	p.setPrice()
	c := p.charge
	bucket := []account.Charge{{Key: c.Key, Meter: c.Meter, Cost: p.price, Work: c.Work}}
	passes := b.store.Ask(now, bucket)
	if passes && c.Cost > 0 && !p.always {
		p.claimed = c.Cost
	}
	others := p.capacity.Claim(p.claimed)
	total := []account.Charge{totalCharge(rules, p.meter, 0)}
	b.store.Ask(now, total)

	full := bucket[0].Reading.ResetAfter
	if passes || p.always { // the reading includes the price
		full -= p.refillTime(p.price)
	}
	p.room = p.capacity.Room(now, p.meter.Variant, max(0, full), total[0].Reading.ResetAfter, others)
	p.noRoom = passes && c.Cost >= 0 && !p.room.Admits(p.needs())
}

// adjust implements backend. Stored counts are prices already, and the total bucket has its own. A reset
// refills only the bucket of the client.
func (b fairBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	rules := b.engine.meters.Rules()
	capacity := rules.Capacities[c.Limit]
	if capacity == nil || why != settled {
		b.storeBackend.adjust(now, c, tokens, why)
		return
	}
	charge := []account.Charge{{Key: c.Key, Meter: c.ref, Cost: tokens, Work: account.Done}}
	charge[0].SetPrice(capacity.Price(c.Variant, tokens))
	b.store.Charge(now, charge)
	if c.meter != nil {
		b.store.Charge(now, []account.Charge{totalCharge(rules, c.meter, tokens)})
	}
	capacity.Count(fair.Decision{Client: c.Key, Variant: c.Variant, Tokens: tokens, Left: charge[0].Reading.Remaining})
}

// totalCharge returns a charge to the total bucket of a capacity.
func totalCharge(rules *ruleset.Rules, clients *policy.Meter, tokens limit.Amount) account.Charge {
	id := rules.Snapshot.Meters[clients.TotalMeter].Limit
	return account.Charge{Key: limit.Key{Hi: id, Lo: id}, Meter: rules.Refs[clients.TotalMeter], Cost: tokens, Work: account.Done}
}
