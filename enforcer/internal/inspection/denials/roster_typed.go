package denials

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// This file turns the text of a search into the keys of the clients that it may name.

// maxCutWords is the most words that are tried as several values, or as a phrase. Four values then have 84 readings.
const maxCutWords = 6

// typedClient is a client that a query may name.
type typedClient struct {
	key     []string
	isGuess bool // it has a scheme that the query lacks, such as "Bearer", or comes from a reading that is a guess
}

// reading is a query as some values.
type reading struct {
	values  []string
	isGuess bool // it has several values, and they are not one word each
}

// readingsFor returns the readings of the query as so many values of a limit. They have its whole text, its words, or those that do
// not name the limit. A value may have several words, or none.
func (q *query) readingsFor(l *policy.CompiledLimit, parts int) (readings []reading) {
	name := inspect.Name(nameOf(l.Quota)).String()
	var all, others []string
	for _, w := range q.words {
		all = append(all, w.typed)
		if !w.isIn(name) {
			others = append(others, w.typed)
		}
	}
	if parts == 1 {
		readings = append(readings, reading{values: []string{q.text}})
	}
	for _, words := range slices.CompactFunc([][]string{all, others}, slices.Equal) {
		if len(words) == 0 || parts == 0 || parts > 1 && len(words) > maxCutWords {
			continue
		}
		for _, values := range cuts(words, parts) {
			readings = append(readings, reading{values, parts > 1 && !slices.Equal(values, words)})
		}
	}
	return readings
}

// cuts returns all ways to divide some words among at least one value, in their order.
func cuts(words []string, values int) (all [][]string) {
	if values == 1 {
		return [][]string{{strings.Join(words, " ")}}
	}
	for first := range len(words) + 1 {
		for _, rest := range cuts(words[first:], values-1) {
			all = append(all, append([]string{strings.Join(words[:first], " ")}, rest...))
		}
	}
	return all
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
	for _, r := range q.readingsFor(l, len(l.Key)) {
		for i, first := range formsOf(l.Key[0], r.values[0]) {
			key := l.Spell(r.values)
			key[0] = first
			all = append(all, typedClient{key, r.isGuess || i > 0})
		}
	}
	if l.Table == nil {
		return all
	}
	for _, r := range q.readingsFor(l, 1+partsBeyondRow(l)) {
		for at, value := range r.values { // the key of the row may stand anywhere
			for _, key := range clientsOfRow(l, value, slices.Concat(r.values[:at], r.values[at+1:])) {
				all = append(all, typedClient{key, r.isGuess})
			}
		}
	}
	return all
}

// clientsOfRow returns the keys for the rows that a typed value may name. Further has the parts that a row does not tell.
func clientsOfRow(l *policy.CompiledLimit, typed string, further []string) (keys [][]string) {
	for _, rowKey := range formsOf(l.Table.Key, typed) {
		if key, ok := l.ClientOfRowKey(rowKey, further); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// partsBeyondRow returns how many parts of a limit's key its row does not tell.
func partsBeyondRow(l *policy.CompiledLimit) (n int) {
	for _, part := range l.Key {
		if !l.RowTells(part) {
			n++
		}
	}
	return n
}

// hashesOfRows returns the hashes of a key for each row that a typed value may name. Those that the row does not tell are "".
func hashesOfRows(l *policy.CompiledLimit, typed string) (all [][]string) {
	further := 0
	if l.Table != nil {
		further = partsBeyondRow(l)
	}
	if further == 0 || further == len(l.Key) { // the row tells the whole client, or nothing
		return nil
	}
	for _, key := range clientsOfRow(l, typed, make([]string, further)) {
		hashes := clientname.OfKey(key)
		for i, part := range l.Key {
			if !l.RowTells(part) {
				hashes[i] = ""
			}
		}
		all = append(all, hashes)
	}
	return all
}

// mayHaveUsage reports whether this enforcer has a record, a ban or a block of a client. A client whose row may give it credits,
// or no quota at all, needs none of them.
func (ro *Roster) mayHaveUsage(now limit.Instant, s *policy.Snapshot, l *policy.CompiledLimit, c typedClient) bool {
	if exception, _ := l.Override(c.key); exception.Deny {
		_, patterns := l.OverrideAt(c.key)
		return slices.ContainsFunc(patterns, func(p string) bool { return p != "*" && p != "" }) // or any text would be a client
	}
	counter := match.Hash(ro.engine.Seed().Value, l.ID, c.key)
	if ban := s.Meters[l.Meter].BanRule(); ban != nil && ro.engine.Records().Banned(now, counter, ban) > 0 {
		return true
	}
	hasPlan := l.Credits != nil || l.Table != nil && l.From != nil
	return hasPlan && !c.isGuess || ro.engine.Records().HasEntries(counter)
}
