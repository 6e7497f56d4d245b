package state

import (
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Recent returns the clients that this enforcer and its guests have lately denied or shown, or nil without policies.
func (e *Reporter) Recent() *inspect.Recent {
	own := e.withBans(&inspect.Recent{Clients: e.Observer.Roster.Clients(denials.RosterSize)}, e.Engine.CountBans(e.Now()))
	if own == nil || e.Host == nil {
		return own
	}
	all := inspect.JoinRecent(own, e.Host.Recent())
	plain := console.PlainLimits(e.document())
	for i := range all.Clients {
		if c := &all.Clients[i]; !plain[c.Name] {
			c.PlainKey = nil // the guest had older policies
		}
	}
	return all
}

// bansLife is how long the console uses a count of the bans, which reads all records.
const bansLife = 10 * limit.Second

// consoleRecent returns the function for console.Options.Recent. The console never calls it twice at once.
func (e *Reporter) consoleRecent() func() *inspect.Recent {
	var bans map[uint64]int
	var countAt limit.Instant
	return func() *inspect.Recent {
		if now := e.Now(); now >= countAt {
			bans = e.Engine.CountBans(now)
			countAt = now.Add(bansLife)
		}
		return e.withBans(e.Observer.Roster.Denied(sharedDenied), bans)
	}
}

// withBans adds the numbers of running bans to this enforcer's clients. It returns nil without policies.
func (e *Reporter) withBans(r *inspect.Recent, bans map[uint64]int) *inspect.Recent {
	d := e.document()
	if d == nil {
		return nil
	}
	console.EachLimit(d, func(name inspect.Name, p *policy.Policy, l *policy.Limit) {
		if l.Ban == "" || d.ModeOf(l) == policy.Shadow {
			return
		}
		if count := bans[policy.LimitID(p, l)]; count > 0 {
			r.Bans = append(r.Bans, inspect.BanCount{Name: name, Count: count})
		}
	})
	return r
}
