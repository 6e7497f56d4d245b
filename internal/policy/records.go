package policy

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Records says whether a limit has usage records.
type Records struct {
	Kept bool

	// Reason is for the limit's author, and completes a sentence after "because".
	Reason string
}

// Records decides which limits have usage records, by LimitID. The engine, the status of a policy and explanations all follow it.
//
// A client may move between the rates of a limit, so one override that needs records gives them to all clients.
func (s *Snapshot) Records() map[uint64]Records {
	all := map[uint64]Records{}
	for i := range s.Meters {
		m := &s.Meters[i]
		if known, ok := all[m.Limit]; !ok {
			all[m.Limit] = m.records()
		} else if r := m.records(); r.Kept && !known.Kept {
			all[m.Limit] = r
		}
	}
	for i := range s.Meters {
		if m := &s.Meters[i]; m.CountsPrices() {
			all[s.Meters[m.TotalMeter].Limit] = m.records()
		}
	}
	return all
}

// Records is Snapshot.Records for one policy, in the order of its CountedLimits. It returns the errors of Measure.
func (m *Measurer) Records(p *Policy) ([]Records, error) {
	records, _, err := m.Describe(p)
	return records, err
}

// Describe is like Records, and also says how each limit is counted.
func (m *Measurer) Describe(p *Policy) (records []Records, counting []Counting, err error) {
	m.expressions.compiler.DryRun = true
	m.expressions.begin()
	c := compiler{snapshot: &Snapshot{domains: map[string]*Domain{}}, expressions: &m.expressions}
	if err := c.add(p); err != nil {
		return nil, nil, err
	}
	recordsByID := c.snapshot.Records()
	countingByID := c.snapshot.counting()
	for _, l := range p.CountedLimits() {
		id := LimitID(p, &l)
		records = append(records, recordsByID[id])
		counting = append(counting, countingByID[id])
	}
	return records, counting, nil
}

// records returns what one rate of a limit needs.
func (m *Meter) records() Records {
	switch {
	case m.InFlight:
		return Records{Reason: "it limits requests in flight"}
	case m.Fair != nil:
		return Records{Reason: "it has algorithm FairShare"}
	case m.Sharing == Local:
		return Records{Reason: "it has sharing Local"}
	case m.Quota.Credits:
		return Records{true, "credits never renew"}
	case m.Ban > 0:
		return Records{true, "it has a ban"}
	case m.From == nil && !record.Covers(&m.Params), m.Shadow != nil && !record.Covers(&m.Shadow.Params):
		return Records{Reason: "it refills within a minute"}
	case m.Variant > 0:
		return Records{true, fmt.Sprintf("overrides[%d] %s, which gives records to all clients", m.Variant-1, m.whyCovered())}
	}
	return Records{true, "it " + m.whyCovered()}
}

// whyCovered describes a rate that has From, or for which record.Covers is true.
func (m *Meter) whyCovered() string {
	switch p := &m.Params; {
	case m.ResponseCost:
		return "has a cost from the response"
	case p.ChargesAlways():
		return "has charge Always"
	case p.Algorithm() == decide.Strict:
		return "is strict"
	case p.Period() > limit.Minute:
		return "takes more than a minute to refill"
	case m.From != nil:
		return "has rate.from"
	}
	return "has a rate above 10^9"
}
