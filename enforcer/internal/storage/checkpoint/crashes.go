package checkpoint

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

const (
	// closeCrashes is the time within which a second crash counts as part of the first one.
	closeCrashes = limit.Minute

	// restoreShare bounds the time that a running enforcer spends on restores, to one in so many parts. The peers of an overloaded
	// pool may seem to crash again and again.
	restoreShare = 20
)

// crashes notices that the pool may have lost both copies of some records. A false alarm only costs a merge without effect.
type crashes struct {
	owners   []pool.Member // the other enforcers that kept records at the last look
	moving   bool          // some records had only one copy then
	lastAt   limit.Instant // of the last crash
	cutOffAt limit.Instant // of the last hand-over that was cut off

	isOwed    bool // a restore
	notBefore limit.Instant
}

// watch compares the pool with that of the last call. CutOffAt is as in record.Node.
func (c *crashes) watch(now limit.Instant, m *engine.Members, cutOffAt limit.Instant) {
	others := otherEnforcers(m)
	for _, old := range c.owners {
		stillRuns := func(p pool.Member) bool { return p.Name == old.Name && p.Incarnation == old.Incarnation }
		if slices.ContainsFunc(others, stillRuns) {
			continue
		}
		c.isOwed = c.isOwed || c.moving || c.lastAt != 0 && now.Sub(c.lastAt) < closeCrashes
		c.lastAt = now
	}
	c.isOwed = c.isOwed || cutOffAt > c.cutOffAt
	c.cutOffAt = max(c.cutOffAt, cutOffAt)
	c.owners = slices.DeleteFunc(others, func(p pool.Member) bool { return !p.Owns }) // a stopping one may vanish
	c.moving = m.MovingRecords
}

func (c *crashes) restoreSoon(now limit.Instant) {
	c.isOwed = true
	c.pause(now, retryTime)
}

func (c *crashes) isDue(now limit.Instant) bool { return c.isOwed && now >= c.notBefore }

func (c *crashes) pause(now limit.Instant, d limit.Span) { c.notBefore = now.Add(d) }

// restored notes a restore that has lasted from began to now.
func (c *crashes) restored(began, now limit.Instant) {
	c.isOwed = false
	c.pause(now, max(retryTime, restoreShare*now.Sub(began)))
}

// otherEnforcers returns the reachable peers that are not guests.
func otherEnforcers(m *engine.Members) []pool.Member {
	return slices.DeleteFunc(slices.Clone(m.Peers), func(p pool.Member) bool { return p.Guest || !p.Reachable })
}
