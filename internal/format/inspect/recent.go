package inspect

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// DeniedMinutes is the time over which RecentClient.Denied counts. It includes the current minute.
const DeniedMinutes = 5

// Recent has the clients that an enforcer has recently denied, banned, or shown among the busiest.
type Recent struct {
	Clients []RecentClient `json:"clients"`
	Bans    []BanCount     `json:"bans,omitempty"`
}

// RecentClient is a client of a limit.
type RecentClient struct {
	Name
	Hashes   []string `json:"hashes"`             // the long hash of each part of the key; "" for an empty part
	Key      []string `json:"key"`                // as in Share
	PlainKey []string `json:"plainKey,omitempty"` // as in Share

	// Handle identifies the client to /v1/keys of all enforcers, until its policy changes. It is "" if the key was too long to keep.
	Handle string `json:"handle,omitempty"`

	Denied      int64     `json:"denied"` // requests, see DeniedMinutes; an estimate in a flood
	LastDenied  time.Time `json:"lastDenied,omitzero"`
	BannedUntil time.Time `json:"bannedUntil,omitzero"`
	Blocked     bool      `json:"blocked,omitempty"` // by an override
}

// BanCount is the number of a limit's running bans. It includes those whose clients no enforcer remembers.
type BanCount struct {
	Name
	Count int `json:"count"`
}

// JoinRecent adds up the answers of several enforcers, which may be nil. The most denied clients come first.
func JoinRecent(all ...*Recent) *Recent {
	out := &Recent{Clients: []RecentClient{}}
	clients := map[string]int{}
	bans := map[Name]int{}
	for _, r := range all {
		if r == nil {
			continue
		}
		for _, b := range r.Bans {
			bans[b.Name] = max(bans[b.Name], b.Count) // each enforcer has a copy of a ban
		}
		for _, c := range r.Clients {
			id := c.String() + strings.Join(c.Hashes, ",")
			if at, known := clients[id]; known {
				out.Clients[at].add(&c)
				continue
			}
			clients[id] = len(out.Clients)
			out.Clients = append(out.Clients, c)
		}
	}
	for name, count := range bans {
		out.Bans = append(out.Bans, BanCount{name, count})
	}
	slices.SortFunc(out.Bans, func(a, b BanCount) int { return cmp.Compare(a.String(), b.String()) })
	slices.SortStableFunc(out.Clients, func(a, b RecentClient) int {
		return cmp.Or(cmp.Compare(b.Denied, a.Denied), slices.Compare(a.Hashes, b.Hashes), cmp.Compare(a.Limit, b.Limit))
	})
	return out
}

func (c *RecentClient) add(other *RecentClient) {
	c.Denied += other.Denied
	c.Blocked = c.Blocked || other.Blocked
	c.Handle = cmp.Or(c.Handle, other.Handle)
	if c.PlainKey == nil {
		c.PlainKey = other.PlainKey
	}
	if other.LastDenied.After(c.LastDenied) {
		c.LastDenied = other.LastDenied
	}
	if other.BannedUntil.After(c.BannedUntil) {
		c.BannedUntil = other.BannedUntil
	}
}

// Of returns the part of r that is about some limits.
func (r *Recent) Of(wanted func(Name) bool) *Recent {
	out := &Recent{Clients: []RecentClient{}}
	for i := range r.Clients {
		if wanted(r.Clients[i].Name) {
			out.Clients = append(out.Clients, r.Clients[i])
		}
	}
	out.Bans = slices.DeleteFunc(slices.Clone(r.Bans), func(b BanCount) bool { return !wanted(b.Name) })
	return out
}

// Denied returns the first n banned clients and the first n other denied ones, without their handles. MoreBans is the number
// of bans that are not among them.
func (r *Recent) Denied(n int) (clients []RecentClient, moreBans int) {
	listed := map[bool]int{}
	for _, c := range r.Clients {
		if banned := !c.BannedUntil.IsZero(); (banned || c.Denied > 0) && listed[banned] < n {
			listed[banned]++
			c.Handle = ""
			clients = append(clients, c)
		}
	}
	for _, b := range r.Bans {
		moreBans += b.Count
	}
	return clients, max(0, moreBans-listed[true])
}
