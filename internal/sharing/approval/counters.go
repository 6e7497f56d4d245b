package approval

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// counters is the owner's table. It is never full, because a new counter replaces another one. The zero value is empty, and it
// is safe for concurrent use.
type counters struct {
	since  atomic.Int64 // an Instant; counters that have not changed since then are forgotten
	shards [shards]shard
}

type shard struct {
	sync.Mutex
	sets *[setsPerShard][countersPerSet]counter // nil until it is used
}

type counter struct {
	key       limit.Key
	rule      uint64
	state     decide.State
	changedAt limit.Instant
	until     limit.Instant // when it is no longer needed
	burst     burst
}

// burst has the questions about a counter since a recent moment.
type burst struct {
	endsAt   limit.Instant
	approved limit.Amount // tokens, less those that were given back
	expected limit.Amount // the highest Copy.Expected
}

// take decides a question.
func (cs *counters) take(now limit.Instant, r *Rule, key limit.Key, tokens limit.Amount, known Copy) (Verdict, decide.Reading) {
	sh := &cs.shards[key.Lo%shards]
	sh.Lock()
	defer sh.Unlock()
	place := sh.placeOf(key)
	c := cs.current(now, r, key, place)
	now = max(now, c.changedAt) // otherwise a bucket would lack a moment of refill for its last token
	if now >= c.burst.endsAt {
		c.burst = burst{endsAt: now.Add(burstTime)}
	}
	c.burst.expected = max(c.burst.expected, known.Expected)
	p := r.params
	needed := tokens
	if p.ChargesAlways() { // the tokens are an estimate, and any token that is left admits the request
		needed = 0
	}
	state, fits := p.Take(p.Debit(c.state, now, cs.forgotten(now, r, &c)), now, needed)
	if !fits {
		reading := p.Describe(state, now)
		reading.RetryAfter = max(1, p.RetryAfter(state, now, tokens))
		return Rejected, reading
	}
	c.move(now, r, tokens)
	c.catchUp(now, r, known.NextAfter)
	*place = c
	return Approved, p.DescribeNext(c.state, now)
}

// giveBack applies a withdrawal or a refund.
func (cs *counters) giveBack(now limit.Instant, r *Rule, key limit.Key, tokens limit.Amount) {
	sh := &cs.shards[key.Lo%shards]
	sh.Lock()
	defer sh.Unlock()
	place := sh.placeOf(key)
	if r.large {
		if place.key == key && r.covers(place) {
			place.move(now, r, -tokens)
		}
		return
	}
	*place = cs.current(now, r, key, place)
	place.burst = burst{endsAt: now.Add(recordTime), expected: MaxBurst} // the copies may still count these tokens
	place.move(now, r, -tokens)
}

// catchUp empties a bucket that is empty by the asking node's copy. Other counters make up for missed usage within a period, but
// the bucket of a client that stays at its limit never does.
func (c *counter) catchUp(now limit.Instant, r *Rule, nextAfter limit.Span) {
	p := r.params
	trustsCopy := p.Algorithm() == decide.Bucket && r.record == nil && !r.large && c.burst.expected < p.Burst()
	nextAfter -= Lag(p) / 2 // the copies differ a little, and each must be from 0 to Lag behind the owner
	if !trustsCopy || nextAfter <= p.RetryAfter(c.state, now, 1) {
		return
	}
	perToken := p.Per() / limit.Span(p.Requests())
	emptyAt := now.Add(min(nextAfter-perToken, Lag(p)))
	c.state = p.Debit(decide.State{}, emptyAt, p.Burst())
	c.until = p.IdleAt(c.state)
}

func (c *counter) move(now limit.Instant, r *Rule, tokens limit.Amount) {
	c.state = r.params.Move(c.state, now, tokens)
	c.burst.approved = c.burst.approved.Add(tokens)
	c.changedAt = now
	switch {
	case r.large:
		c.until = c.burst.endsAt
	case r.record != nil:
		c.until = now.Add(recordTime)
	default:
		c.until = max(r.params.IdleAt(c.state), c.burst.endsAt)
	}
}

// forgotten returns how many tokens the asking nodes know to be used, although the counter lacks them.
func (cs *counters) forgotten(now limit.Instant, r *Rule, c *counter) limit.Amount {
	p := r.params
	isComplete := r.record != nil || !r.large && now.Sub(cs.knownSince(r)) > p.Period()
	if isComplete || c.burst.expected >= p.Burst() {
		return 0
	}
	left := c.burst.expected.Sub(c.burst.approved)
	return max(0, p.Burst().Sub(p.Used(c.state, now)).Sub(left))
}

// knownSince returns since when the owner has seen all questions about a rule.
func (cs *counters) knownSince(r *Rule) limit.Instant {
	return max(r.since, limit.Instant(cs.since.Load()))
}

// current returns the counter of a key, given the one at its place.
func (cs *counters) current(now limit.Instant, r *Rule, key limit.Key, place *counter) counter {
	isValid := place.key == key && place.changedAt >= limit.Instant(cs.since.Load()) && now < place.until
	if isValid && r.covers(place) {
		return *place
	}
	c := counter{key: key, rule: r.id}
	if r.record != nil {
		c.state = r.record(now, key)
		return c
	}
	for old := r.replaced; old != nil; old = old.next {
		if isValid && old.covers(place) {
			c.state = decide.Rescale(place.state, r.since, old.params, r.params)
		}
	}
	return c
}

// forget deletes the counters of a client, see Rule.counterKey.
func (cs *counters) forget(key limit.Key) {
	sh := &cs.shards[key.Lo%shards]
	sh.Lock()
	defer sh.Unlock()
	set := sh.setOf(key)
	for i := range set {
		if set[i].key.Lo == key.Lo {
			set[i] = counter{}
		}
	}
}

func (cs *counters) forgetAll(now limit.Instant) { cs.since.Store(int64(now)) }

func (sh *shard) setOf(key limit.Key) *[countersPerSet]counter {
	if sh.sets == nil {
		sh.sets = new([setsPerShard][countersPerSet]counter)
	}
	return &sh.sets[key.Lo/shards%setsPerShard]
}

// placeOf returns the counter of a key, or else the one to replace. That is the one that ends first, so an empty bucket
// outlasts a flood of new clients.
func (sh *shard) placeOf(key limit.Key) *counter {
	set := sh.setOf(key)
	first := &set[0]
	for i := range set {
		c := &set[i]
		if c.key == key {
			return c
		}
		if c.until < first.until {
			first = c
		}
	}
	return first
}
