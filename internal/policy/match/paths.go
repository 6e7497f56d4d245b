package match

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// A path can have several readings too, see canonical.OtherPaths. As for the query, a limit applies if any reading meets its
// conditions, with the highest cost and the strictest rate of those readings. But a path adds no key: the first reading that
// meets the conditions gives the keys, and that of request.HTTP comes first. So /cart;jsessionid=1 is charged only once.
//
// The further readings have budgets of their own, one for each mode, and never cause a refusal. If one would be refused for
// its query, or the budget cannot even begin it, the limit denies the request.

// paths is the state of the readings of one request's path.
type paths struct {
	sent    *request.HTTP // with the usual reading; valid only if there are others
	current request.HTTP  // the same with one of the others

	enforcedWork, shadowWork expression.Budget
}

// beginRequest makes the expressions read a request, which may be nil.
func (m *Matcher) beginRequest(domain *policy.Domain, h *request.HTTP) {
	m.in.HTTP = h
	m.in.KeepRow()
	m.readings.OtherPaths = nil
	if h != nil && h.AmbiguousPath && domain.Lookups().Uses(expression.Path) {
		m.paths = paths{sent: h, current: *h}
		m.readings.OtherPaths = canonical.OtherPaths(h.RawPath)
	}
}

// otherPaths returns the further readings of the path that matter to a limit.
func (m *Matcher) otherPaths(l *policy.CompiledLimit) []string {
	if !l.ReadsPath() {
		return nil
	}
	return m.readings.OtherPaths
}

func (m *Matcher) readsOtherPath() bool { return m.in.HTTP == &m.paths.current }

func keyReadsPath(l *policy.CompiledLimit) bool {
	return slices.ContainsFunc(l.Key, func(part *expression.String) bool { return part.Lookups().Uses(expression.Path) })
}

// useOtherPath makes the expressions read another path, until useSentPath.
func (m *Matcher) useOtherPath(path string) {
	m.paths.current.Path = path
	m.in.HTTP = &m.paths.current
	m.in.KeepRow() // the key of a table may read the path
}

func (m *Matcher) useSentPath() {
	if m.readsOtherPath() {
		m.in.HTTP = m.paths.sent
		m.in.KeepRow()
	}
}

// applyOtherPaths follows applyPath for the usual reading of the path. The limit's charges begin at first.
func (m *Matcher) applyOtherPaths(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge, first int) []Charge {
	if !l.ReadsPath() || len(out) > first && out[first].Doubt.Refuses() {
		return out
	}
	failed := m.failed
	withoutTable := m.WithoutTable
	unreadable := m.unreadable
	noteName := m.NoteName
	m.in.Budget = m.work(l, true)
	for _, path := range m.readings.OtherPaths {
		m.useOtherPath(path)
		keys := len(out)
		if keys > first {
			m.NoteName = nil // this reading's keys are not charged
		}
		affordable := m.in.Budget.Spend(max(minReadingSteps, l.Work.Steps(&m.in)))
		if affordable {
			out = m.applyPath(l, cost, descriptor, out)
		}
		if !affordable || len(out) > keys && out[keys].Doubt.Refuses() {
			m.failed++
			out = append(out[:first], denial(l, descriptor))
			break
		}
		if keys > first {
			tighten(out[first:], keys-first)
			out = out[:keys]
		}
	}
	m.useSentPath()
	m.in.Budget = &m.budget
	m.NoteName = noteName
	m.unreadable = unreadable
	m.failed = min(m.failed, failed+1) // metrics count requests, not readings
	m.WithoutTable = min(m.WithoutTable, withoutTable+1)
	return out
}

// denial returns a charge that denies the request without giving a reason.
func denial(l *policy.CompiledLimit, descriptor int) Charge {
	c := Refused(l, nil)
	c.Doubt = nil
	c.Descriptor = descriptor
	return c
}

// tighten gives the first n charges of a limit the highest cost and the strictest rate of the others, which are those of another
// path. The rate of a key that both paths have applies only to that key.
func tighten(charges []Charge, n int) {
	chargeHighest(charges)
	kept := charges[:n]
	for _, other := range charges[n:] {
		same := slices.IndexFunc(kept, func(c Charge) bool { return c.Key == other.Key })
		for i := range kept {
			if same < 0 || same == i {
				kept[i].tightenTo(other)
			}
		}
	}
}

// tightenTo takes the rate of another charge if that is stricter. It keeps the client.
func (c *Charge) tightenTo(other Charge) {
	if other.Doubt != nil && other.Doubt.InvalidCost != "" {
		c.Doubt = cmp.Or(c.Doubt, new(request.Doubt))
		c.Doubt.InvalidCost = other.Doubt.InvalidCost
	}
	if c.Deny || !other.isStricter(c) {
		return
	}
	if other.Key != (limit.Key{}) { // a denial of the whole request has none
		other.Key = c.Key
	}
	if other.OffersCredits() {
		other.Credits = c.Credits
	}
	other.Doubt = c.Doubt
	*c = other
}
