package lease

import (
	"maps"
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Sometimes even the owner cannot decide: the pool lacks its stored records, or the node lacks the table that tells who the
// client is. OnUnreachable then decides, as if the owner were away.

// lacksRecord reports whether the count of a long limit is unknown, because the database may have records that no node has
// read yet. OnUnreachable then decides. The result is false for a nil rule.
func (n *Node) lacksRecord(rule *record.Rule) bool {
	return rule != nil && n.records.Lacking() && rule.IsLong()
}

// denyUnknown denies a request of a limit with ChargeAlways while the count is unknown, unless OnUnreachable is Admit or
// c.Done is set. It does not set Unavailable, because the caller would then resend a cost that has already been charged.
func (c *Charge) denyUnknown() {
	if c.OnUnreachable != Admit && !c.Done {
		c.Outcome = Denied
		c.Reading = decide.Reading{RetryAfter: silentAfter}
	}
}

// lackingGrant returns the answer of an owner that does not know the count, because stored records have not been read yet.
// The asking node then decides standalone.
func lackingGrant(a *Ask) Grant {
	g := fullGrant(a, 0)
	g.Retry = maxDenial
	return g
}

// ownerLacks reports whether the Grant says that the owner does not know the count, because stored records are still unread.
func (g *Grant) ownerLacks() bool { return g.ownerFull() && g.Left == 0 && g.Retry > g.Deny }

// shares has one standalone bucket for each limit whose clients this node cannot tell apart.
type shares struct {
	mu      sync.Mutex
	byLimit map[uint64]*share
}

type share struct {
	*standalone
	endsAt limit.Instant // by then the bucket has refilled as many tokens as a new one starts with, so it can be dropped
}

// TakeShare decides a request whose client cannot be identified, because this node lacks the table of customers. All such
// requests of a limit use one local bucket with 1/N of the rate, in a pool of N nodes. TakeShare charges the cost if that
// bucket has the tokens, and reports whether it did. It reads only ID.Limit, Params and Cost.
func (n *Node) TakeShare(now limit.Instant, c *Charge) bool {
	n.shares.mu.Lock()
	defer n.shares.mu.Unlock()
	s := n.shareLocked(now, c)
	next, admitted := s.params.Take(s.state, now, c.Cost)
	if admitted {
		s.state = next
	}
	return admitted
}

// HasShare reports whether the local bucket for a limit's unidentified clients has the tokens for c. Unlike TakeShare, it
// charges nothing.
func (n *Node) HasShare(now limit.Instant, c *Charge) bool {
	n.shares.mu.Lock()
	defer n.shares.mu.Unlock()
	s := n.shareLocked(now, c)
	_, admitted := s.params.Take(s.state, now, c.Cost)
	return admitted
}

func (n *Node) shareLocked(now limit.Instant, c *Charge) *share {
	s := n.shares.byLimit[c.ID.Limit]
	if s == nil || now >= s.endsAt || *s.limit != *c.Params {
		maps.DeleteFunc(n.shares.byLimit, func(_ uint64, old *share) bool { return now >= old.endsAt })
		poolSize := n.view.Load().sharers
		s = &share{standalone: newStandalone(now, c.Params, poolSize, blindShare(c.Params, poolSize))}
		if n.shares.byLimit == nil {
			n.shares.byLimit = map[uint64]*share{}
		}
		n.shares.byLimit[c.ID.Limit] = s
	}
	s.endsAt = now.Add(max(maxShareTime, c.Params.Period()/maxSharePart))
	return s
}
