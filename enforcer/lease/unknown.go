package lease

import (
	"maps"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Sometimes even the owner cannot decide: the pool lacks its stored records, or the node lacks the table that tells who the
// client is. OnUnreachable then decides, as if the owner were away.

// lacksRecord reports whether a database may know usage of a quota that the pool does not. The rule may be nil.
func (n *Node) lacksRecord(rule *record.Rule) bool {
	return rule != nil && n.records.Lacking() && rule.IsLong()
}

// denyUnknown keeps a request whose cost counts in any case from passing just because its count is unknown. The charge is not
// Unavailable, because the caller would then send the cost again.
func (c *Charge) denyUnknown() {
	if c.OnUnreachable != Admit && !c.Done {
		c.Outcome = Denied
		c.Reading = decide.Reading{RetryAfter: silentAfter}
	}
}

// lackingGrant is the answer of an owner that lacks the record. Earlier releases take it for that of a deleted limit.
func lackingGrant(a *Ask) Grant {
	g := fullGrant(a, 0)
	g.Retry = maxDenial
	return g
}

// ownerLacks reports whether a Grant comes from lackingGrant.
func (g *Grant) ownerLacks() bool { return g.ownerFull() && g.Left == 0 && g.Retry > g.Deny }

// shares has one standalone bucket for each limit whose clients this node cannot tell apart.
type shares struct {
	mu      sync.Mutex
	byLimit map[uint64]*share
}

type share struct {
	*standalone
	endsAt limit.Instant // by then it has refilled what a new one begins with
}

// TakeShare charges a cost to this node's share of a limit, which all clients use together, and reports whether it had the
// tokens. It reads only ID.Limit, Params and Cost.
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

// HasShare returns what TakeShare would, and charges nothing.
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
		poolSize := n.view.Load().poolSize
		s = &share{standalone: newStandalone(now, c.Params, poolSize, blindShare(c.Params, poolSize))}
		if n.shares.byLimit == nil {
			n.shares.byLimit = map[uint64]*share{}
		}
		n.shares.byLimit[c.ID.Limit] = s
	}
	s.endsAt = now.Add(max(maxShareTime, c.Params.Period()/maxSharePart))
	return s
}
