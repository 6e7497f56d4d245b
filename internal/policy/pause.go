package policy

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/request"
)

// In a paused Document, each enforced limit counts as in mode Shadow, and its quotas have Paused. But an override with deny is
// access control, and stays enforced. So its limit must go on refusing what it cannot read: otherwise a denied client could
// pass by sending its name twice.

// pausedMode is the mode of an enforced limit while a paused document is compiled. Unlike Shadow, it keeps the limit's ID and
// counters, so nodes agree on them although they get the switch one after another.
const pausedMode = "Paused"

func (l *Limit) onlyCounts() bool { return l.Mode == Shadow || l.Mode == pausedMode }

// ModeOf returns the mode in which a limit of the document counts.
func (d *Document) ModeOf(l *Limit) string {
	if d.Paused {
		return Shadow
	}
	return cmp.Or(l.Mode, Enforce)
}

// pausedLimit compiles a limit of a paused document.
func (c *compiler) pausedLimit(f *faults, field string, p *Policy, l *Limit) *CompiledLimit {
	if l.Mode != "" && l.Mode != Enforce {
		return c.limit(f, field, p, l)
	}
	paused := *l
	paused.Mode = pausedMode
	out := c.limit(f, field, p, &paused)
	for i := out.Meter; i < len(c.snapshot.Meters); i++ {
		c.snapshot.Meters[i].Quota.Paused = true
	}
	for _, o := range out.overrides.list() {
		if q := o.exception.Quota; q != nil {
			q.Shadow = !o.exception.Deny
			q.Paused = !o.exception.Deny
		}
	}
	if out.Table != nil {
		out.Table.Unlimited.Paused = true
	}
	if slices.ContainsFunc(out.overrides.list(), blocks) {
		out.overrides.pausedQuota = out.Quota
		out.Quota = out.Quota.Enforced()
	}
	return out
}

// PausedQuota returns nil unless the limit is paused. It then describes its own rate, and Quota only its refusals.
func (l *CompiledLimit) PausedQuota() *request.Quota {
	switch {
	case l.Quota.Paused:
		return l.Quota
	case l.overrides != nil:
		return l.overrides.pausedQuota
	}
	return nil
}

// OnlyCounts reports whether the limit admits a client that has used up its quota: it is in mode Shadow, or paused.
func (l *CompiledLimit) OnlyCounts() bool { return l.Shadow() || l.PausedQuota() != nil }
