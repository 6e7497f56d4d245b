package match

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// A request that servers read in several ways pays for its most expensive reading. A limit applies if any reading meets its
// conditions. It charges the highest cost of those readings to each of their keys, at the strictest rate that the key has.
//
// If a client spells a field differently, one reading lacks that field. An empty key from that reading counts only if there is
// no other key. Otherwise all clients that send UserName would share one counter of a limit that reads username.
//
// The readings after the first have budgets of their own, one for each mode. So a long list neither makes the expressions of
// other limits fail, nor lets a shadow limit cause a refusal.

const (
	// maxKeys is how many keys of one limit a request may have. Larger: one request takes more memory and messages.
	maxKeys = 8

	// minReadingSteps is the least that a further reading costs, which allows maxReadings of them.
	minReadingSteps = 50
	maxReadings     = expression.MaxCallCost / 2 / minReadingSteps
)

//nolint:gochecknoglobals // constants
var (
	tooManyKeys = tooManyValues("Its parameters give more than " + strconv.Itoa(maxKeys) + " different keys. Send fewer values in each request.")
	tooMuchWork = tooManyValues("Its parameters have too many combinations of values. Send shorter lists.")
)

func tooManyValues(detail string) *request.Refusal {
	return &request.Refusal{Status: badRequest, Detail: detail, OfValue: true, Reason: request.TooManyValues}
}

// applyOtherReadings follows the first call of applyReading for a limit, whose charges begin at first.
func (m *Matcher) applyOtherReadings(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge, first int) []Charge {
	var sure keySet
	if len(out) > first {
		m.noteKey(&out[first])
		sure[0] = m.isKeySure()
	}
	budget := m.in.Budget
	work := m.work(l, m.readsOtherPath())
	failed := m.failed
	withoutTable := m.WithoutTable
	m.in.Budget = work
	var why *request.Refusal
	for why == nil && m.readings.Next() {
		before := len(out)
		steps := max(minReadingSteps, l.Work.Steps(&m.in))
		out = m.applyReading(l, cost, descriptor, out)
		if len(out) > before {
			steps += m.keySteps()
			var at int
			out, at = m.mergeLast(out, first)
			sure[at-first] = sure[at-first] || m.isKeySure()
		}
		work.Spend(steps)
		if work.Exceeded() {
			why = tooMuchWork
		} else if len(out)-first == len(sure) {
			why = tooManyKeys
		}
	}
	m.in.Budget = budget
	m.failed = min(m.failed, failed+1) // metrics count requests, not readings
	m.WithoutTable = min(m.WithoutTable, withoutTable+1)
	chargeHighest(out[first:])
	out = out[:first+sure.keep(out[first:])]
	if len(out)-first > maxKeys {
		why = tooManyKeys
	}
	if why != nil {
		m.readings.Reset()
		m.invalid = expression.Lookup{}
		return append(out[:first], m.refuse(l, descriptor, why))
	}
	return out
}

// work returns the budget for the further readings of a limit.
func (m *Matcher) work(l *policy.CompiledLimit, ofOtherPath bool) *expression.Budget {
	switch {
	case ofOtherPath && l.Shadow():
		return &m.paths.shadowWork
	case ofOtherPath:
		return &m.paths.enforcedWork
	case l.Shadow():
		return &m.shadowWork
	}
	return &m.enforcedWork
}

// isKeySure reports whether the last key counts even if other readings have keys too.
func (m *Matcher) isKeySure() bool {
	return !m.readings.OverlooksField() || !slices.Contains(m.parts, "")
}

// keySet marks the charges of one limit whose keys are sure. It has room for the others too.
type keySet [4 * maxKeys]bool

// keep moves the marked charges to the front, and returns their number. If none is marked, it keeps all.
func (s *keySet) keep(charges []Charge) (n int) {
	for i := range charges {
		if s[i] {
			charges[n] = charges[i]
			n++
		}
	}
	return cmp.Or(n, len(charges))
}

// mergeLast merges the last charge into an earlier one with the same key, if there is one from first on. It also returns the
// position of that key.
func (m *Matcher) mergeLast(out []Charge, first int) (_ []Charge, at int) {
	last := len(out) - 1
	c := &out[last]
	for i := first; i < last; i++ {
		same := &out[i]
		if same.Key != c.Key {
			continue
		}
		cost := max(same.Cost, c.Cost)
		awaited := same.Awaited || c.Awaited
		if c.isStricter(same) {
			c.Doubt = same.Doubt
			*same = *c
		}
		same.Cost = cost
		same.Awaited = awaited
		return out[:last], i
	}
	m.noteKey(c)
	return out, last
}

// noteKey copies the last key to its charge, if an evaluation without readings may find another one.
func (m *Matcher) noteKey(c *Charge) {
	if !m.keyVaries {
		return
	}
	c.Doubt = &request.Doubt{Key: slices.Clone(m.parts)}
	for i, part := range m.parts {
		c.Doubt.Key[i] = strings.Clone(part)
	}
}

// isStricter compares the rates of two charges of one limit. Of equal ones, that with fewer credits wins, and then the limit's own rate.
func (c *Charge) isStricter(other *Charge) bool {
	byRate := cmp.Or(cmp.Compare(c.rate(), other.rate()), cmp.Compare(c.Quota.Burst, other.Quota.Burst))
	return cmp.Or(byRate, cmp.Compare(c.Credits.Bought(), other.Credits.Bought()), cmp.Compare(c.Meter, other.Meter)) < 0
}

// rate returns the tokens in a nanosecond, or the slots. Deny has the lowest rate, and Unlimited the highest.
func (c *Charge) rate() float64 {
	if q := c.Quota; q.Per > 0 && !q.InFlight {
		return float64(q.Requests) / float64(q.Per)
	}
	return float64(c.Quota.Requests)
}

// chargeHighest gives the charges of one limit the highest of their costs. If one awaits the response, all do.
func chargeHighest(charges []Charge) {
	if len(charges) == 0 {
		return
	}
	cost := charges[0].Cost
	awaited := false
	for i := range charges {
		cost = max(cost, charges[i].Cost)
		awaited = awaited || charges[i].Awaited
	}
	if awaited {
		cost = 0
	}
	for i := range charges {
		charges[i].Cost = cost
		charges[i].Awaited = awaited
	}
}

// ResponseCost returns the response cost of a limit for the most expensive reading. It fails only if that of each reading does.
func ResponseCost(l *policy.CompiledLimit, in *expression.Input) (int64, error) {
	in.Prices = l.Prices
	first, err := tokensAfterResponse(l, in)
	hasOtherPaths := in.HTTP != nil && in.HTTP.AmbiguousPath && l.ReadsPath()
	lookups := l.ResponseCost.Lookups()
	if !hasOtherPaths && !l.Reads.JSON && !l.Reads.Descriptor && !lookups.Uses(expression.Query) && !lookups.Uses(expression.Method) {
		return first, err
	}
	in.Readings = new(expression.Readings)
	highest := highestResponseCost(l, in)
	if hasOtherPaths {
		sent := in.HTTP
		other := *sent
		in.HTTP = &other
		for _, other.Path = range canonical.OtherPaths(sent.RawPath) {
			highest = max(highest, highestResponseCost(l, in))
		}
		in.HTTP = sent
	}
	if highest < 0 {
		return first, err
	}
	return highest, nil
}

// highestResponseCost tries the readings of the method, the query and the body. It returns -1 if none meets the conditions and has a cost.
func highestResponseCost(l *policy.CompiledLimit, in *expression.Input) int64 {
	highest := int64(-1)
	for range maxReadings + 1 { // Match has refused a request with more
		if meetsConditions(l, in) {
			if n, err := tokensAfterResponse(l, in); err == nil {
				highest = max(highest, n)
			}
		}
		if !in.Readings.Next() {
			break
		}
	}
	return highest
}

func tokensAfterResponse(l *policy.CompiledLimit, in *expression.Input) (int64, error) {
	n, err := l.ResponseCost.Tokens(in)
	if n > 0 || err != nil {
		return n, err
	}
	if _, _, fromClient := l.ResponseCost.NotPositive(in); fromClient {
		return 1, nil
	}
	return 0, nil
}

func meetsConditions(l *policy.CompiledLimit, in *expression.Input) bool {
	return !slices.ContainsFunc(l.When, func(when *expression.Bool) bool {
		holds, err := when.Eval(in)
		return !holds && err == nil
	})
}
