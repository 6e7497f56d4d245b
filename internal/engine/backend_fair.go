package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// fairBackend extends the store's backend to rates with algorithm FairShare. Such a request pays a price from its client's
// bucket, and its cost from the total bucket that all clients share.
type fairBackend struct{ storeBackend }

// pricedCharge is a charge to the bucket of a client that shares a rate.
type pricedCharge struct {
	fair.Charge
	bucket *account.Charge
	result *matchResult
	meter  *policy.Meter
	match  *match.Charge

	mayPass bool // the backends before the store admit the request, and the trial of this charge
}

func (b fairBackend) take(now limit.Instant, s *scratch, so standing, w lease.Waiter) outcome {
	if s.rules.Capacities == nil {
		return b.storeBackend.take(now, s, so, w)
	}
	defer s.releaseClaims()
	blocked := b.prepare(now, s, so)
	s.countCallsOnce()
	admits := b.charge(now, s, so) && !blocked
	for i := range s.priced {
		p := &s.priced[i]
		tokens, fee := p.Take(now, s.verdictOf(p, admits && so.allowed))
		if tokens != 0 {
			b.store.Charge(now, []account.Charge{totalCharge(s.rules, p.meter, tokens)})
		}
		if fee > 0 {
			charge := []account.Charge{p.feeCharge(fee)}
			b.store.Charge(now, charge)
			p.result.reading = charge[0].Reading
		}
		p.Count(tokens, fee, p.result.reading.Remaining, p.result.admits)
		p.Describe(&p.result.reading, p.result.admits)
	}
	return outcomeOf(admits)
}

func (b fairBackend) peek(now limit.Instant, s *scratch, so standing) outcome {
	defer s.releaseClaims()
	blocked := b.prepare(now, s, so)
	admits := b.ask(now, s, so) && !blocked
	for i := range s.priced {
		p := &s.priced[i]
		if fee := p.Peek(s.verdictOf(p, admits && so.allowed)); fee > 0 {
			charge := []account.Charge{p.feeCharge(fee)}
			b.store.Ask(now, charge)
			p.result.reading = charge[0].Reading
		}
		p.Describe(&p.result.reading, p.result.admits)
	}
	return outcomeOf(admits)
}

// prepare gets a request's charges ready for the store, converting FairShare costs to prices.
//
// If a total bucket lacks tokens, prepare picks a price that the store will deny. That does not work for an enforced limit
// with charge: Always. In that case it returns true, and zeroes the costs that a denied request does not pay.
func (b fairBackend) prepare(now limit.Instant, s *scratch, so standing) (blocked bool) {
	s.findPriced(so)
	for i := range s.priced {
		if p := &s.priced[i]; p.Always {
			b.checkRoom(now, s.rules, p)
			if p.NoRoom() {
				blocked = blocked || !p.bucket.Shadow
				s.noteDenial(p.match)
			}
		}
	}
	s.prepareCharges(so.allowed && !blocked)
	for i := range s.priced {
		p := &s.priced[i]
		if !p.Always {
			b.checkRoom(now, s.rules, p)
		}
		p.bucket.SetPrice(p.Price())
	}
	return blocked
}

// checkRoom prices a FairShare charge, and notes in p whether the client's bucket and the total bucket have enough tokens. It
// charges neither.
func (b fairBackend) checkRoom(now limit.Instant, rules *ruleset.Rules, p *pricedCharge) {
	c := p.bucket
	bucket := []account.Charge{{Key: c.Key, Meter: c.Meter, Cost: p.Quote(c.Cost, c.Tokens()), Work: c.Work}}
	p.Claim(b.store.Ask(now, bucket))
	total := []account.Charge{totalCharge(rules, p.meter, 0)}
	b.store.Ask(now, total)
	p.FindRoom(now, bucket[0].Reading.ResetAfter, total[0].Reading.ResetAfter)
}

// findPriced collects in s.priced the request's charges to FairShare rates in the store, whose costs must be converted to
// prices.
func (s *scratch) findPriced(so standing) {
	s.priced = s.priced[:0]
	for i, r := range s.counters {
		m := &s.matched[i]
		if r.kind != ruleset.InStore || m.Meter == match.OwnMeter {
			continue
		}
		meter := &s.rules.Snapshot.Meters[m.Meter]
		c := &s.charges[r.index]
		if meter.Fair != nil {
			c.SetCost(c.Tokens()) // a request that may wait has been priced before
			mayPass := s.stands(m, so.allowed && !so.vetoed)
			s.priced = append(s.priced, pricedCharge{bucket: c, result: r, meter: meter, match: m, mayPass: mayPass, Charge: fair.Charge{
				Capacity: s.rules.Capacities[m.Limit], Client: c.Key, Variant: meter.Variant, Burst: meter.Quota.Burst,
				Always: meter.Params.ChargesAlways() && c.Work != account.Reserved,
			}})
		}
	}
}

// verdictOf returns the decision on a FairShare charge for package fair. It also marks the match as denied if the total bucket
// lacks tokens, which the store does not check. Set admitted if the whole request was admitted.
func (s *scratch) verdictOf(p *pricedCharge, admitted bool) fair.Verdict {
	p.result.admits = p.result.admits && !p.NoRoom()
	othersAdmit := p.NoRoom() && (decidesAlone(p.match.Quota) || p.mayPass && s.onlyTotalsDeny(p.bucket.Trial))
	return fair.Verdict{BucketAdmits: p.bucket.Admitted, Admitted: s.stands(p.match, admitted), OthersAdmit: othersAdmit}
}

func (s *scratch) releaseClaims() {
	for i := range s.priced {
		s.priced[i].Release()
	}
}

// onlyTotalsDeny reports whether the store would have admitted the request if the total buckets of its FairShare limits had
// enough tokens. It counts the limits of one trial as enforced, or with 0 those of none.
func (s *scratch) onlyTotalsDeny(trial uint64) bool {
	denies := func(c *account.Charge) bool { return !c.Admitted && (!c.Shadow || trial != 0 && c.Trial == trial) }
	denials := 0
	for i := range s.charges {
		if denies(&s.charges[i]) {
			denials++
		}
	}
	for i := range s.priced {
		if p := &s.priced[i]; p.NoRoom() && denies(p.bucket) {
			denials--
		}
	}
	return denials == 0
}

// feeCharge returns a charge that takes fee from a FairShare client's bucket without counting it as usage.
func (p *pricedCharge) feeCharge(fee limit.Amount) account.Charge {
	c := account.Charge{Key: p.bucket.Key, Meter: p.bucket.Meter, Work: account.Reserved}
	c.SetPrice(fee)
	return c
}

// adjust charges, refunds or resets a counter in the store outside of a request. A settlement of a FairShare rate changes the
// client's bucket by the price of the tokens, and the total bucket by the tokens. Other causes change only the given counter:
// restored counts are prices already, the total bucket is restored separately, and a reset refills only the client's bucket.
func (b fairBackend) adjust(now limit.Instant, c counter, tokens limit.Amount, why cause) {
	rules := b.meters.rules()
	capacity := rules.Capacities[c.Limit]
	if capacity == nil || why != causeSettled {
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

// totalCharge builds a charge of tokens to the total bucket of a FairShare rate. clients is the meter of that rate's per-client
// buckets.
func totalCharge(rules *ruleset.Rules, clients *policy.Meter, tokens limit.Amount) account.Charge {
	id := rules.Snapshot.Meters[clients.TotalMeter].Limit
	return account.Charge{Key: limit.Key{Hi: id, Lo: id}, Meter: rules.Refs[clients.TotalMeter], Cost: tokens, Work: account.Done}
}
