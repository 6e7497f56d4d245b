package record

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// The allowance and the grants of a packed record follow its entries. To save bytes, they name a rule or a writer by the position
// of an entry that has it, beginning with 1. Their times are in seconds, and relative to the end of the last entry's slice.

// position returns that of the last entry that matches, or 0.
func (rs entries) position(matches func(*entry) bool) uint64 {
	i := len(rs)
	for i > 0 && !matches(&rs[i-1]) {
		i--
	}
	return uint64(i)
}

func (rs entries) baseSecond() int64 { return int64(secondOf(rs[len(rs)-1].end)) }

func packSecond(b []byte, t limit.Instant, base int64) []byte {
	return binary.AppendVarint(b, int64(secondOf(t))-base)
}

func (u *unpacker) second(base int64) limit.Instant { return startOf(uint32(base + u.varint())) }

// packAllowance appends the allowance of a record. It drops one that has no tokens, or whose rule no entry has.
func packAllowance(b []byte, r *record) []byte {
	a := &r.allowance
	if a.tokens == 0 {
		return append(b, 0)
	}
	rule := r.entries.position(func(c *entry) bool { return c.rule.equal(a.rule) })
	if rule == 0 {
		return append(b, 0)
	}
	b = appendUvarints(b, rule, uint64(a.epoch), uint64(a.tokens), uint64(a.used))
	b = packSecond(b, a.until, r.entries.baseSecond())
	if a.rule.Params.Algorithm() == decide.Bucket {
		b = packSecond(b, a.grantedAt, r.entries.baseSecond())
	}
	return b
}

func (u *unpacker) allowance(rs entries) (a allowance) {
	rule := u.uvarint()
	if rule == 0 {
		return a
	}
	a.rule = rs[rule-1].rule
	a.epoch = uint32(u.uvarint())
	a.tokens = limit.Amount(u.uvarint())
	a.used = limit.Amount(u.uvarint())
	a.until = u.second(rs.baseSecond())
	if a.rule.Params.Algorithm() == decide.Bucket {
		a.grantedAt = u.second(rs.baseSecond())
	}
	return a
}

// packGrants appends the grants of a record. They need no stamps, because they have been delivered.
func packGrants(b []byte, r *record) []byte {
	b = binary.AppendUvarint(b, uint64(len(r.grants)))
	for i := range r.grants {
		g := &r.grants[i]
		writer := r.entries.position(func(c *entry) bool { return c.writer == g.writer })
		b = appendUvarints(b, uint64(g.serial), uint64(g.tokens), writer)
		if writer == 0 {
			b = binary.AppendUvarint(b, g.writer)
		}
		b = packSecond(b, g.until, r.entries.baseSecond())
	}
	return b
}

// grants appends the packed grants to out.
func (u *unpacker) grants(out []grant, rs entries) []grant {
	for range u.uvarint() {
		g := grant{serial: uint32(u.uvarint()), tokens: limit.Amount(u.uvarint())}
		if writer := u.uvarint(); writer != 0 {
			g.writer = rs[writer-1].writer
		} else {
			g.writer = u.uvarint()
		}
		g.until = u.second(rs.baseSecond())
		out = append(out, g)
	}
	return out
}
