package observe

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// matches notes the limits whose domain has had requests. It is safe for concurrent use. The zero value is ready.
type matches struct {
	mu      sync.Mutex
	applied map[uint64]bool // by the ID of the limit; guarded by mu
	pruned  string          // digest of the document at the last pruning; guarded by mu
}

// add notes a sampled request.
func (m *matches) add(s *policy.Snapshot, domain *policy.Domain, ans *request.Answer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.applied == nil || m.pruned != s.Digest {
		m.pruneLocked(s)
	}
	for _, l := range domain.Limits {
		if !m.applied[l.ID] {
			m.applied[l.ID] = slices.ContainsFunc(ans.Applied, func(v request.Verdict) bool { return nameOf(v.Quota) == nameOf(l.Quota) })
		}
	}
}

// pruneLocked forgets the limits that are no longer in force.
func (m *matches) pruneLocked(s *policy.Snapshot) {
	kept := map[uint64]bool{}
	for i := range s.Meters {
		if applied, known := m.applied[s.Meters[i].Limit]; known {
			kept[s.Meters[i].Limit] = applied
		}
	}
	m.applied = kept
	m.pruned = s.Digest
}

// Matches has the ID of each limit whose domain has had requests, and says whether it has applied to one. That is known
// from a sample, so also read the limit's usage. The sample adds the requests that cost nothing.
func (o *Observer) Matches() map[uint64]bool {
	o.matches.mu.Lock()
	defer o.matches.mu.Unlock()
	all := map[uint64]bool{}
	maps.Copy(all, o.matches.applied)
	return all
}
