package hold

import "github.com/sluice-dev/sluice/internal/limit"

// SetKeepAbandoned sets how long after its grant a slot stays taken if it is settled with the remark Abandoned. The map is
// keyed by limit ID, and replaces the previous one.
func (n *Node) SetKeepAbandoned(times map[uint64]limit.Span) { n.abandonedTimes = times }

// keepAbandoned keeps a slot taken until its work is presumably done, which is a fixed time after its grant (see
// SetKeepAbandoned). It returns false if the hold should end now.
//
// A Put does not say when a slot was granted. So after a hand-over, the time counts from the hand-over. That can only keep the
// slot taken for longer, so it never favours the client.
func (n *Node) keepAbandoned(now limit.Instant, r *hold) bool {
	if !r.slot || len(r.parts) == 0 {
		return false
	}
	keep, ok := n.abandonedTimes[r.parts[0].Counter.Limit]
	if !ok || now.Sub(r.since) >= keep {
		return false
	}
	next := *r
	next.parts = r.parts[:1] // leaves room for the mark
	next.terms.abandoned = true
	next.endsAt = r.since.Add(keep)
	next.revision = r.revision + 1
	n.store(&next, self)
	return true
}
