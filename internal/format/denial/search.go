package denial

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"
)

// pause is the time without a denial that ends an episode.
const pause = time.Minute

// Question selects the denials of one client.
type Question struct {
	// Key has values by which limits may know the client. Each is a part of a key, or several parts with commas between
	// them. A part may be a Hash, or at least 8 of its digits.
	Key []string

	// Limit selects limits. Its empty parts match any.
	Limit Name

	// From and To are the time of interest. If they are zero, that is the whole log.
	From, To time.Time
}

// Answer is what a log says about a Question.
type Answer struct {
	// Denials are the client's episodes, oldest first. An episode is a series of denials by one limit without a longer pause.
	// It is complete even if it begins or ends outside the time of the Question.
	Denials []Sum `json:"denials"`

	// Shared has the episodes of counters without a key. The client's requests may be among them.
	Shared []Sum `json:"shared"`

	// Omitted has the episodes in which the log had no room for some clients.
	Omitted []Sum `json:"omitted"`

	// Computed are the limits that compute their keys, and have denied only clients that the search does not recognize.
	Computed []string `json:"-"`

	// Nodes are the enforcers with a line in the log. First and Last are the times of its first and last denial.
	Nodes []string  `json:"enforcers"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`

	// HasLimit reports whether any line is about a limit that the Question selects.
	HasLimit bool `json:"-"`
}

// Search answers a Question. Make one with NewSearch.
type Search struct {
	question Question
	keys     [][]wanted // a line must have all parts of any of them
	nodes    map[string]bool
	whole    Sum // of all lines
	hasLimit bool
	computed map[Name]bool // limits with such a key and a denial in the time of the Question

	kept []Sum
	seed maphash.Seed
	seen map[uint64]bool // the kept lines, because exports of a log often overlap
}

// NewSearch returns a Search without lines.
func NewSearch(q Question) *Search {
	s := &Search{question: q, nodes: map[string]bool{}, computed: map[Name]bool{}, seed: maphash.MakeSeed(), seen: map[uint64]bool{}}
	for _, value := range q.Key {
		s.keys = append(s.keys, []wanted{wantedOf(value)})
		if parts := strings.Split(value, ","); len(parts) > 1 {
			var key []wanted
			for _, part := range parts {
				key = append(key, wantedOf(part))
			}
			s.keys = append(s.keys, key)
		}
	}
	return s
}

// Add takes one line. Lines may come in any order, and more than once.
func (s *Search) Add(line *Sum) {
	s.nodes[line.Node] = true
	s.whole.Add(line)
	if !s.question.Limit.overlaps(line.Name) {
		return
	}
	s.hasLimit = true
	if !line.isShared() && !s.isClient(line, wanted.matches) {
		if line.Computed && s.question.covers(line) {
			s.computed[line.Name] = true
		}
		return
	}
	if id := maphash.String(s.seed, fmt.Sprint(line.Attrs())); !s.seen[id] {
		s.seen[id] = true
		s.kept = append(s.kept, *line)
	}
}

// overlaps reports whether two names with empty parts can mean the same limit.
func (n Name) overlaps(other Name) bool {
	same := func(a, b string) bool { return a == "" || b == "" || a == b }
	return same(n.Namespace, other.Namespace) && same(n.Policy, other.Policy) && same(n.Limit, other.Limit)
}

// isShared reports whether a line does not identify a client.
func (s *Sum) isShared() bool {
	return !slices.ContainsFunc(s.Client, func(hash string) bool { return hash != Empty })
}

// covers reports whether some denials are in the time of interest.
func (q *Question) covers(s *Sum) bool {
	return q.To.IsZero() || s.First.Before(q.To) && !s.end().Before(q.From)
}

func (s *Search) isClient(line *Sum, matches func(wanted, string) bool) bool {
	isMissing := func(w wanted) bool {
		return !slices.ContainsFunc(line.Client, func(hash string) bool { return matches(w, hash) })
	}
	return slices.ContainsFunc(s.keys, func(key []wanted) bool { return !slices.ContainsFunc(key, isMissing) })
}

// Answer returns what the lines so far say.
func (s *Search) Answer() Answer {
	a := Answer{
		Denials: []Sum{}, Shared: []Sum{}, Omitted: []Sum{},
		Nodes: slices.Sorted(maps.Keys(s.nodes)), First: s.whole.First, Last: s.whole.Last, HasLimit: s.hasLimit,
	}
	for _, e := range episodes(s.kept) {
		if !s.question.covers(&e) {
			continue
		}
		switch {
		case e.Reason == Omitted:
			a.Omitted = append(a.Omitted, e)
		case e.isShared():
			a.Shared = append(a.Shared, e)
		default:
			e.Respelled = !s.isClient(&e, wanted.matchesExactly)
			a.Denials = append(a.Denials, e)
		}
	}
	for name := range s.computed {
		if !slices.ContainsFunc(a.Denials, func(e Sum) bool { return e.Name == name }) {
			a.Computed = append(a.Computed, name.String())
		}
	}
	slices.Sort(a.Computed)
	return a
}

// end returns the time until which the client was denied, or would have been.
func (s *Sum) end() time.Time {
	if s.Until.After(s.Last) {
		return s.Until
	}
	return s.Last
}

// episodes merges the lines of all enforcers that have the same limit, client, reason and rate.
func episodes(lines []Sum) (all []Sum) {
	type kind struct {
		Name
		client, rate string
		reason       Reason
		shadow       bool
	}
	slices.SortFunc(lines, func(a, b Sum) int {
		return cmp.Or(a.First.Compare(b.First), cmp.Compare(a.String(), b.String()), cmp.Compare(a.Node, b.Node))
	})
	latest := map[kind]int{}
	for _, line := range lines {
		k := kind{line.Name, strings.Join(line.Client, ","), line.Rate, line.Reason, line.Shadow}
		if at, ok := latest[k]; ok && line.First.Before(all[at].end().Add(pause)) {
			all[at].Add(&line)
			continue
		}
		line.Node = ""
		latest[k] = len(all)
		all = append(all, line)
	}
	return all
}
