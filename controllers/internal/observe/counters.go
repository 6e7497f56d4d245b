package observe

import (
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Counters is a compact copy of the counters that an enforcer reported. The manager keeps one
// for each enforcer, with all limits, so every byte counts. It is immutable.
type Counters struct {
	started, now time.Time       // by the clock of the enforcer: its start, and the report
	limits       []limitID       // in the order of the document; counters of one document share the slice
	counts       []limitCounters // since started, in the order of limits
}

// limitID identifies a limit in all documents.
type limitID struct {
	uid  types.UID // of its policy
	name string
}

// limitCounters has the numbers of a report.Usage.
type limitCounters struct {
	activeKeys, admitted, limited, overAdmitted int64
	calls                                       report.Calls
	notShared                                   bool // report.Usage.Apart
	losesCosts                                  bool // report.Usage.Uncounted is not 0
	full, resets                                bool
	Matching
	waiting int32
	shares  *report.Shares
}

// PolicyReports collects the policies of a report one by one, while it is read. The whole list
// as it is reported would take megabytes for each enforcer.
type PolicyReports struct {
	policies []reportedPolicy
	limits   []limitID
	counts   []limitCounters // in the order of limits
}

type reportedPolicy struct {
	name types.NamespacedName
	PolicyVersion
}

// Add keeps the version and the counters of a reported policy.
func (r *PolicyReports) Add(p *report.Policy) {
	r.policies = append(r.policies, reportedPolicy{
		types.NamespacedName{Namespace: p.Namespace, Name: p.Name}, PolicyVersion{types.UID(p.UID), p.Generation, p.Digest},
	})
	for _, l := range p.Limits {
		r.limits = append(r.limits, limitID{types.UID(p.UID), l.Name})
		calls := ptr.Deref(l.Calls, report.Calls{})
		var waiting int32
		if l.Queue != nil {
			waiting = int32(min(l.Queue.Waiting, math.MaxInt32))
		}
		r.counts = append(r.counts, limitCounters{l.ActiveKeys, l.Admitted, l.Limited, l.OverAdmitted, calls, l.Apart, l.Uncounted > 0, l.Full, l.Resets, Matching{l.HasTraffic, l.HasMatched()}, waiting, l.Shares})
	}
}

// versions returns the reported version of each policy.
func (r *PolicyReports) versions() PolicyVersions {
	versions := make(PolicyVersions, len(r.policies))
	for _, p := range r.policies {
		versions[p.name] = p.PolicyVersion
	}
	return versions
}

// Counters returns the reported counters. It shares the slice of previous limits if they are
// the same, to save memory.
func (r *PolicyReports) Counters(s *report.State, previous []limitID) *Counters {
	limits := r.limits
	if slices.Equal(limits, previous) {
		limits = previous
	}
	return &Counters{s.Started, s.Now, limits, r.counts}
}

// baseline returns the counters to subtract from c for a rate. These are the previous ones or,
// if the enforcer restarted since, zeros at its start.
func (c *Counters) baseline(previous *Counters) *Counters {
	if previous == nil || !previous.started.Equal(c.started) {
		return &Counters{now: c.started}
	}
	return previous
}

// countsBefore returns the counters of the limits in a later report, in their order. A limit that c lacks gets zeros. But if
// another limit has gone, it may continue that one's counters under a new name, so it gets no usage for this sample.
func (c *Counters) countsBefore(later *Counters) []limitCounters {
	if slices.Equal(c.limits, later.limits) {
		return c.counts
	}
	gone := make(map[limitID]limitCounters, len(c.limits))
	for i, l := range c.limits {
		gone[l] = c.counts[i]
	}
	counts := make([]limitCounters, len(later.limits))
	var added []int
	for i, l := range later.limits {
		counts[i] = gone[l]
		if _, known := gone[l]; !known {
			added = append(added, i)
		}
		delete(gone, l)
	}
	if len(gone) > 0 {
		for _, i := range added {
			counts[i] = later.counts[i]
		}
	}
	return counts
}

// usage returns the counters without the calls.
func (c limitCounters) usage() report.Usage {
	return report.Usage{ActiveKeys: c.activeKeys, Admitted: c.admitted, Limited: c.limited, OverAdmitted: c.overAdmitted, Apart: c.notShared}
}
