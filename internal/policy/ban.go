package policy

import (
	"fmt"
	"math"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// minBan is the shortest ban.
const minBan = limit.Second

// banOf returns the length of a limit's ban, or 0 if it has no valid one.
func banOf(l *Limit) limit.Span {
	if l.Ban == "" {
		return 0
	}
	length, calendar, err := ParsePer(l.Ban)
	if err != nil || calendar != 0 || length < minBan {
		return 0
	}
	return length
}

// banTrialOf returns Meter.banTrial. Only the meter of the limit's own rate needs it.
func banTrialOf(p *Policy, l *Limit, variant uint16) uint8 {
	if l.Mode != Shadow || l.Ban == "" || variant != 0 {
		return 0
	}
	return uint8(1 + p.VersionOf(Shadow)%math.MaxUint8)
}

// BanRule returns the rule under which the bans of the meter's limit are recorded, or nil if it has none. The meter must be
// that of the limit's own rate.
func (m *Meter) BanRule() *record.Rule {
	if m.Ban == 0 {
		return nil
	}
	rule := record.NewBan(m.Limit, m.Ban, m.banTrial)
	rule.HasCost = m.OwnCost
	return rule
}

// checkBan reports errors in the ban of a limit.
func checkBan(f *faults, field string, l *Limit) {
	field += ".ban"
	switch {
	case l.Ban == "":
	case banOf(l) == 0:
		f.add(field, "%q: use a duration from 1s to 8784h, such as 10m", l.Ban)
	case l.InFlight != nil || l.Algorithm == FairShare:
		f.add(field, "a ban follows when a client has used up its own rate: remove ban from a limit with inFlight or algorithm FairShare")
	case l.Sharing == Local.String():
		f.add(field, "a ban applies at all enforcers, so it needs their shared count: remove sharing: Local, or use Exact")
	}
}

// banAdvice returns a hint if a client can have only one token after its ban, and otherwise "".
func (m *Meter) banAdvice() string {
	p := m.Params.ChargeWhenAdmitted()
	if m.Ban == 0 || p.Burst() < 2 || p.IsFixed() {
		return ""
	}
	twoTokens := p.Per() // a window may return its tokens one by one
	if p.Algorithm() == decide.Bucket {
		twoTokens = 2 * p.Per() / limit.Span(p.Requests())
	}
	if m.Ban >= twoTokens {
		return ""
	}
	return fmt.Sprintf("the ban can end before two tokens have returned, so the first request after Retry-After takes the last token, "+
		"and begins another ban: make ban longer than %v", twoTokens.Duration().Round(time.Second))
}

// SuspendedBans describes the limits that begin no bans, because a pause has ended less than one of their periods ago. It also
// returns when the first of them bans again, or limit.Never.
func (p *Policy) SuspendedBans(resumedAt, now limit.Instant) (suspended []string, next limit.Instant) {
	next = limit.Never
	for i := range p.Limits {
		l := &p.Limits[i]
		if l.Ban == "" || resumedAt == 0 {
			continue
		}
		params := limitParams(new(faults), "", l) // it has compiled before
		if end := resumedAt.Add(params.Period()); end > now {
			suspended = append(suspended, fmt.Sprintf("the limit %s begins no bans until %s, because its counts may be from when limits were paused",
				l.Name, end.Time().UTC().Format(time.RFC3339)))
			next = min(next, end)
		}
	}
	return suspended, next
}
