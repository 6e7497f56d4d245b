package state

import (
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Recent returns the clients that this enforcer and its guests have lately denied or shown, or nil without policies.
func (e *Reporter) Recent() *inspect.Recent {
	own := e.withBans(&inspect.Recent{Clients: e.Observer.Roster.Clients(denials.RosterSize)})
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

// withBans adds the numbers of running bans to this enforcer's clients. It returns nil without policies.
func (e *Reporter) withBans(r *inspect.Recent) *inspect.Recent {
	d := e.document()
	if d == nil {
		return nil
	}
	bans := e.Engine.CountBans(e.Now())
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
