package state

import (
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Recent returns the clients that this enforcer and its guests have lately denied or shown, or nil without policies.
func (e *Reporter) Recent() *inspect.Recent {
	own := e.ownRecent(denials.RosterSize)
	if own == nil || e.Host == nil {
		return own
	}
	all := inspect.JoinRecent(own, e.Host.Recent())
	plain := plainLimits(e.document())
	for i := range all.Clients {
		if c := &all.Clients[i]; !plain[c.Name] {
			c.PlainKey = nil // the guest had older policies
		}
	}
	return all
}

// ownRecent is Recent without the guests, and with at most n clients.
func (e *Reporter) ownRecent(n int) *inspect.Recent {
	d := e.document()
	if d == nil {
		return nil
	}
	r := &inspect.Recent{Clients: e.Observer.Roster.Clients(n)}
	bans := e.Engine.CountBans(e.Now())
	console.EachLimit(d, func(name inspect.Name, p *policy.Policy, l *policy.Limit) {
		if l.Ban == "" || l.Mode == policy.Shadow {
			return
		}
		if count := bans[policy.LimitID(p, l)]; count > 0 {
			r.Bans = append(r.Bans, inspect.BanCount{Name: name, Count: count})
		}
	})
	return r
}
