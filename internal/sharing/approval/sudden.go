package approval

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// This file says when a large limit asks its owner: while a client is faster than gossip. Each node lets a client use its free
// part of the burst within suddenTime, and asks for the tokens beyond that.

// Use is some tokens of one client.
type Use struct {
	Key    limit.Key
	Tokens limit.Amount
	Burst  limit.Amount // of that client; only large limits need it
}

// counterKey returns the key of the owner's counter for a use. A large limit has one for each quota of a client, because the
// tokens that were approved before a top-up would otherwise count against what is left after it. Their keys differ only in Hi.
func (r *Rule) counterKey(u Use) limit.Key {
	if r.large {
		u.Key.Hi ^= uint64(u.Burst)
	}
	return u.Key
}

// pace is a bucket for the free part of one client. A client takes the place of another one that has the same position. Parallel
// requests may overwrite each other's update, which frees only one more request for each core.
type pace struct {
	client atomic.Uint64 // the other half of its key
	fullAt atomic.Int64  // an Instant
}

// paces has the paces of the latest clients.
type paces [pacePlaces]pace

// after returns how long the bucket of a client needs to refill after a use, if all parts of the burst are free within suddenTime.
func (ps *paces) after(now limit.Instant, r *Rule, u Use, parts limit.Amount) limit.Span {
	free := max(1, max(u.Burst, r.leastBurst())/parts)
	refill := limit.Span(float64(suddenTime) * min(2, float64(u.Tokens)/float64(free)))
	if p := &ps[u.Key.Lo%pacePlaces]; p.client.Load() == u.Key.Hi {
		refill += max(0, limit.Instant(p.fullAt.Load()).Sub(now))
	}
	return min(refill, 2*suddenTime)
}

// add counts a use, and returns the result of after.
func (ps *paces) add(now limit.Instant, r *Rule, u Use, parts limit.Amount) limit.Span {
	refill := ps.after(now, r, u, parts)
	p := &ps[u.Key.Lo%pacePlaces]
	p.fullAt.Store(int64(now.Add(refill)))
	p.client.Store(u.Key.Hi)
	return refill
}

// leastBurst returns the tokens from which a bucket with a smaller burst gets its free part. Otherwise its steady clients would ask.
func (r *Rule) leastBurst() limit.Amount {
	p := r.params
	if p.Algorithm() != decide.Bucket {
		return 0
	}
	return limit.Amount(float64(p.Requests()) * float64(leastBurstTime) / float64(p.Per()))
}

func (n *Node) nodes() limit.Amount { return limit.Amount(len(n.view.Load().peers) + 1) }

// IsSudden reports whether a use exceeds the client's free part at this node, so that the owner should approve it.
func (n *Node) IsSudden(now limit.Instant, r *Rule, u Use) bool {
	return n.charges.after(now, r, u, freePart*n.nodes()) > suddenTime
}

// CountUse notes a use that this node's copy admits. Denied requests do not count, so a flood causes few questions.
func (n *Node) CountUse(now limit.Instant, r *Rule, u Use) {
	n.charges.add(now, r, u, freePart*n.nodes())
}

// isSuddenRefund counts a refund, and reports whether the owner needs it. The refunds for one node's burst may be spread over all
// nodes, so each has a smaller free part.
func (n *Node) isSuddenRefund(now limit.Instant, r *Rule, u Use) bool {
	return n.refunds.add(now, r, u, freePart*n.nodes()*n.nodes()) > suddenTime
}
