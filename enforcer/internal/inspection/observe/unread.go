package observe

import (
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/report"
)

// maxShownPath is how much of a path a warning shows, in bytes.
const maxShownPath = 100

// unreadUsage notes the limits that have charged an estimate for a successful call to a model. It is safe for concurrent
// use. The zero value is ready.
type unreadUsage struct {
	mu     sync.Mutex
	limits map[uint64]unreadCall // by policy.Meter.Limit; guarded by mu
}

// unreadCall is the first such call since the warning began. Later ones only extend it, so the status does not keep changing.
type unreadCall struct {
	frontend, path string
	until          limit.Instant
}

// UnreadUsage returns the function by which a front end reports a response whose usage it has not understood. Unsupplied
// has the limit for ten minutes.
func (o *Observer) UnreadUsage(frontend string) func(limitID uint64, path string) {
	return func(limitID uint64, path string) {
		if c, begins := o.unread.add(o.now(), limitID, frontend, path); begins {
			if l := o.engine.Snapshot().BodyReaders[limitID]; l != nil {
				warning := c.warning(l)
				o.warn(warning.String())
			}
		}
	}
}

func (u *unreadUsage) add(now limit.Instant, limitID uint64, frontend, path string) (c unreadCall, begins bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if c = u.limits[limitID]; c.until <= now {
		c, begins = unreadCall{frontend: frontend, path: strings.Clone(path[:min(len(path), maxShownPath)])}, true
		maps.DeleteFunc(u.limits, func(_ uint64, other unreadCall) bool { return other.until <= now })
	}
	if u.limits == nil {
		u.limits = map[uint64]unreadCall{}
	}
	c.until = now.Add(suppliedFor)
	u.limits[limitID] = c
	return c, begins
}

// current returns the warnings for the limits that still read the usage.
func (u *unreadUsage) current(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, c := range u.limits {
		if l := s.BodyReaders[id]; now < c.until && l != nil && l.Reads.Usage {
			all = append(all, c.warning(l))
		}
	}
	return all
}

func (c unreadCall) warning(l *policy.CompiledLimit) report.Unsupplied {
	return report.Unsupplied{
		Namespace: l.Quota.Namespace, Policy: l.Quota.Policy, Limit: l.Quota.Limit, Value: usageValue, Frontend: c.frontend,
		Message: fmt.Sprintf("limit %s reads usage, but a successful response to %q had no usage that Sluice understands, so it cost only an estimate: "+
			"let the server report its usage, or exclude such requests with when", l.Quota.Limit, c.path),
	}
}
