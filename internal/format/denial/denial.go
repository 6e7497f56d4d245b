// Package denial is the format of the log of denials. Enforcers write it, and kubectl sluice why searches it.
package denial

import (
	"log/slog"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

// Interval is the time that one line sums up. Larger: lines come later, and a crash loses more. Smaller: a client
// that is denied all the time takes more of them.
const Interval = 10 * time.Second

// Message is the message of each line.
const Message = "denied"

// Reason says why a limit has denied a request.
type Reason string

// The reasons. docs/denials.md explains them.
const (
	UsedUp         Reason = "used_up"
	Banned         Reason = "banned"
	Blocked        Reason = "blocked"
	CostTooHigh    Reason = "cost_too_high"
	InFlight       Reason = "in_flight"
	FairShare      Reason = "fair_share"
	WaitTimeout    Reason = "wait_timeout"
	Unavailable    Reason = "unavailable"
	InvalidRequest Reason = "invalid_request"

	// Omitted sums up the denials for whose clients the log had no room. An empty name of such a Sum stands for any.
	Omitted Reason = "omitted"
)

// Name is the name of a limit.
type Name struct {
	Namespace string `json:"namespace,omitempty"`
	Policy    string `json:"policy,omitempty"`
	Limit     string `json:"limit,omitempty"`
}

// String returns NAMESPACE/POLICY/LIMIT, with * for an empty part.
func (n Name) String() string {
	parts := []string{n.Namespace, n.Policy, n.Limit}
	for i, part := range parts {
		if part == "" {
			parts[i] = "*"
		}
	}
	return strings.Join(parts, "/")
}

// Sum is one line: the denials of one client by one limit, for one reason.
type Sum struct {
	Name
	Client []string `json:"client,omitempty"` // the Hash of each part of the key; nil for a limit without a key
	Key    string   `json:"key,omitempty"`    // only with keyVisibility: Plain
	Reason Reason   `json:"reason"`
	Shadow bool     `json:"shadow,omitempty"` // the requests were admitted anyway
	Rate   string   `json:"rate,omitempty"`   // that applied to the client

	// Computed means that the limit has a key for which IsComputed is true.
	Computed bool `json:"computed,omitempty"`

	// Respelled is set only in an Answer. It means that the key differs from that of the Question in case or spaces.
	Respelled bool `json:"respelled,omitempty"`

	Count int64     `json:"count"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	Until time.Time `json:"until,omitzero"` // when the last request could be repeated; zero if waiting does not help

	// The IDs of the first request, if it had them.
	RequestID string `json:"request_id,omitempty"`
	TraceID   string `json:"trace_id,omitempty"`

	Node string `json:"node,omitempty"` // the enforcer that wrote the line
}

// Add counts the denials of another Sum too.
func (s *Sum) Add(other *Sum) {
	if s.Count == 0 || other.First.Before(s.First) {
		s.First = other.First
	}
	if !other.Last.Before(s.Last) {
		s.Last = other.Last
		if s.Reason != Omitted {
			s.Until = other.Until
		}
	}
	s.Count += other.Count
}

// Empty is the Hash of an empty value, as of a missing header.
const Empty = "(empty)"

// Hash returns "#" and 16 digits of the SHA-256 of a part of a key. kubectl sluice requests shows the first 8, which are
// too few to search millions of lines. Of Basic credentials it hashes only the user, because a password can be guessed.
func Hash(part string) string {
	if part == "" {
		return Empty
	}
	return clientname.Of(part).InLog().String()
}

// timeLayout has a fixed width, so that the times of lines sort as text.
const timeLayout = "2006-01-02T15:04:05.000Z07:00"

// Attrs returns the fields of the line. The times are among them, because log collectors replace that of the line.
func (s *Sum) Attrs() (all []slog.Attr) {
	text := func(name, value string) {
		if value != "" {
			all = append(all, slog.String(name, value))
		}
	}
	instant := func(name string, t time.Time) {
		if !t.IsZero() {
			text(name, t.UTC().Format(timeLayout))
		}
	}
	text("namespace", s.Namespace)
	text("policy", s.Policy)
	text("limit", s.Limit)
	text("client", strings.Join(s.Client, ","))
	text("key", s.Key)
	if s.Computed {
		all = append(all, slog.Bool("computed", true))
	}
	text("reason", string(s.Reason))
	if s.Shadow {
		all = append(all, slog.Bool("shadow", true))
	}
	all = append(all, slog.Int64("count", s.Count))
	text("rate", s.Rate)
	instant("first", s.First)
	instant("last", s.Last)
	instant("until", s.Until)
	text("request_id", s.RequestID)
	text("trace_id", s.TraceID)
	text("node", s.Node) // always the last field, so that a reader notices a line that was cut
	return all
}
