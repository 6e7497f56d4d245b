package match

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
)

// complete finishes the charge of a limit with overrides, rate.from or a table, and reports whether to keep it.
func (m *Matcher) complete(l *policy.CompiledLimit, c *Charge) (keep bool) {
	if l.Table != nil && m.in.Lacks(l.Table.Table) {
		return m.withoutTable(l, c)
	}
	m.selectRate(l, c)
	if l.Credits != nil {
		m.addCredits(l, c)
	}
	return true
}

// selectRate gives a charge the rate of its client: that of an override, and the numbers of rate.from.
func (m *Matcher) selectRate(l *policy.CompiledLimit, c *Charge) {
	from := l.From
	if l.PausedQuota() != nil {
		c.Quota = l.PausedQuota()
	}
	m.override, m.failures = l.Select(m.parts, &m.in, m.failures[:0])
	if m.override >= 0 {
		e := l.Exception(m.override)
		c.apply(e)
		from = e.From
		if e.ForgetsUsage && l.From != nil {
			m.setBillDay(l.From, c)
		}
	}
	if from != nil {
		var terms *policy.Terms
		terms, m.failures = from.For(m.Now, &m.in, m.failures)
		c.setTerms(terms)
		if c.Deny && c.Quota.Paused { // a quota of 0 has no counter, but its client is billed
			c.Deny = false
			c.Unlimited = true
			if from.Rule.IsLong() { // a shorter rate is billed in the periods of the limit's own
				m.setBillDay(from, c)
			}
		}
	}
	m.failed += len(m.failures)
}

// allowRefund lets a denied client have a refund. If its key has an empty value, as without a row, the refund would not reach
// its bill.
func (m *Matcher) allowRefund(l *policy.CompiledLimit, c *Charge) {
	lacksTable := l.Table != nil && m.in.Lacks(l.Table.Table)
	c.Refundable = !lacksTable && !m.Reserves && !l.Quota.InFlight && !slices.Contains(m.parts, "")
	if c.Refundable && l.From != nil {
		m.setBillDay(l.From, c)
	}
}

func (m *Matcher) setBillDay(from *policy.From, c *Charge) {
	day, err := from.Day(&m.in)
	if err != nil {
		m.failures = append(m.failures, policy.Failure{Source: from.StartDay.Source(), Err: err})
	}
	c.BillDay = uint8(day)
}

func (c *Charge) setTerms(t *policy.Terms) {
	c.Quota = &t.Quota
	c.Rule = t.Rule
	c.Deny = t.Rule == nil
}

// withoutTable completes the charge of a limit whose table is missing, and reports whether to keep it. Paying clients must
// not look like unknown ones, so no row decides: onUnreachable decides an Exact limit, and the others admit. It bills a client that it can identify.
func (m *Matcher) withoutTable(l *policy.CompiledLimit, c *Charge) (keep bool) {
	m.WithoutTable++
	m.failed++
	e, matches := l.Override(m.parts)
	switch {
	case matches && e.Deny && !l.Table.ForCounting:
		c.apply(&e)
	case l.Table.Denies:
		c.Deny = true
		c.Unavailable = true
	case l.Table.ForCounting && !l.Table.Exact:
		return false
	default:
		c.Quota = l.Table.Unlimited
		c.Unlimited = true
		c.WithoutTable = true
		c.Unidentified = l.Table.ForCounting
	}
	return true
}
