package queueing

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

// This file has what the Order does only for a rate, see "Costly requests" in the package comment.

// minimumCredit is how much of its minimum rate a client can catch up on. Larger: a client that returns from a pause
// delays the others for longer. Smaller than the refill of another client's cost: it gets less than its minimum.
const minimumCredit = limit.Second

// Tokens describes the bucket of a shared rate.
type Tokens struct {
	Free      limit.Amount // neither used nor set aside; may be negative
	Overflows bool         // with those that are set aside, it is full
}

// FirstForTokens returns the client that gets the next tokens. At least one must wait.
//
// If missing is above 0, no client can be served before the bucket has that many more. The client is then the one for which it saves up.
func (o *Order) FirstForTokens(now limit.Instant, bucket Tokens) (key limit.Key, missing limit.Amount) {
	canPay := func(c *contender) bool { return c.isOwed(now) && c.Cost <= bucket.Free }
	if c := o.firstBelowMinimum(canPay); c != nil {
		return c.key, 0
	}
	free := float64(bucket.Free)
	missing = math.MaxInt64
	for _, c := range o.withMinimum {
		if c.isOwed(now) {
			free -= min(float64(c.Cost), c.class.Minimum*c.savingTime(now).Duration().Seconds())
			missing = min(missing, c.Cost.Sub(bucket.Free))
		}
	}
	priority := fair.High
	for !o.tiers[priority-fair.Low].isContended() {
		priority--
	}
	c, lack := o.tiers[priority-fair.Low].firstForTokens(free, bucket.Overflows)
	if lack < float64(missing) {
		missing = limit.Amount(math.Ceil(max(0, lack)))
	}
	return c.key, missing
}

// isOwed reports whether a client is below its minimum rate.
func (c *contender) isOwed(now limit.Instant) bool { return c.class.Minimum > 0 && c.owedAt <= now }

// savingTime returns for how long the bucket has been saving a client's minimum for its request.
func (c *contender) savingTime(now limit.Instant) limit.Span {
	return now.Sub(max(c.owedAt, c.waitsSince))
}

// firstForTokens is FirstForTokens without the minimums. Nothing is missing if the number is 0 or less.
func (t *tier) firstForTokens(free float64, overflows bool) (_ *contender, missing float64) {
	weight := t.ideal.advance(free, t.waitingWeight)
	if c := t.urgent; c != nil && c.Waits && slices.Contains(t.waiting, c.lane) {
		return c, float64(c.Cost) - free
	}
	t.urgent = nil
	first := t.first()
	missing = float64(first.Cost) - free
	if missing <= 0 {
		return first, missing
	}
	var passing *contender
	for _, l := range t.waiting {
		c := l.clients.First()
		if c == nil || c == first {
			continue
		}
		lack := max(float64(c.Cost)-free, (c.service-t.ideal.at)*weight)
		missing = min(missing, lack)
		if lack <= 0 && (passing == nil || c.service < passing.service) {
			passing = c
		}
	}
	if passing != nil {
		return passing, missing
	}
	if overflows { // it lacks only tokens that are set aside, and requests that pass would go on setting some aside
		t.urgent = first
	}
	return first, missing
}

// GrantTokens notes that the client from FirstForTokens gets its tokens. Call Set afterwards.
func (o *Order) GrantTokens(now limit.Instant, key limit.Key) {
	c := o.clients[key]
	t := o.tierOf(c)
	tokens := float64(c.Cost)
	t.raiseMinService(now)
	o.welcome(now, c, tokens)
	if t.urgent == c {
		t.urgent = nil
	}
	if !c.isOwed(now) { // the minimum leaves no debt
		t.charge(c, o.rule.Burst)
	}
	if c.class.Minimum > 0 {
		refill := c.refillOf(tokens)
		credit := minimumCredit + min(refill, now.Sub(c.waitsSince))
		c.owedAt = min(max(c.owedAt, now.Add(-credit)), now).Add(refill)
	}
}

// Inherit credits the tokens that an earlier Order has saved up to the client with the costliest request. Otherwise that client
// would pay for them again with its next request.
func (o *Order) Inherit(now limit.Instant, saved limit.Amount) {
	var saver *contender
	for _, c := range o.clients {
		if c.Waits && (saver == nil || cmp.Or(cmp.Compare(saver.Cost, c.Cost), c.compareAge(saver)) < 0) {
			saver = c
		}
	}
	if saver == nil || saver.known || saved <= 0 {
		return
	}
	o.withdraw(now, saver)
	saver.service -= float64(min(saved, saver.Cost)) / saver.class.Weight
	saver.known = true // its cost must not delay the other returning clients, which count as newcomers
	o.enter(now, saver)
}

// refillOf returns the time in which a client's minimum yields some tokens, at most an hour.
func (c *contender) refillOf(tokens float64) limit.Span {
	seconds := min(tokens/c.class.Minimum, limit.Hour.Duration().Seconds())
	return limit.Span(seconds * float64(limit.Second))
}

// Correct replaces the estimate of a request by its real cost, in the client's service, in its minimum and in the newcomers' start. It
// needs no memory for each request. A further cost of a running request has an estimate of 0. isEstimate means that
// the cost will be corrected again.
func (o *Order) Correct(now limit.Instant, key limit.Key, estimate, cost limit.Amount, isEstimate bool) {
	o.hasEstimates = o.hasEstimates || cost > 0
	c := o.clients[key]
	if c == nil {
		return
	}
	t := o.tierOf(c)
	extra := float64(cost)
	if estimate > 0 {
		growth := float64(cost)/float64(estimate) - 1
		counted := min(float64(estimate), c.unsettled) // a request that has not waited is not in the service
		extra = growth * counted
		startGrowth := min(growth, outlier-1) * c.startStep
		t.newcomerStart += startGrowth
		if isEstimate {
			c.unsettled += extra
			c.startStep += startGrowth
		} else {
			c.unsettled -= counted
			c.startStep = 0
		}
	}
	o.withdraw(now, c)
	c.service += extra / c.class.Weight
	if extra < 0 { // the estimate may have raised the minimum service too
		drop := min(-extra/c.class.Weight, max(0, t.minService-c.service))
		t.minService -= drop
		t.newcomerStart -= drop
	}
	c.seenAt = now
	o.enter(now, c)
	t.ideal.free -= extra // the bucket changes by as much, and that is not a refill
	if c.class.Minimum > 0 {
		c.owedAt = c.owedAt.Add(c.refillOf(float64(cost)) - c.refillOf(float64(estimate)))
	}
}

// charge adds the cost of a client's request to its service. The client may lag behind the ideal service by at most one burst.
// With more credit, it could turn to cheap requests and delay all others for long.
func (t *tier) charge(c *contender, burst float64) {
	tokens := float64(c.Cost)
	c.unsettled += tokens
	t.ideal.noteGrant(tokens, t.minService)
	c.service = max(c.service+tokens/c.class.Weight, t.ideal.at-burst/c.class.Weight)
	t.waiting.put(c)
	// The minimum service has stood still while the bucket saved up for this request.
	t.minService = max(t.minService, min(t.ideal.at, t.first().service))
}

// idealService is the service that each client of a tier would have, if they all got their shares of each token as it refills.
type idealService struct {
	at float64

	free      float64 // tokens of the bucket that it has handed out in this way
	knowsFree bool

	// The clients that do not wait, but have had more than that. They are still getting their shares.
	ahead       Ranking[*contender]
	aheadWeight float64
}

func newIdealService() idealService {
	before := func(a, b *contender) bool { return a.service < b.service }
	return idealService{ahead: NewRanking(before, func(c *contender) *int { return &c.aheadPosition })}
}

// resume restarts the ideal service when a client waits after a pause. It ignores how the bucket has changed during that pause.
func (f *idealService) resume(minService float64) {
	f.at = max(f.at, minService)
	f.knowsFree = false
}

// advance hands out what the bucket has gained. It returns the weight of the clients that share the next tokens.
func (f *idealService) advance(free, waitingWeight float64) float64 {
	if f.knowsFree {
		f.at += (free - f.free) / (waitingWeight + f.aheadWeight)
	}
	f.free = free
	f.knowsFree = true
	for c := f.ahead.First(); c != nil && c.service <= f.at; c = f.ahead.First() {
		f.drop(c)
	}
	return waitingWeight + f.aheadWeight
}

// noteGrant notes that tokens go to a client of this tier. Tokens that go elsewhere move the ideal service back.
func (f *idealService) noteGrant(tokens, minService float64) {
	f.free -= tokens
	f.at = max(f.at, minService)
}

// follow keeps a client that has stopped waiting in the sum of weights, until the ideal service has reached it.
func (f *idealService) follow(c *contender) {
	if c.service > f.at {
		f.ahead.Put(c)
		f.aheadWeight += c.class.Weight
	}
}

func (f *idealService) drop(c *contender) {
	if c.aheadPosition > 0 {
		f.ahead.Drop(c)
		f.aheadWeight -= c.class.Weight
	}
}
