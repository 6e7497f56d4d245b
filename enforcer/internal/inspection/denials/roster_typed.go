package denials

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// This file turns the text of a search into the keys of the clients that it may name.

// typedClient is a client that a query may name.
type typedClient struct {
	key       []string
	hasScheme bool // one that the query lacks, such as "Bearer"
}

// valuesFor returns the readings of the query as so many values of a limit: its whole text, its words, or those that do not name
// the limit. A single value may have several words.
func (q *query) valuesFor(l *policy.CompiledLimit, parts int) (readings [][]string) {
	name := inspect.Name(nameOf(l.Quota)).String()
	var all, others []string
	for _, w := range q.words {
		all = append(all, w.typed)
		if !w.isIn(name) {
			others = append(others, w.typed)
		}
	}
	for _, values := range [][]string{{q.text}, all, others, {strings.Join(others, " ")}} {
		if len(values) == parts && parts > 0 && values[0] != "" {
			readings = append(readings, values)
		}
	}
	return readings
}

// formsOf returns the results of an expression that a typed value may stand for. The first one has no added scheme.
func formsOf(key *expression.String, typed string) []string {
	forms := []string{typed}
	if strings.Contains(strings.ToLower(key.Source()), "authorization") {
		forms = denial.WithSchemes(typed)
	}
	for i := range forms {
		forms[i], _ = key.Spell(forms[i])
	}
	return forms
}

// clientsOf returns the clients of a limit that the query may name, by their key or by that of their row. It may repeat some.
func (q *query) clientsOf(l *policy.CompiledLimit) (all []typedClient) {
	for _, values := range q.valuesFor(l, len(l.Key)) {
		for i, first := range formsOf(l.Key[0], values[0]) {
			key := l.Spell(values)
			key[0] = first
			all = append(all, typedClient{key, i > 0})
		}
	}
	if l.Table == nil {
		return all
	}
	for others := range len(l.Key) { // the parts that the row does not tell
		for _, values := range q.valuesFor(l, 1+others) {
			for _, rowKey := range formsOf(l.Table.Key, values[0]) {
				if key, ok := l.ClientOfRowKey(rowKey, values[1:]); ok {
					all = append(all, typedClient{key: key})
				}
			}
		}
	}
	return all
}

// mayHaveUsage reports whether this enforcer has a record, a ban or a block of a client. A client whose row may give it credits,
// or no quota at all, needs none of them.
func (ro *Roster) mayHaveUsage(now limit.Instant, s *policy.Snapshot, l *policy.CompiledLimit, c typedClient) bool {
	if exception, _ := l.Override(c.key); exception.Deny {
		_, patterns := l.OverrideAt(c.key)
		return slices.ContainsFunc(patterns, func(p string) bool { return p != "*" }) // or any text would be a client
	}
	counter := match.Hash(ro.engine.Seed().Value, l.ID, c.key)
	if ban := s.Meters[l.Meter].BanRule(); ban != nil && ro.engine.Records().Banned(now, counter, ban) > 0 {
		return true
	}
	hasPlan := l.Credits != nil || l.Table != nil && l.From != nil
	return hasPlan && !c.hasScheme || ro.engine.Records().HasEntries(counter)
}
