package approval

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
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
}

// take decides a question. Negative tokens are given back.
func (cs *counters) take(now limit.Instant, r *Rule, key limit.Key, tokens limit.Amount) (Verdict, decide.Reading) {
	sh := &cs.shards[key.Lo%shards]
	sh.Lock()
	defer sh.Unlock()
	c := sh.placeOf(key)
	state, fits := r.params.Take(cs.stateOf(now, r, key, c), now, tokens)
	reading := r.params.DescribeNext(state, now)
	if !fits {
		reading.RetryAfter = max(1, r.params.RetryAfter(state, now, tokens))
		return Rejected, reading
	}
	*c = counter{key: key, rule: r.id, state: state, changedAt: now, until: r.params.IdleAt(state)}
	if r.record != nil {
		c.until = now.Add(recordTime)
	}
	return Approved, reading
}

// stateOf returns the state of a key, given the counter at its place.
func (cs *counters) stateOf(now limit.Instant, r *Rule, key limit.Key, c *counter) decide.State {
	isCurrent := c.changedAt >= max(r.since, limit.Instant(cs.since.Load())) && now < c.until
	switch {
	case c.key == key && c.rule == r.id && isCurrent:
		return c.state
	case r.record != nil:
		return r.record(now, key)
	}
	return decide.State{}
}

func (cs *counters) forget(key limit.Key) {
	sh := &cs.shards[key.Lo%shards]
	sh.Lock()
	defer sh.Unlock()
	if c := sh.placeOf(key); c.key == key {
		*c = counter{}
	}
}

func (cs *counters) forgetAll(now limit.Instant) { cs.since.Store(int64(now)) }

// placeOf returns the counter of a key, or else the one to replace. That is the one that ends first, so an empty bucket
// outlasts a flood of new clients.
func (sh *shard) placeOf(key limit.Key) *counter {
	if sh.sets == nil {
		sh.sets = new([setsPerShard][countersPerSet]counter)
	}
	set := &sh.sets[key.Lo/shards%setsPerShard]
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
