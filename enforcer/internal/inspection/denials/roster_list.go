package denials

import (
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file describes the members of a Roster to operators.

// Clients describes at most n members, under the policies in force. The result is not nil.
func (ro *Roster) Clients(n int) []inspect.RecentClient {
	return ro.list(n, func(limit.Instant, *member) bool { return true }).Clients
}

// Denied describes at most n of the members that were denied lately or may be shut out. They have no handles.
func (ro *Roster) Denied(n int) *inspect.Recent {
	r := ro.list(n, func(now limit.Instant, m *member) bool { return m.isDenied(now) })
	for i := range r.Clients {
		r.Clients[i].Handle = ""
	}
	return r
}

func (ro *Roster) list(n int, wanted func(limit.Instant, *member) bool) *inspect.Recent {
	now := ro.now()
	members, isCut := ro.first(now, n, wanted)
	ro.checkDue(now, members)
	return &inspect.Recent{Clients: ro.describeAll(now, ro.copies(members)), IsCut: isCut}
}

// first returns the n most important of the wanted members.
func (ro *Roster) first(now limit.Instant, n int, wanted func(limit.Instant, *member) bool) (members []*member, isCut bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for _, m := range ro.members {
		if !m.hasExpired(now) && wanted(now, m) {
			members = append(members, m)
		}
	}
	return rank(now, members)[:min(len(members), n)], len(members) > n
}

// copies returns members that can be read without the lock.
func (ro *Roster) copies(members []*member) []member {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	all := make([]member, len(members))
	for i, m := range members {
		all[i] = *m
	}
	return all
}

func (ro *Roster) describeAll(now limit.Instant, members []member) []inspect.RecentClient {
	all := []inspect.RecentClient{}
	for i := range members {
		if c, ok := ro.describe(now, &members[i]); ok {
			all = append(all, c)
		}
	}
	return all
}

// describe returns false if the member's limit is gone, or has another key now.
func (ro *Roster) describe(now limit.Instant, m *member) (c inspect.RecentClient, ok bool) {
	name := policy.Name(m.id.limit)
	l := ro.engine.Snapshot().Limit(name)
	if l == nil || len(l.Key) != len(m.hashes) {
		return c, false
	}
	c = inspect.RecentClient{Name: m.id.limit, Hashes: m.hashes, Key: m.shown, Standing: m.standingAt(now)}
	if l.PlainKey {
		c.PlainKey = m.plain
	}
	if m.lastDenied != 0 {
		c.LastDenied = m.lastDenied.Time().UTC()
	}
	if account, ok := ro.engine.AccountOf(name, m.key); ok {
		c.Handle = account.Handle(m.key)
		c.Blocked = account.Blocked()
		switch left := ro.engine.BanLeft(now, &account); {
		case left > 0 && l.Shadow():
			c.WouldBanUntil = now.Add(left).Time().UTC()
		case left > 0 && !l.OnlyCounts():
			c.BannedUntil = now.Add(left).Time().UTC()
		}
	}
	c.Shadow = l.OnlyCounts() && !c.Blocked
	if c.Shadow {
		c.WouldDeny = m.denials(now)
	} else {
		c.Denied = m.denials(now)
	}
	return c, true
}
