package observe

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Clients choose the paths, so a warning bounds their number and their length in bytes.
const (
	maxShownPaths = 8
	maxShownPath  = 100
)

// minIDLength is the length from which a segment of a path may be an ID, in bytes.
const minIDLength = 16

// unreadUsage notes the limits that have charged an estimate for a successful call to a model. It is safe for concurrent
// use. The zero value is ready.
type unreadUsage struct {
	mu     sync.Mutex
	limits map[uint64][]unreadCall // by policy.Meter.Limit; guarded by mu
}

// unreadCall is the first such call with a path. Later ones only extend it, so the status does not keep changing.
type unreadCall struct {
	frontend, path string
	until          limit.Instant
}

// UnreadUsage returns the function by which a front end reports a response whose usage it has not understood, or does not
// believe. Unsupplied has the limit and the path for ten minutes.
func (o *Observer) UnreadUsage(frontend string) func(limitID uint64, path string) {
	return func(limitID uint64, path string) {
		c := unreadCall{frontend: frontend, path: shownPath(path)}
		if !o.unread.add(o.now(), limitID, c) {
			return
		}
		if l := o.engine.Snapshot().BodyReaders[limitID]; l != nil {
			warning := unreadWarning(l, []unreadCall{c})
			o.warn(warning.String())
		}
	}
}

// shownPath replaces IDs by *, so that one endpoint does not crowd out the others. It keeps no reference to path.
func shownPath(path string) string {
	segments := strings.Split(strings.Clone(path[:min(len(path), maxShownPath)]), "/")
	for i, s := range segments {
		if len(s) >= minIDLength && strings.ContainsAny(s, "0123456789") && !strings.ContainsAny(s, ".:") { // those are in names of models
			segments[i] = "*"
		}
	}
	return strings.Join(segments, "/")
}

// add reports whether the call has added a path to the warning.
func (u *unreadUsage) add(now limit.Instant, limitID uint64, c unreadCall) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	c.until = now.Add(suppliedFor)
	calls := recentCalls(now, u.limits[limitID])
	at := slices.IndexFunc(calls, func(other unreadCall) bool { return other.path == c.path })
	isNew := at < 0 && len(calls) < maxShownPaths
	if at >= 0 {
		calls[at].until = c.until
	}
	if isNew {
		calls = append(calls, c)
		maps.DeleteFunc(u.limits, func(_ uint64, other []unreadCall) bool { return len(recentCalls(now, other)) == 0 })
	}
	if u.limits == nil {
		u.limits = map[uint64][]unreadCall{}
	}
	u.limits[limitID] = calls
	return isNew
}

// recentCalls returns a copy without the calls that have expired.
func recentCalls(now limit.Instant, calls []unreadCall) []unreadCall {
	return slices.DeleteFunc(slices.Clone(calls), func(c unreadCall) bool { return c.until <= now })
}

// current returns the warnings for the limits that still read the usage.
func (u *unreadUsage) current(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, calls := range u.limits {
		l := s.BodyReaders[id]
		recent := recentCalls(now, calls)
		if len(recent) > 0 && l != nil && l.Reads.Usage {
			all = append(all, unreadWarning(l, recent))
		}
	}
	return all
}

func unreadWarning(l *policy.CompiledLimit, calls []unreadCall) report.Unsupplied {
	var quoted []string
	for _, c := range calls {
		quoted = append(quoted, strconv.Quote(c.path))
	}
	slices.Sort(quoted)
	paths := strings.Join(quoted, ", ")
	if len(calls) == maxShownPaths {
		paths += " and maybe more paths"
	}
	return report.Unsupplied{
		Namespace: l.Quota.Namespace, Policy: l.Quota.Policy, Limit: l.Quota.Limit, Value: usageValue, Frontend: calls[0].frontend,
		Message: fmt.Sprintf("limit %s reads usage, but a successful response to %s had no usage that Sluice understands, or too little for its text, "+
			"so it cost an estimate: let the server report its usage, or exclude such requests with when", l.Quota.Limit, paths),
	}
}
