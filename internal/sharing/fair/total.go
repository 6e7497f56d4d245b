package fair

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Room is what one client can get from the total bucket of a capacity, at one moment.
//
// The buckets of the clients do not bound their sum, because each new client gets a full one. The total
// bucket does. To protect clients within their parts, the others must leave some of it:
//
//	needed = min(burst, cost + reserve × √(used part of the client's bucket after the request))
//
// For example, a burst of 1000 has a reserve of 200. A client with an empty bucket is admitted while 200
// tokens stay in the total, and one that has used 1 % of its bucket while 20 stay. With the square root,
// the n-th greedy newcomer leaves about 1/(25 n) of the burst. Without it, each would take five sixths of the rest.
//
// Late reports, for example after a split, can overdraw the total bucket. Greedy clients then repay that,
// but the others must not wait for it. So each node has a small bypass for clients whose buckets stay at
// least half full. Its tokens count in the total too, and all bypasses together refill at half the rate.
type Room struct {
	rule  *Rule
	burst float64 // tokens that the client's full bucket buys
	nodes float64 // in the pool

	// total is the level of the total bucket in tokens, and used the used part of the client's bucket. In
	// debt, total is below 0, and used above 1.
	total, used float64

	bypassed  float64 // tokens taken from the bypass, and not refilled yet
	recovered float64 // seconds until the total bucket has recovered from a deep overdraft
}

// Room returns the Room of a client, from the times until its bucket and the total bucket are full.
// Claimed are the tokens of concurrent requests, see Claim.
func (c *Capacity) Room(now limit.Instant, variant uint16, bucketFull, totalFull limit.Span, claimed limit.Amount) Room {
	r := Room{rule: c.rule, burst: c.burst(variant), nodes: float64(1 + c.peers.Load())}
	r.total = c.rule.Burst - c.rule.Total*seconds(totalFull) - float64(claimed)
	r.bypassed = r.bypassRate()*seconds(max(0, limit.Instant(c.bypassFull.Load()).Sub(now))) + float64(claimed)
	r.recovered = seconds(limit.Instant(c.recoveredAt.Load()).Sub(now))
	if r.noteOverdraft() {
		c.recoveredAt.Store(int64(now.Add(spanOf(r.recovered))))
	}
	r.SetBucket(bucketFull)
	return r
}

// noteOverdraft reports whether the overdraft is deeper than the bypasses explain, and then sets the time of its recovery.
func (r *Room) noteOverdraft() bool {
	deep := r.total < -min(deepOverdraftTime*r.rule.Total, r.bypassed*r.nodes)
	if deep {
		r.recovered = (r.rule.reserve() - r.total) / (r.rule.Total * (1 - bypassRatePart))
	}
	return deep
}

// Take subtracts the tokens of a request. It reports whether they come from the bypass.
func (r *Room) Take(tokens limit.Amount) (bypasses bool) {
	bypasses = tokens > 0 && !r.totalAdmits(0, float64(tokens)) && r.used <= bypassUsed
	r.total -= float64(tokens)
	if bypasses {
		r.bypassed += float64(tokens)
	}
	r.noteOverdraft()
	return bypasses
}

// Bypass charges the bypass of this node, after Room.Take has returned true.
func (c *Capacity) Bypass(now limit.Instant, r *Room, tokens limit.Amount) {
	c.mu.Lock()
	defer c.mu.Unlock()
	full := max(now, limit.Instant(c.bypassFull.Load()))
	c.bypassFull.Store(int64(full.Add(spanOf(float64(tokens) / r.bypassRate()))))
}

// SetBucket updates the Room from the time until the client's bucket is full.
func (r *Room) SetBucket(full limit.Span) { r.used = float64(full) / float64(r.rule.BurstTime) }

// reserve returns the tokens that a client with an empty bucket must leave. A burst below 5 has none.
func (r *Rule) reserve() float64 { return math.Floor(r.Burst * reservePart) }

// Admits reports whether there is room for some tokens.
func (r *Room) Admits(tokens float64) bool { return r.admitsAfter(0, tokens) }

// admitsAfter is Admits after d seconds without other requests.
func (r *Room) admitsAfter(d, tokens float64) bool {
	return r.totalAdmits(d, tokens) || tokens <= r.bypassAfter(d)
}

func (r *Room) totalAdmits(d, tokens float64) bool {
	needed := min(r.rule.Burst, tokens+r.rule.reserve()*math.Sqrt(min(1, r.usedAfter(d)+tokens/r.burst)))
	return r.total+r.rule.Total*d+r.rule.rounding() >= needed
}

func (r *Room) usedAfter(d float64) float64 { return max(0, r.used-d/seconds(r.rule.BurstTime)) }

// bypassAfter returns the tokens that the client can get from the bypass after d seconds.
func (r *Room) bypassAfter(d float64) float64 {
	size := r.rule.Total * bypassTime / r.nodes
	switch {
	case d < r.recovered:
		size = r.rule.Total * recoveryBypassTime / r.nodes
	case size < 1 && r.rule.Burst > r.rule.Total*seconds(MinBurstTime): // it may use the time that the burst does not need
		size = min(1, 2*size)
	}
	if r.usedAfter(d) > bypassModest { // after a pause, the buckets of greedy clients look fuller than they are
		size /= 2
	}
	return min(size-max(0, r.bypassed-r.bypassRate()*d), (bypassUsed-r.usedAfter(d))*r.burst)
}

// bypassRate returns the refill of this node's bypass, in tokens per second.
func (r *Room) bypassRate() float64 { return r.rule.Total * bypassRatePart / r.nodes }

// rounding returns the error of Room.total in tokens: the time until a bucket is full has whole nanoseconds.
func (r *Rule) rounding() float64 { return 2*r.Total*seconds(1) + 1e-12*r.Burst }

// Remaining returns the highest cost that Admits accepts.
func (r *Room) Remaining() limit.Amount {
	total := r.total + r.rule.rounding()
	reserve := r.rule.reserve()
	if total >= r.rule.Burst {
		return limit.Amount(r.rule.Burst)
	}
	// With x = √used after the request: burst × (x² - used) + reserve × x = total.
	x := (math.Sqrt(reserve*reserve+4*r.burst*max(0, total+r.burst*r.used)) - reserve) / (2 * r.burst)
	return limit.Amount(max(0, total-reserve*min(1, x), r.bypassAfter(0)))
}

// RetryAfter returns the first time from earliest on at which Admits accepts some tokens, if there are no
// other requests. For a capacity per hour, it is at most about 0.2 s too late.
func (r *Room) RetryAfter(earliest limit.Span, tokens float64) limit.Span {
	const halvings = 14
	early := seconds(earliest)
	if r.admitsAfter(early, tokens) {
		return earliest
	}
	late := (min(r.rule.Burst, tokens+r.rule.reserve()) - r.total) / r.rule.Total
	if end := r.recovered * (1 - 1e-9); early < end && end < late && r.admitsAfter(end, tokens) {
		late = end // the bypass shrinks then
	}
	for range halvings {
		if middle := (early + late) / 2; r.admitsAfter(middle, tokens) {
			late = middle
		} else {
			early = middle
		}
	}
	return spanOf(late)
}

// Claim announces tokens that a request is about to take from the total bucket, and returns those that
// concurrent requests have announced. Requests look at the bucket before they charge it, so two of them
// would otherwise get the same tokens. Release the claim after the charge, with negative tokens.
func (c *Capacity) Claim(tokens limit.Amount) (others limit.Amount) {
	return limit.Amount(c.claimed.Add(int64(tokens))) - tokens
}
