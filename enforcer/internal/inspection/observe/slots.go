package observe

import (
	"maps"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

// slotGrace is how long checks must keep arriving without a slot being taken before their limit gets a warning. So neither a
// check by hand raises one, nor a program that checks just before it reserves. A front end that cannot take slots gets no grace.
const slotGrace = 5 * limit.Second

// slotUses finds the limits on requests in flight that limit nothing, because their callers only check whether a slot is free.
// It is safe for concurrent use. The zero value is ready.
type slotUses struct {
	mu      sync.Mutex
	limits  map[policy.Name]slotUse // guarded by mu
	pruneAt limit.Instant           // guarded by mu
}

// slotUse describes the calls of a limit since one of its slots was last known to be taken.
type slotUse struct {
	until limit.Instant // the entry expires then
	taken bool          // otherwise all calls were checks

	firstCheck limit.Instant
	warned     bool
	frontEnd   *capability.FrontEnd // of the last check
}

// noteSlots notes whether a decided request shows that slots are taken, and logs the warnings that begin.
func (o *Observer) noteSlots(c *decided) {
	for i := range c.ans.Applied {
		v := &c.ans.Applied[i]
		if !v.Quota.InFlight || v.Quota.Per == 0 || v.Unavailable {
			continue
		}
		name := nameOf(v.Quota)
		switch {
		case c.ans.Reserves || showsSlotsInUse(v):
			o.slots.noteTaken(o.now(), name)
		case c.req.Cost > 0 && o.slots.noteCheck(o.now(), name, c.frontEnd):
			if u, found := slotWarning(o.engine.Snapshot(), name, c.frontEnd); found {
				o.warn(u.String())
			}
		}
	}
}

// showsSlotsInUse reports whether a check has found slots in use, which callers of other enforcers may have taken. The verdict
// of a FairShare does not tell, because it also withholds the idle slots that it keeps for other clients.
func showsSlotsInUse(v *request.Verdict) bool {
	return !v.Quota.FairShare && v.Remaining < v.Quota.Requests
}

func (s *slotUses) noteTaken(now limit.Instant, name policy.Name) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(now)
	s.limits[name] = slotUse{until: now.Add(suppliedFor), taken: true}
}

// noteCheck notes a call that has neither taken a slot nor found one in use. It reports whether a warning begins.
func (s *slotUses) noteCheck(now limit.Instant, name policy.Name, from *capability.FrontEnd) (begins bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pruneLocked(now)
	use := s.limits[name]
	if use.until <= now {
		use = slotUse{firstCheck: now}
	}
	if use.taken {
		return false
	}
	begins = !use.warned && (from.Lacks(capability.Slots) != 0 || now.Sub(use.firstCheck) >= slotGrace)
	use.frontEnd = from
	use.warned = use.warned || begins
	use.until = now.Add(suppliedFor)
	s.limits[name] = use
	return begins
}

func (s *slotUses) pruneLocked(now limit.Instant) {
	if s.limits == nil {
		s.limits = map[policy.Name]slotUse{}
	}
	if now >= s.pruneAt {
		s.pruneAt = now.Add(suppliedFor)
		maps.DeleteFunc(s.limits, func(_ policy.Name, use slotUse) bool { return use.until <= now })
	}
}

// current returns the limits whose slots are taken, and the front ends of those that are only checked.
func (s *slotUses) current(now limit.Instant) (taken []policy.Name, onlyChecked map[policy.Name]*capability.FrontEnd) {
	onlyChecked = map[policy.Name]*capability.FrontEnd{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, use := range s.limits {
		switch {
		case use.until <= now:
		case use.taken:
			taken = append(taken, name)
		case use.warned:
			onlyChecked[name] = use.frontEnd
		}
	}
	return taken, onlyChecked
}

// SlotsTaken returns the limits for report.State.SlotsTaken, in any order.
func (o *Observer) SlotsTaken() (all []string) {
	taken, _ := o.slots.current(o.now())
	for _, name := range taken {
		all = append(all, report.LimitName(name.Namespace, name.Policy, name.Limit))
	}
	return all
}

// warnings returns one for each limit that is only checked.
func (s *slotUses) warnings(now limit.Instant, snapshot *policy.Snapshot) (all []report.Unsupplied) {
	_, onlyChecked := s.current(now)
	for name, from := range onlyChecked {
		if u, found := slotWarning(snapshot, name, from); found {
			all = append(all, u)
		}
	}
	return all
}

// slotWarning returns the warning for a limit that a front end only checks. It finds no warning if the limit no longer has slots, or
// if it names them, because plain checks can then take them.
func slotWarning(s *policy.Snapshot, name policy.Name, from *capability.FrontEnd) (_ report.Unsupplied, found bool) {
	l := s.Limit(name)
	if l == nil || !l.Features().Has(capability.Slots) {
		return report.Unsupplied{}, false
	}
	return report.Unsupplied{
		Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: report.Slot,
		Message: from.Explain(name.Limit, capability.Slots),
	}, true
}
