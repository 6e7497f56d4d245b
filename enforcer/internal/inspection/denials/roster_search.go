package denials

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file finds the clients that an operator searches for. A part of a name or a hash finds only members of the Roster. The
// client's own value also finds its records, which outlast restarts and floods.

// query is the text of a search.
type query struct {
	text  string
	words []word
}

// word is a part of a query, in each form in which it is compared.
type word struct {
	typed, lower, hash string
	isHash             bool // it may be the beginning of a hash
}

func parseQuery(text string) query {
	const shortestHash = 8
	q := query{text: strings.TrimSpace(text)}
	for _, typed := range inspect.SearchWords(text) {
		w := word{typed: typed, lower: strings.ToLower(typed), hash: clientname.Of(typed).String()}
		w.isHash = strings.Contains(typed, "#") || len(typed) >= shortestHash && strings.Trim(w.lower, "0123456789abcdef") == ""
		q.words = append(q.words, w)
	}
	return q
}

func (w *word) isIn(text string) bool { return strings.Contains(strings.ToLower(text), w.lower) }

// finds reports whether a word is in what operators see of a member, or is a whole part of its key. isPlain says whether they
// see its name.
func (w *word) finds(m *member, isPlain bool) bool {
	isInNetwork := func(shown string) bool {
		network, _, _ := strings.Cut(shown, "#")
		return w.isIn(network)
	}
	switch {
	case w.isIn(m.id.limit.String()), slices.Contains(m.hashes, w.hash), slices.ContainsFunc(m.shown, isInNetwork):
		return true
	case w.isHash && (slices.ContainsFunc(m.hashes, w.isIn) || slices.ContainsFunc(m.shown, w.isIn)):
		return true
	}
	return isPlain && slices.ContainsFunc(m.plain, w.isIn)
}

func (q *query) finds(m *member, isPlain bool) bool {
	return !slices.ContainsFunc(q.words, func(w word) bool { return !w.finds(m, isPlain) })
}

// keysFor returns the keys of a limit that the query may have: its whole text, its words, or those that do not name the limit.
func (q *query) keysFor(name inspect.Name, parts int) (keys [][]string) {
	var all, others []string
	for _, w := range q.words {
		all = append(all, w.typed)
		if !w.isIn(name.String()) {
			others = append(others, w.typed)
		}
	}
	for _, key := range [][]string{{q.text}, all, others} {
		if len(key) == parts && !slices.ContainsFunc(keys, func(known []string) bool { return slices.Equal(known, key) }) {
			keys = append(keys, key)
		}
	}
	return keys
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
	isPlain := map[inspect.Name]bool{}
	isTyped := map[memberID]bool{}
	seed := ro.engine.Seed().Value
	for l := range s.Limits {
		name := inspect.Name(nameOf(l.Quota))
		isPlain[name] = l.PlainKey
		for _, typed := range q.keysFor(name, len(l.Key)) {
			key := l.Spell(typed)
			id := memberID{name, hashKey(ro.seed, key)}
			m, isMember := ro.memberOf(id)
			switch {
			case isTyped[id], !isMember && !ro.mayHaveUsage(now, s, l, key, seed):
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
		return !isTyped[m.id] && q.finds(m, isPlain[m.id.limit])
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

// mayHaveUsage reports whether this enforcer has a record, a ban or a block of a client. A client with credits needs none of them.
func (ro *Roster) mayHaveUsage(now limit.Instant, s *policy.Snapshot, l *policy.CompiledLimit, key []string, seed match.Seed) bool {
	counter := match.Hash(seed, l.ID, key)
	exception, _ := l.Override(key)
	if ban := s.Meters[l.Meter].Ban; ban > 0 && ro.engine.Records().Banned(now, counter, record.NewBan(l.ID, ban)) > 0 {
		return true
	}
	return exception.Deny || l.Credits != nil || ro.engine.Records().HasEntries(counter)
}
