package inspect

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// Client identifies one client of a limit, by the values of the limit's key.
type Client struct {
	Name
	Key []string `json:"key"`

	// Handle is that of a RecentClient. With it, Key has the hashes of the client instead of its values.
	Handle string `json:"handle,omitempty"`
}

// ID returns a text for use as the key of a map: it differs for other clients, and for other limits.
func (c *Client) ID() string { return c.String() + "\x00" + strings.Join(c.Key, "\x00") }

// Counter is the counter of a client, as one enforcer knows it.
type Counter struct {
	Node string `json:"node,omitempty"` // the enforcer's name
	Client

	// Hashes has the long hash of each part of the key.
	Hashes []string `json:"hashes,omitzero"`

	// KeyFrom has the expression of each part of the key.
	KeyFrom []string `json:"keyFrom,omitempty"`

	// BannedUntil is the end of the client's ban, if it has one.
	BannedUntil time.Time `json:"bannedUntil,omitzero"`

	// Shadow means that the limit is in that mode, so neither a ban nor a used-up quota denies anything.
	Shadow bool `json:"shadow,omitempty"`

	// Rate is the client's quota. Remaining is how many tokens are left. ResetAfter is the time
	// until the client's quota resets.
	Rate       *Rate  `json:"rate,omitempty"`
	Remaining  int64  `json:"remaining"`
	ResetAfter string `json:"resetAfter,omitempty"`

	// ByRequest means that the rate depends on the client's requests. Rate is then the one of its last counted request if the
	// limit has records, and otherwise that of a request to which no plan applies.
	ByRequest bool `json:"byRequest,omitempty"`

	// KeptBy is the owner of the count, with sharing Exact. Another enforcer reports what the
	// owner told it last, or a full quota. Lent is how many tokens the owner has leased to other
	// enforcers. They are not in Remaining, and will be used or returned.
	KeptBy string `json:"keptBy,omitempty"`
	Lent   int64  `json:"lent,omitempty"`

	// Balance is nil for an override.
	Balance *Balance `json:"balance,omitempty"`

	// Credits is the counter of the credits that the client's row gives it, if the limit has any. Pack is set only there.
	Credits *Counter `json:"credits,omitempty"`
	Pack    string   `json:"pack,omitempty"`

	// Deny and Unlimited are overrides. With them, the client has no counter.
	Deny      bool `json:"deny,omitempty"`
	Unlimited bool `json:"unlimited,omitempty"`
}

// Balance is the account of a client, see request.Balance. Unless it is approximate, all enforcers report the same.
// Left includes the tokens that are lent.
type Balance struct {
	Used        int64     `json:"used"`
	Held        int64     `json:"held"`
	Left        int64     `json:"left"`
	ResetAt     time.Time `json:"resetAt,omitzero"`
	Approximate bool      `json:"approximate,omitempty"`
}

// BalanceOf returns a balance as JSON, or nil for an override.
func BalanceOf(b *request.Balance) *Balance {
	if b.Deny || b.Unlimited {
		return nil
	}
	return &Balance{int64(b.Used), int64(b.Held), int64(b.Left), b.ResetTime(), b.Approximate}
}

// Check returns an error if the limit does not exist, or if the key has the wrong number of
// parts.
func (c *Client) Check(s *policy.Snapshot) error {
	l := s.Limit(policy.Name(c.Name))
	if l == nil {
		return c.unknown(s)
	}
	if len(c.Key) == len(l.Key) {
		return nil
	}
	if len(l.Key) == 0 {
		return fmt.Errorf("limit %s has no key, so all requests share one counter: remove key", c.Name)
	}
	var parts []string
	for _, part := range l.Key {
		parts = append(parts, part.Source())
	}
	return fmt.Errorf("limit %s has the key %s: write one value for each part, in order; the question has %d", c.Name, strings.Join(parts, ", "), len(c.Key))
}

// unknown returns the error for a limit that does not exist. It lists the existing ones.
func (c *Client) unknown(s *policy.Snapshot) error {
	for i := range s.Document.Policies {
		p := &s.Document.Policies[i]
		if p.Namespace != c.Namespace || p.Name != c.Policy {
			continue
		}
		var names []string
		for _, l := range p.CountedLimits() {
			names = append(names, l.Name)
		}
		return NotFound(fmt.Sprintf("policy %s has no limit %q: it has %s", p, c.Limit, strings.Join(names, ", ")))
	}
	return NotFound(fmt.Sprintf("no policy %s/%s is in force", c.Namespace, c.Policy))
}

// ErrNoCounter means that a client has no counter to reset.
var ErrNoCounter = errors.New("an override denies or admits all requests of this client, so it has no counter")

// ErrNoRow means that the credits of a client cannot be found.
const ErrNoRow = NotFound("no row of the table belongs to this client, so it has no credits: write the values of the quota's key, without the pack")

// Counter describes the client's counter.
func (c *Client) Counter(charge *match.Charge, reading decide.Reading) *Counter {
	out := &Counter{Client: *c, Rate: RateOf(charge.Quota), Deny: charge.Deny, Unlimited: charge.Unlimited}
	if out.Rate != nil {
		out.Remaining = int64(reading.Remaining)
		out.ResetAfter = resetAfter(charge.Quota, reading.Remaining, reading.ResetAfter)
	}
	return out
}
