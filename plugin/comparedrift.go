package plugin

import "github.com/sluice-dev/sluice/internal/format/ratelimit"

// drift separates the known differences of imported policies from wrong rules. The old limiter charges a
// denied call, and charges a counter for each descriptor that names it. Policies do neither. After such a
// call, the old count is ahead until the window ends.
//
// The map has the counters whose old count may be ahead. A counter leaves it when both limiters admit a
// call with the same rest.
type drift map[string]bool

// follow notes the answers to a call. It returns the descriptors whose statuses differ for another reason,
// and whether drift alone makes the old limiter deny the call.
func (d drift) follow(descriptors []sentDescriptor, before, after *limiterAnswer) (wrong []int, denies bool) {
	times := map[string]int{}
	for _, sent := range descriptors {
		times[sent.counter]++
	}
	for i, sent := range descriptors {
		was := before.Statuses[i]
		is := after.Statuses[i]
		uncharged := times[sent.counter] > 1 || after.OverallCode == overLimit
		switch {
		case was == is:
			if uncharged {
				d[sent.counter] = true // the status of a denied call may show the rest as if it were charged
			} else {
				delete(d, sent.counter)
			}
		case is.isBehind(was) && (uncharged || d[sent.counter]):
			d[sent.counter] = true
			denies = denies || was.Code != is.Code
		default:
			wrong = append(wrong, i)
		}
	}
	return wrong, denies
}

// isBehind reports whether two statuses have the same limit, and the count of s is not higher.
func (s descriptorStatus) isBehind(other descriptorStatus) bool {
	return s.CurrentLimit == other.CurrentLimit && s.LimitRemaining >= other.LimitRemaining && (s.Code != overLimit || other.Code == overLimit)
}

// alignWith removes the differences in how the old limiter and a policy describe the same limit. The rule
// may be nil.
func (s *descriptorStatus) alignWith(old descriptorStatus, rule *ratelimit.Rule) {
	switch requests := s.CurrentLimit.RequestsPerUnit; {
	case requests == 0 && (old.CurrentLimit.RequestsPerUnit == 0 || rule != nil && rule.Shadow):
		// A policy reports no limit for a rule that is unlimited, always denies or never denies.
		s.CurrentLimit = old.CurrentLimit
		s.LimitRemaining = old.LimitRemaining
	case requests == old.CurrentLimit.RequestsPerUnit && s.CurrentLimit.Unit == "":
		s.CurrentLimit = old.CurrentLimit // 168h is not a calendar week, so the policy names no unit
	}
}
