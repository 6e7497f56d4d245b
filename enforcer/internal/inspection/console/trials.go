package console

import (
	"fmt"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
)

// An enforcer counts the tokens of a limit since its own start, in all modes and versions of that limit. This file notes those
// totals whenever a trial begins or ends, and so tells a trial's tokens from the others.

// Trial describes the totals of a limit in mode Shadow.
type Trial struct {
	Version string    `json:"version"` // differs if any limit of the trial has other numbers
	Since   time.Time `json:"since"`

	// Partial means that the totals lack the part of an enforcer. Only Figures have it.
	Partial bool `json:"partial,omitempty"`
}

// trials follows the limits that are in mode Shadow, or have been. It is safe for concurrent use.
type trials struct {
	mu      sync.Mutex
	byLimit map[uint64]*phase // by policy.LimitID
}

// phase is the time since a limit has last begun or ended a trial.
type phase struct {
	Trial // zero if the limit is enforced now
	name  inspect.Name
	base  Totals // at its beginning
}

// follow begins and ends the trials for a new document, and returns their names. It calls read only if there are any.
func (t *trials) follow(d *policy.Document, read func() Reading) (changed map[inspect.Name]bool) {
	type trial struct {
		policy *policy.Policy
		mode   string // paused limits keep theirs
	}
	versions := map[trial]string{}
	next := map[uint64]*phase{}
	EachLimit(d, func(name inspect.Name, p *policy.Policy, l *policy.Limit) {
		if d.ModeOf(l) != policy.Shadow {
			return
		}
		its := trial{p, l.Mode}
		if versions[its] == "" {
			versions[its] = fmt.Sprintf("%016x", p.VersionOf(l.Mode))
		}
		next[policy.LimitID(p, l)] = &phase{Trial: Trial{Version: versions[its], Since: time.Now().UTC()}, name: name}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, old := range t.byLimit {
		if next[id] == nil {
			next[id] = &phase{name: old.name}
		}
	}
	changed = map[inspect.Name]bool{}
	totals := sync.OnceValue(func() map[uint64]Totals { return t.splitLocked(read()).Totals })
	for id, p := range next {
		if old := t.byLimit[id]; old != nil && old.Version == p.Version && old.name == p.name {
			next[id] = old
			continue
		}
		changed[p.name] = true
		base, isUsed := totals()[id]
		p.base = base
		if !isUsed && p.Version == "" {
			delete(next, id)
		}
	}
	t.byLimit = next
	return changed
}

// split takes a reading, and sets its Totals.WouldDeny.
func (t *trials) split(read func() Reading) Reading {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.splitLocked(read())
}

func (t *trials) splitLocked(r Reading) Reading {
	for id, p := range t.byLimit {
		now, isUsed := r.Totals[id]
		if now.Admitted < p.base.Admitted || now.Limited < p.base.Limited { // the limit was removed, and its totals with it
			p.base = Totals{}
		}
		switch {
		case !isUsed && p.Version == "":
			delete(t.byLimit, id)
		case isUsed:
			now.WouldDeny = p.base.WouldDeny
			if p.Version != "" {
				now.WouldDeny += now.Limited - p.base.Limited
			}
			r.Totals[id] = now
		}
	}
	return r
}

// phases returns the current phase of each limit that has one.
func (t *trials) phases() map[inspect.Name]phase {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[inspect.Name]phase, len(t.byLimit))
	for _, p := range t.byLimit {
		if p.Version != "" || all[p.name].Version == "" { // a limit can get another ID with its mode
			all[p.name] = *p
		}
	}
	return all
}

// addTrial adds the totals of a trial at one enforcer to those of the pool, unless they are from another version of the limit.
func (u *Usage) addTrial(o *Usage) {
	if o.Trial == nil || o.Trial.Version != u.Trial.Version {
		u.Trial.Partial = true
		return
	}
	u.addTotals(o)
	u.Calls.Admitted += o.Calls.Admitted
	u.Calls.Limited += o.Calls.Limited
	if o.Trial.Since.Before(u.Trial.Since) {
		u.Trial.Since = o.Trial.Since
	}
}
