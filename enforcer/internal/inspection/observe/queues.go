package observe

import (
	"fmt"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// impatience notes the limits with wait that have denied requests at once, because their callers could not wait. It is safe
// for concurrent use. The zero value is ready.
type impatience struct {
	mu     sync.Mutex
	limits map[uint64]queueDenials // by policy.Meter.Limit; guarded by mu
}

// queueDenials has the last queueing.Stats.CouldNotWait of a limit, and the time until which its growth counts.
type queueDenials struct {
	count uint64
	until limit.Instant
}

// NoteQueues looks for callers that cannot wait in the queues of an engine.Report. Unsupplied has them for ten minutes.
func (o *Observer) NoteQueues(queues map[uint64]queueing.Stats) {
	for _, u := range waitWarnings(o.engine.Snapshot(), o.impatient.update(o.now(), queues)) {
		o.warn(u.String())
	}
}

// update stores the counts of all queues, and returns the limits whose warning begins.
func (m *impatience) update(now limit.Instant, queues map[uint64]queueing.Stats) (begun map[uint64]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.limits
	m.limits = map[uint64]queueDenials{}
	begun = map[uint64]bool{}
	for id := range queues {
		d := before[id]
		count := queues[id].CouldNotWait
		if count > d.count {
			if d.until <= now {
				begun[id] = true
			}
			d.until = now.Add(suppliedFor)
		}
		m.limits[id] = queueDenials{count, d.until}
	}
	return begun
}

// current returns the limits with a warning.
func (m *impatience) current(now limit.Instant) map[uint64]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[uint64]bool{}
	for id, d := range m.limits {
		if now < d.until {
			all[id] = true
		}
	}
	return all
}

// waitWarnings returns the warning for each of some limits that still has wait.
func waitWarnings(s *policy.Snapshot, limits map[uint64]bool) (all []report.Unsupplied) {
	for i := 0; len(limits) > 0 && i < len(s.Meters); i++ {
		m := &s.Meters[i]
		if !limits[m.Limit] || m.Variant != 0 || s.Queues[m.Limit].UpTo == 0 {
			continue
		}
		feature := capability.WaitForTokens
		if m.InFlight {
			feature = capability.WaitForSlot
		}
		all = append(all, report.Unsupplied{
			Namespace: m.Quota.Namespace, Policy: m.Quota.Policy, Limit: m.Quota.Limit, Value: report.MaxWait,
			Message: fmt.Sprintf("limit %s has wait, but denies requests at once because their callers declare no time to wait: %s",
				m.Quota.Limit, capability.Setups(feature)),
		})
	}
	return all
}
