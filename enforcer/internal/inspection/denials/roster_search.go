package denials

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

// This file finds the clients that an operator searches for. A part of a name or a hash finds only members of the Roster. The
// client's own value also finds its records, which outlast restarts and floods; see roster_typed.go.

// query is the text of a search.
type query struct {
	text  string
	words []word

	isPlain bool // operators see the names of clients; see forLimit
}

// word is a part of a query, in each form in which it is compared.
type word struct {
	typed, lower string
	isHash       bool // it may be the beginning of a hash

	phrases []string   // the hashes of the word, alone and with the words around it
	rows    [][]string // from hashesOfRows; see forLimit
}

func parseQuery(text string) query {
	const shortestHash = 8
	q := query{text: strings.TrimSpace(text)}
	words := inspect.SearchWords(text)
	for _, typed := range words {
		w := word{typed: typed, lower: strings.ToLower(typed)}
		w.isHash = strings.Contains(typed, "#") || len(typed) >= shortestHash && strings.Trim(w.lower, "0123456789abcdef") == ""
		q.words = append(q.words, w)
	}
	for first := range words {
		for end := first + 1; end <= min(len(words), first+maxCutWords); end++ {
			hash := clientname.Of(strings.Join(words[first:end], " ")).String()
			for i := first; i < end; i++ {
				q.words[i].phrases = append(q.words[i].phrases, hash)
			}
		}
	}
	return q
}

// forLimit returns the query for the members of one limit.
func (q *query) forLimit(l *policy.CompiledLimit) *query {
	words := slices.Clone(q.words)
	for i := range words {
		words[i].rows = hashesOfRows(l, words[i].typed)
	}
	return &query{text: q.text, words: words, isPlain: l.PlainKey}
}

func (w *word) isIn(text string) bool { return strings.Contains(strings.ToLower(text), w.lower) }

// finds reports whether a word is in what operators see of a member, belongs to a phrase that is a whole part of its key, or
// names its row. isPlain says whether they see its name.
func (w *word) finds(m *member, isPlain bool) bool {
	isInNetwork := func(shown string) bool {
		network, _, _ := strings.Cut(shown, "#")
		return w.isIn(network)
	}
	hasRow := func(row []string) bool {
		return slices.EqualFunc(row, m.hashes, func(told, own string) bool { return told == "" || told == own })
	}
	isPart := func(phrase string) bool { return slices.Contains(m.hashes, phrase) }
	switch {
	case slices.ContainsFunc(w.phrases, isPart), slices.ContainsFunc(w.rows, hasRow):
		return true
	case w.isIn(m.id.limit.String()), slices.ContainsFunc(m.shown, isInNetwork):
		return true
	case w.isHash && (slices.ContainsFunc(m.hashes, w.isIn) || slices.ContainsFunc(m.shown, w.isIn)):
		return true
	}
	return isPlain && slices.ContainsFunc(m.plain, w.isIn)
}

func (q *query) finds(m *member) bool {
	return !slices.ContainsFunc(q.words, func(w word) bool { return !w.finds(m, q.isPlain) })
}

// Find returns at most n clients for the text of a search. Check their Standing before you show them: a client that IsTyped may
// have no usage at all.
func (ro *Roster) Find(text string, n int) *inspect.Recent {
	now := ro.now()
	q := parseQuery(text)
	s := ro.engine.Snapshot()
	found := &inspect.Recent{Clients: []inspect.RecentClient{}}
	if s == nil || len(q.words) == 0 {
		return found
	}
	byLimit := map[inspect.Name]*query{}
	isTyped := map[memberID]bool{}
	for l := range s.Limits {
		name := inspect.Name(nameOf(l.Quota))
		byLimit[name] = q.forLimit(l)
		for _, typed := range q.clientsOf(l) {
			key := typed.key
			id := memberID{name, hashKey(ro.seed, key)}
			m, isMember := ro.memberOf(id)
			switch {
			case isTyped[id], !isMember && !ro.mayHaveUsage(now, s, l, typed):
				continue
			case len(found.Clients) == n:
				found.IsCut = true
				return found
			case !isMember:
				m = *newMember(id, key)
			}
			m.plain = plainKey(key)
			isTyped[id] = true
			if c, ok := ro.describe(now, &m); ok {
				c.IsTyped = true
				found.Clients = append(found.Clients, c)
			}
		}
	}
	members, isCut := ro.first(now, n-len(found.Clients), func(_ limit.Instant, m *member) bool {
		its := byLimit[m.id.limit]
		return its != nil && !isTyped[m.id] && its.finds(m)
	})
	found.Clients = append(found.Clients, ro.describeAll(now, ro.copies(members))...)
	found.IsCut = isCut
	return found
}

// memberOf returns a copy of a member.
func (ro *Roster) memberOf(id memberID) (_ member, ok bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if m := ro.members[id]; m != nil {
		return *m, true
	}
	return member{}, false
}
