package policy

import (
	"fmt"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// An override that has ended keeps its position and its meter, so that counters and holds can still name it. It only matches
// no client. Requests never look at the time: a document is compiled again whenever one of its overrides ends.

// End returns when an override ends, or limit.Never.
func (o *Override) End() (limit.Instant, error) {
	if o.Until == "" {
		return limit.Never, nil
	}
	t, err := time.Parse(time.RFC3339, strings.ToUpper(o.Until))
	switch {
	case err != nil:
		return limit.Never, fmt.Errorf("%.50q: write a date, a time and its zone, such as 2027-03-01T18:00:00Z", o.Until)
	case t.Year() < 2000 || t.Year() > 2200:
		return limit.Never, fmt.Errorf("%q: use a year from 2000 to 2200", o.Until)
	}
	return limit.InstantOf(t), nil
}

// hasEnded reports whether an override has ended by the time of the snapshot. Otherwise it notes when it will.
func (c *compiler) hasEnded(f *faults, field string, o *Override) bool {
	end, err := o.End()
	if err != nil {
		f.addErr(field+".until", err)
	}
	s := c.snapshot
	if end > s.Time {
		s.NextEnd = min(s.NextEnd, end)
	}
	return end <= s.Time
}

// endOfRestriction returns Exception.Until for an override with the quota q, which is nil if it is invalid.
func endOfRestriction(o *Override, q, ofLimit *request.Quota) limit.Instant {
	end, _ := o.End() // hasEnded has reported any error
	if end == limit.Never || q == nil || o.Unlimited {
		return 0
	}
	rate := func(q *request.Quota) float64 { return float64(q.Requests) / float64(q.Per) }
	if isRaise := !o.Deny && q.Burst > ofLimit.Burst && rate(q) >= rate(ofLimit); isRaise {
		return 0
	}
	return end
}

func (s *Snapshot) noteEnd(meter int, o *Override) {
	if s.endedAt == nil {
		s.endedAt = map[int]limit.Instant{}
	}
	s.endedAt[meter], _ = o.End() // hasEnded has reported any error
}

// EndedAt returns 0, unless a meter belongs to an override whose time is over.
func (s *Snapshot) EndedAt(meter int) limit.Instant { return s.endedAt[meter] }

// At returns the snapshot for a later time. That is s itself, unless an override has ended by then.
func (s *Snapshot) At(now limit.Instant) *Snapshot {
	if now < s.NextEnd {
		return s
	}
	later, _ := (&Compiler{Tables: s.Tables, Now: now}).Compile(s.Document) // it has compiled before
	return later
}

// EndedOverrides describes the overrides of a policy that have ended. It also returns when the next one ends, or limit.Never.
func (p *Policy) EndedOverrides(now limit.Instant) (ended []string, next limit.Instant) {
	next = limit.Never
	for i := range p.Limits {
		for j := range p.Limits[i].Overrides {
			o := &p.Limits[i].Overrides[j]
			if end, _ := o.End(); end <= now {
				ended = append(ended, fmt.Sprintf("overrides[%d] of the limit %s ended at %s: remove it", j, p.Limits[i].Name, o.Until))
			} else {
				next = min(next, end)
			}
		}
	}
	return ended, next
}
