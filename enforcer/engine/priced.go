package engine

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// pricedCharge is a charge to the bucket of a client that shares a rate, see package fair.
type pricedCharge struct {
	charge   *account.Charge
	result   *decision.Result
	meter    *policy.Meter
	capacity *fair.Capacity
	always   bool // the bucket takes the price even if the request is denied

	price   limit.Amount
	lost    bool // the request has lost the random draw, see fair.Capacity.Wins
	room    fair.Room
	noRoom  bool         // the client's bucket admits the request, but the total bucket does not
	claimed limit.Amount // see fair.Capacity.Claim
}

// findPriced lists the charges of clients that share a rate.
func (s *scratch) findPriced() {
	s.priced = s.priced[:0]
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if r.Kind != ruleset.InStore || m.Meter == match.OwnMeter {
			continue
		}
		if meter := &s.Rules.Snapshot.Meters[m.Meter]; meter.Fair != nil {
			s.priced = append(s.priced, pricedCharge{
				charge: &s.charges[r.Index], result: r, meter: meter, capacity: s.Rules.Capacities[m.Limit],
				always: meter.Params.ChargesAlways() && s.charges[r.Index].Work != account.Reserved,
			})
		}
	}
}

func (s *scratch) releaseClaims() {
	for i := range s.priced {
		if p := &s.priced[i]; p.claimed != 0 {
			p.capacity.Claim(-p.claimed)
		}
	}
}

// onlyTotalsDeny reports whether the store has denied no enforced charge, except for lack of room in a total
// bucket.
func (s *scratch) onlyTotalsDeny() bool {
	denials := 0
	for i := range s.charges {
		if c := &s.charges[i]; !c.Admitted && !c.Shadow {
			denials++
		}
	}
	for i := range s.priced {
		if p := &s.priced[i]; p.noRoom && !p.charge.Admitted && !p.charge.Shadow {
			denials--
		}
	}
	return denials == 0
}

// setPrice converts the cost to a price. A price above a full bucket is denied.
func (p *pricedCharge) setPrice() {
	cost := p.charge.Cost
	p.price = p.capacity.Price(p.meter.Variant, cost)
	switch {
	case p.always:
	case cost > p.meter.Quota.Burst: // no share is large enough
		p.price = fair.BucketSize + 1
	case p.price <= fair.BucketSize:
	case p.capacity.Wins(p.price):
		p.price = fair.BucketSize
	default:
		p.lost = true
	}
}

// needs returns the tokens for which the total bucket must have room.
func (p *pricedCharge) needs() float64 {
	if p.always {
		return 1
	}
	return float64(max(1, p.charge.Tokens()))
}

// outcome completes the decision of the store. It returns the tokens that the request takes from the total
// bucket, and the fee that its client pays although the request is denied. Admitted is the decision on the
// request, and othersAdmit whether only total buckets deny it.
func (p *pricedCharge) outcome(admitted, othersAdmit bool) (tokens, fee limit.Amount) {
	p.result.Admits = p.result.Admits && !p.noRoom
	switch c := p.charge; {
	case p.always, c.Admitted && (admitted || c.Shadow):
		return c.Tokens(), 0
	case p.lost:
		return 0, fair.BucketSize
	case p.noRoom && (othersAdmit || c.Shadow):
		return 0, p.price
	}
	return 0, 0
}

// feeCharge returns a charge to the client's bucket that does not count as usage.
func (p *pricedCharge) feeCharge(fee limit.Amount) account.Charge {
	c := account.Charge{Key: p.charge.Key, Meter: p.charge.Meter, Work: account.Reserved}
	c.SetPrice(fee)
	return c
}

// describe converts the reading of the client's bucket to tokens, and restricts it to the room in the total
// bucket.
func (p *pricedCharge) describe() {
	r, room := &p.result.Reading, &p.room
	room.SetBucket(r.ResetAfter)
	r.Remaining = min(p.capacity.Tokens(p.meter.Variant, r.Remaining), room.Remaining())
	switch {
	case p.result.Admits && r.Remaining == 0:
		r.RetryAfter = room.RetryAfter(r.RetryAfter, 1)
	case p.result.Admits:
	case !p.always && p.charge.Tokens() > p.meter.Quota.Burst: // RetryAfter is Forever
	default:
		r.RetryAfter = room.RetryAfter(max(limit.Millisecond, p.bucketWait()), p.needs())
	}
}

// bucketWait returns the time until the client's bucket admits a denied request.
func (p *pricedCharge) bucketWait() limit.Span {
	r := &p.result.Reading
	if p.always || !p.lost && !p.noRoom {
		return r.RetryAfter
	}
	price := min(p.price+1, fair.BucketSize) // the next one may be rounded up
	return r.ResetAfter - p.refillTime(fair.BucketSize-price)
}

// refillTime returns the time in which the client's bucket refills a price, rounded up.
func (p *pricedCharge) refillTime(price limit.Amount) limit.Span {
	return limit.Span(min(math.Ceil(float64(p.meter.Fair.BurstTime)*float64(price)/fair.BucketSize), float64(limit.Forever/2)))
}
