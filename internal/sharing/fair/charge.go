package fair

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Charge is one request of a client that shares a rate. It must pass the bucket of its client, which counts prices, and
// then the total bucket of the capacity, which counts tokens. The caller keeps both buckets. It calls Quote, Claim and FindRoom,
// decides Price, calls Take or Peek, and at last Release.
//
// A request that passes only the first bucket is unserved: it is denied, but its client pays. So greedy clients
// empty their buckets even if the water level is too high, and then leave the reserve of the total bucket
// to the others, see Room.
type Charge struct {
	Capacity *Capacity
	Client   limit.Key
	Variant  uint16
	Burst    limit.Amount // the highest cost that the limit admits
	Always   bool         // the bucket takes the price even if the request is denied

	cost, tokens, price limit.Amount
	claimed, others     limit.Amount // by this request and by concurrent ones, see Capacity.Claim

	lost   bool // the request has lost the random draw, see Capacity.Wins
	passes bool // the client's bucket admits the request
	noRoom bool // it does, but the total bucket does not
	room   Room
}

// Quote converts a cost to its price. A price above a full bucket is denied. Tokens is what the usage counts.
func (c *Charge) Quote(cost, tokens limit.Amount) (price limit.Amount) {
	c.cost = cost
	c.tokens = tokens
	c.price = c.Capacity.Price(c.Variant, cost)
	switch {
	case c.Always:
	case cost > c.Burst: // no share is large enough
		c.price = BucketSize + 1
	case c.price <= BucketSize:
	case c.Capacity.Wins(c.price):
		c.price = BucketSize
	default:
		c.lost = true
	}
	return c.price
}

// Claim notes whether the client's bucket admits the quoted price. Call it before reading the total bucket.
func (c *Charge) Claim(passes bool) {
	c.passes = passes
	if passes && c.cost > 0 && !c.Always {
		c.claimed = c.cost
	}
	c.others = c.Capacity.Claim(c.claimed)
}

// Release ends the claim.
func (c *Charge) Release() {
	if c.claimed != 0 {
		c.Capacity.Claim(-c.claimed)
	}
}

// FindRoom takes the times until the client's bucket and the total bucket are full.
func (c *Charge) FindRoom(now limit.Instant, bucketFull, totalFull limit.Span) {
	if c.passes || c.Always { // the reading includes the price
		bucketFull -= c.refillTime(c.price)
	}
	c.room = c.Capacity.Room(now, c.Variant, max(0, bucketFull), totalFull, c.others)
	c.noRoom = c.passes && c.cost >= 0 && !c.room.Admits(c.needs())
}

// NoRoom reports whether the client's bucket admits the request, but the total bucket does not.
func (c *Charge) NoRoom() bool { return c.noRoom }

// Price returns what to ask of the client's bucket. Without room in the total bucket, that is more than it can have.
func (c *Charge) Price() limit.Amount {
	if c.noRoom && !c.Always {
		return BucketSize + 1
	}
	return c.price
}

// needs returns the tokens for which the total bucket must have room.
func (c *Charge) needs() float64 {
	if c.Always {
		return 1
	}
	return float64(max(1, c.tokens))
}

// Verdict is the decision on the request of a Charge.
type Verdict struct {
	BucketAdmits bool // the client's bucket admits Price
	Admitted     bool // the other limits let the request pay
	OthersAdmit  bool // only total buckets deny
}

// Take returns the tokens to charge to the total bucket, and the fee that the client pays although the request is denied.
func (c *Charge) Take(now limit.Instant, v Verdict) (tokens, fee limit.Amount) {
	tokens, fee = c.outcome(v)
	if c.room.Take(tokens) {
		c.Capacity.Bypass(now, &c.room, tokens)
	}
	return tokens, fee
}

// Peek is Take without an effect on other requests.
func (c *Charge) Peek(v Verdict) (fee limit.Amount) {
	tokens, fee := c.outcome(v)
	c.room.Take(tokens)
	return fee
}

func (c *Charge) outcome(v Verdict) (tokens, fee limit.Amount) {
	switch {
	case c.Always, v.BucketAdmits && v.Admitted:
		return c.tokens, 0
	case c.lost:
		return 0, BucketSize
	case c.noRoom && v.OthersAdmit:
		return 0, c.price
	}
	return 0, 0
}

// Count adds the results of Take to the next report. Left is the content of the client's bucket afterwards.
func (c *Charge) Count(tokens, fee, left limit.Amount, admits bool) {
	d := Decision{Client: c.Client, Variant: c.Variant, Tokens: tokens, Left: left, Denied: !admits}
	if fee > 0 && c.noRoom {
		d.Tokens = c.tokens
		d.Unserved = true
	}
	c.Capacity.Count(d)
}

// Describe converts the reading of the client's bucket to tokens, and restricts it to the room in the total bucket.
func (c *Charge) Describe(r *decide.Reading, admits bool) {
	c.room.SetBucket(r.ResetAfter)
	r.Remaining = min(c.Capacity.Tokens(c.Variant, r.Remaining), c.room.Remaining())
	switch {
	case admits && r.Remaining == 0:
		r.RetryAfter = c.room.RetryAfter(r.RetryAfter, 1)
	case admits:
	case !c.Always && c.tokens > c.Burst: // RetryAfter is Forever
	default:
		r.RetryAfter = c.room.RetryAfter(max(limit.Millisecond, c.bucketWait(r)), c.needs())
	}
}

// bucketWait returns the time until the client's bucket admits a denied request.
func (c *Charge) bucketWait(r *decide.Reading) limit.Span {
	if c.Always || !c.lost && !c.noRoom {
		return r.RetryAfter
	}
	price := min(c.price+1, BucketSize) // the next one may be rounded up
	return r.ResetAfter - c.refillTime(BucketSize-price)
}

// refillTime returns the time in which the client's bucket refills a price, rounded up.
func (c *Charge) refillTime(price limit.Amount) limit.Span {
	return limit.Span(min(math.Ceil(float64(c.Capacity.rule.BurstTime)*float64(price)/BucketSize), float64(limit.Forever/2)))
}
