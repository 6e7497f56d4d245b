package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// standalone is a node's own bucket for one counter while it cannot reach the owner. The bucket
// gets 1/N of the rate in a pool of N nodes. It starts with firstShare.
type standalone struct {
	params     decide.Params
	state      decide.State
	limit      *decide.Params
	whole      decide.State // the admitted tokens, counted by the whole limit
	unreported limit.Amount // admitted, and not in an Ask yet
	reported   limit.Amount // in an Ask that the owner has not answered
}

// newStandalone returns the bucket by which a node decides while it cannot reach the owner. The bucket has 1/poolSize of the
// rate p, and starts with the given tokens.
func newStandalone(now limit.Instant, p *decide.Params, poolSize, tokens limit.Amount) *standalone {
	s := &standalone{params: p.Part(poolSize), limit: p}
	s.state = s.params.Debit(decide.State{}, now, s.params.Burst()-min(s.params.Burst(), tokens))
	return s
}

// setLimit switches the bucket to this node's share of the rate p. The bucket keeps the tokens that it has left, but no more
// than the argument most. It also keeps a debt. Otherwise each change of a client's plan would admit another request of any
// cost.
func (s *standalone) setLimit(now limit.Instant, p *decide.Params, poolSize, most limit.Amount) {
	left := s.params.Burst().Sub(s.params.Used(s.state, now))
	next := newStandalone(now, p, poolSize, max(0, min(left, most)))
	s.whole = decide.Rescale(s.whole, now, s.limit, p)
	s.params = next.params
	s.state = next.params.Debit(next.state, now, max(0, -left))
	s.limit = p
}

// firstShare returns how many tokens this node starts with when it has to decide without the counter's owner. That is its
// equal part of the last known level, but capped, because other nodes may have used those tokens since. The cap is its part of
// a minute's refill or of 1 % of the burst, whichever is more. If the level is known, the cap is at least one token.
func (n *Node) firstShare(now limit.Instant, sh *shard, h *holder, poolSize limit.Amount) limit.Amount {
	left, known := n.lastLeft(now, sh, h)
	share := blindShare(h.params, poolSize)
	if known {
		share = max(share, 1)
	}
	return min(left/poolSize, share)
}

// blindShare returns the tokens that a node may admit at once without the owner if it knows nothing about a counter. That is
// its equal part of a minute's refill (at most the burst), or of 1 % of the burst if that is more. The share is small
// because the client may already have used up its quota.
func blindShare(p *decide.Params, poolSize limit.Amount) limit.Amount {
	burst := p.Burst()
	return max(burst/maxSharePart, limit.Amount(min(tokens(refillRate(p), maxShareTime)+.5, float64(burst)))) / poolSize
}

// charge counts tokens that were admitted without the owner, and remembers them for a later report. A negative cost refunds
// them.
func (s *standalone) charge(now limit.Instant, cost limit.Amount) {
	s.state, s.whole = s.params.Move(s.state, now, cost), s.limit.Move(s.whole, now, cost)
	s.unreported = max(0, s.unreported.Add(cost))
}

// owed returns how many tokens admitted standalone still have to be reported to the owner. It leaves out those that have since
// refilled or expired, as they would have at the owner. s may be nil.
func (s *standalone) owed(now limit.Instant) limit.Amount {
	if s == nil {
		return 0
	}
	return min(s.unreported, s.params.Used(s.state, now), s.stillCounting(now))
}

// stillCounting returns an upper bound for the tokens admitted standalone that the owner should still charge. The owner
// charges them as if they were used now, so without the bound a client would pay for usage that has expired or been
// refilled.
func (s *standalone) stillCounting(now limit.Instant) limit.Amount {
	switch p := s.limit; {
	case p.Algorithm() == decide.Bucket: // the other nodes have used a part of the refill
		return max(p.Used(s.whole, now), s.params.Burst())
	case p.Algorithm() == decide.Sliding && p.Per() <= slowPeriod: // the owner puts them into the present sub-window
		length, left := subWindow(p, now)
		return p.Used(s.whole, now.Add(left+(subWindows-1)*length))
	}
	return s.limit.Used(s.whole, now)
}
