package policy

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
)

// FormerName is the name under which a limit began to count, in the namespace of its policy. An empty part has not changed.
type FormerName struct {
	Policy string `json:"policy,omitempty"`
	Limit  string `json:"limit,omitempty"`
}

// CountsName returns the name under which a limit is counted and billed: its former name, or else its own.
func CountsName(p *Policy, l *Limit) Name {
	name := Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name}
	if former := l.Formerly; former != nil {
		name.Policy = cmp.Or(former.Policy, p.Name)
		name.Limit = cmp.Or(former.Limit, l.Name)
	}
	return name
}

// LimitID returns the ID of a limit, as in Meter.Limit. It is the same for all versions of the limit with the same
// CountsName, on every enforcer. Only algorithm FairShare changes it, and a queue for its rate, because their counters
// have other units.
func LimitID(p *Policy, l *Limit) uint64 {
	name := CountsName(p, l)
	text := joinParts(nil, []string{name.Namespace, name.Policy, name.Limit})
	if l.Algorithm == FairShare {
		text = append(text, FairShare...)
	}
	if l.QueuesForSharedRate() {
		text = append(text, " with a queue"...)
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// claimCounts reports a limit that has the counts of an earlier one.
func (c *compiler) claimCounts(f *faults, field string, p *Policy, l *Limit) {
	name := CountsName(p, l)
	if other, taken := c.claims[name]; taken {
		f.add(field+".formerly", "the limits %s/%s and %s/%s would both have the counts of %s/%s: rename or remove one of them, or correct its formerly",
			other.Policy, other.Limit, p.Name, l.Name, name.Policy, name.Limit)
	}
	if c.claims == nil {
		c.claims = map[Name]Name{}
	}
	c.claims[name] = Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name}
}
