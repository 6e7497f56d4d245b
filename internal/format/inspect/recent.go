package inspect

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"
)

// DeniedMinutes is the time over which RecentClient.Denied counts. It includes the current minute.
const DeniedMinutes = 5

// SearchHeader makes GET /v1/figures search for a percent-encoded text. That text may be a client's secret, and URLs appear in logs.
const SearchHeader = "Sluice-Search"

// Recent has the clients that an enforcer has recently denied, banned, or shown among the busiest.
type Recent struct {
	Clients []RecentClient `json:"clients"`
	Bans    []BanCount     `json:"bans,omitempty"`
	IsCut   bool           `json:"cut,omitempty"` // the enforcer knows further clients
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

	// Shadow means that the limit denies nothing. WouldDeny and WouldBanUntil then replace Denied and BannedUntil, and the
	// other fields say what the limit would do.
	Shadow        bool      `json:"shadow,omitempty"`
	WouldDeny     int64     `json:"wouldDeny,omitempty"`
	WouldBanUntil time.Time `json:"wouldBanUntil,omitzero"`

	Standing

	// IsTyped means that a search had the client's own value.
	IsTyped bool `json:"typed,omitempty"`
}

// Standing says what a client has left of its quota.
type Standing struct {
	// UsedUp means that the client has neither tokens nor credits. UsedUpUntil is zero if it gets none by waiting.
	UsedUp      bool      `json:"usedUp,omitempty"`
	UsedUpUntil time.Time `json:"usedUpUntil,omitzero"`

	// These are tokens, and are known only for a limit with records.
	Used    int64 `json:"used,omitempty"`
	Quota   int64 `json:"quota,omitempty"`
	Credits int64 `json:"creditsLeft,omitempty"`

	// Unchecked means that the enforcers that keep the count have not answered. The other fields may then be old or empty.
	Unchecked bool `json:"unchecked,omitempty"`
}

// IsShutOut reports whether the client's next request will be denied.
func (c *RecentClient) IsShutOut() bool {
	return !c.Shadow && (c.Blocked || c.UsedUp || !c.BannedUntil.IsZero())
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
		out.IsCut = out.IsCut || r.IsCut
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
		return cmp.Or(cmp.Compare(b.Denied, a.Denied), cmp.Compare(b.WouldDeny, a.WouldDeny), slices.Compare(a.Hashes, b.Hashes), cmp.Compare(a.Limit, b.Limit))
	})
	return out
}

func (c *RecentClient) add(other *RecentClient) {
	c.Denied += other.Denied
	c.WouldDeny += other.WouldDeny
	c.IsTyped = c.IsTyped || other.IsTyped
	if other.UsedUp && (!c.UsedUp || c.Unchecked) {
		c.Standing = other.Standing
	}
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
	if other.WouldBanUntil.After(c.WouldBanUntil) {
		c.WouldBanUntil = other.WouldBanUntil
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

// Listing has the recent clients that operators see.
type Listing struct {
	Clients []RecentClient `json:"clients,omitempty"` // without their handles
	IsCut   bool           `json:"cut,omitempty"`     // the enforcers remember further ones

	// MoreBans is the number of running bans whose clients are not in the Recent.
	MoreBans int `json:"moreBans,omitempty"`

	// ShutOut counts those bans, and all clients of the Recent that are shut out, listed or not.
	ShutOut int `json:"shutOut,omitempty"`
}

// reason says why a client is listed.
type reason int

const (
	notListed reason = iota
	isBanned
	hasUsedUp
	wasDenied
	wouldBeDenied
)

func (c *RecentClient) reason() reason {
	switch {
	case c.WouldDeny > 0:
		return wouldBeDenied
	case c.Shadow:
		return notListed
	case !c.BannedUntil.IsZero():
		return isBanned
	case c.UsedUp:
		return hasUsedUp
	case c.Denied > 0:
		return wasDenied
	}
	return notListed
}

// List returns the first n clients of each kind: those that are banned, have used up a quota, were denied, or would have been.
func (r *Recent) List(n int) Listing {
	out := Listing{IsCut: r.IsCut}
	found := map[reason]int{}
	for _, c := range r.Clients {
		why := c.reason()
		found[why]++
		if c.IsShutOut() {
			out.ShutOut++
		}
		switch {
		case why == notListed:
		case found[why] > n:
			out.IsCut = true
		default:
			c.Handle = ""
			out.Clients = append(out.Clients, c)
		}
	}
	for _, b := range r.Bans {
		out.MoreBans += b.Count
	}
	out.MoreBans = max(0, out.MoreBans-found[isBanned])
	out.ShutOut += out.MoreBans
	return out
}

// SearchWords splits the text of a search at spaces, commas and quotes, so that a key can be copied as Sluice shows it.
func SearchWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,'"`, r) })
}
