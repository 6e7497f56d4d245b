package denials

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// RosterSize is the number of clients in a full Roster, and rosterKept the number that stay when it makes room.
	RosterSize = 1000
	rosterKept = RosterSize * 3 / 4

	// rosterKey is the size of the longest key that a Roster keeps, in bytes. It bounds all keys to 2 MB.
	rosterKey = 2 << 10

	// remembered is how long an operator has to use a hash, after the client's last denial, or after it was shut out.
	remembered = 15 * limit.Minute

	// After exactPerSecond denials of a limit in one second, a Roster reads only one in floodWeight. So a flood stays cheap.
	exactPerSecond = 500
	floodWeight    = 64
)

// Roster remembers the clients that this enforcer has lately denied or shown, and those that are shut out, so that operators can
// list them and name them by their hashes. Unlike the Log, it is always on: a banned client may never call again. It is safe for concurrent use.
// Make one with NewRoster.
type Roster struct {
	// Check sets the Standing of clients. Set it before the first request. While it is nil, no quota counts as used up.
	Check func([]inspect.RecentClient)

	engine  engine.Inspector
	now     func() limit.Instant
	seed    maphash.Seed
	readers sync.Pool // of *reader
	gates   [256]gate // limits share them by a hash of their names

	checking sync.Mutex // held while Check runs

	mu      sync.Mutex
	members map[memberID]*member
}

type memberID struct {
	limit inspect.Name
	key   uint64 // see hashKey
}

// member is a client in a Roster. Its slices are immutable.
type member struct {
	id                   memberID
	key                  []string // nil if it is above rosterKey
	hashes, shown, plain []string

	denied     [inspect.DeniedMinutes]int64 // in the minute of lastDenied, and those before it
	lastDenied limit.Instant
	banEnd     limit.Instant // the latest time at which a ban of the client can end
	forgetAt   limit.Instant

	// See roster_usedup.go.
	waitEnd  limit.Instant // of a long wait for tokens, by the last answer or check
	standing inspect.Standing
	checkAt  limit.Instant
}

// gate thins out a flood.
type gate struct{ second, passed atomic.Int64 }

// weight returns the number of requests that this one stands for, or 0 to skip it.
func (g *gate) weight(now limit.Instant) int64 {
	if second := int64(now) / int64(limit.Second); g.second.Load() != second {
		g.second.Store(second)
		g.passed.Store(0)
	}
	switch {
	case g.passed.Load() < exactPerSecond:
		g.passed.Add(1)
		return 1
	case rand.IntN(floodWeight) == 0: //nolint:gosec // no secret
		return floodWeight
	}
	return 0
}

// NewRoster returns an empty Roster.
func NewRoster(e engine.Inspector, now func() limit.Instant) *Roster {
	ro := &Roster{engine: e, now: now, seed: maphash.MakeSeed(), members: map[memberID]*member{}}
	ro.readers.New = func() any { return new(reader) }
	return ro
}

// Record notes the clients of a decided request that are denied or would be, or that have used their last token.
func (ro *Roster) Record(req *request.Request, ans *request.Answer) {
	var r *reader
	for i := range ans.Applied {
		v := &ans.Applied[i]
		if !v.Denied && (v.Remaining > 0 || v.Quota.Shadow) || v.Unavailable || ro.engine.Snapshot() == nil {
			continue
		}
		now := ro.now()
		weight := ro.gates[maphash.Comparable(ro.seed, nameOf(v.Quota))%uint64(len(ro.gates))].weight(now)
		if weight == 0 {
			continue
		}
		if r == nil {
			r = ro.readers.Get().(*reader)
			r.begin(ro.engine, now, req, ans)
		}
		ro.record(r, i, weight)
	}
	if r != nil {
		r.end()
		ro.readers.Put(r)
	}
}

// record notes the client of the verdict at a position in Answer.Applied.
func (ro *Roster) record(r *reader, at int, weight int64) {
	v := &r.ans.Applied[at]
	l := r.limitOf(nameOf(v.Quota))
	if l == nil {
		return
	}
	wait := longWait(v)
	mayBan := l.ban != nil && !v.Quota.Shadow
	if !mayBan && (!v.Denied && wait == 0 || len(l.Key) == 0) {
		return
	}
	c := r.clientOf(v.Quota, at)
	id := memberID{inspect.Name(c.name), hashKey(ro.seed, c.key)}
	if c.unknown || r.repeats(c.name, id.key) {
		return
	}
	ro.mu.Lock()
	defer ro.mu.Unlock()
	m := ro.admitLocked(r.now, id, c.key, l.PlainKey)
	if v.Denied {
		m.count(r.now, weight)
	}
	if mayBan {
		m.banEnd = r.now.Add(l.ban.Params.Per())
	}
	if wait > 0 {
		m.waitEnd = r.now.Add(wait)
	}
}

// ForgetDenials forgets how often some limits have denied their clients, because they have another mode or other numbers now.
func (ro *Roster) ForgetDenials(limits map[inspect.Name]bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for id, m := range ro.members {
		if limits[id.limit] {
			clear(m.denied[:])
			m.lastDenied = 0
		}
	}
}

// Remember notes a client whose hash an operator is about to see.
func (ro *Roster) Remember(c inspect.Client) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	ro.admitLocked(ro.now(), memberID{c.Name, hashKey(ro.seed, c.Key)}, c.Key, false)
}

// admitLocked finds or adds a member. It copies the key, because the request may reuse its memory.
func (ro *Roster) admitLocked(now limit.Instant, id memberID, key []string, isPlain bool) *member {
	m := ro.members[id]
	if m == nil {
		if len(ro.members) >= RosterSize {
			all := ro.rankLocked(now)
			for _, last := range all[min(len(all), rosterKept):] {
				delete(ro.members, last.id)
			}
		}
		m = newMember(id, key)
		ro.members[id] = m
	}
	if isPlain && m.plain == nil {
		m.plain = plainKey(key)
	}
	m.forgetAt = now.Add(remembered)
	return m
}

func newMember(id memberID, key []string) *member {
	return &member{id: id, key: keptKey(key), hashes: clientname.OfKey(key), shown: recent.Shown(key)}
}

// plainKey returns the name of a client. A key that looks like a hash has none, or its client could pose as another one.
func plainKey(key []string) (parts []string) {
	if slices.ContainsFunc(key, clientname.IsHash) {
		return nil
	}
	for _, part := range key {
		parts = append(parts, recent.PlainPart(part))
	}
	return parts
}

func keptKey(key []string) []string {
	kept := make([]string, len(key))
	size := 0
	for i, part := range key {
		size += len(part)
		if size > rosterKey {
			return nil
		}
		kept[i] = strings.Clone(part)
	}
	return kept
}

// age returns how many of the member's minutes have ended since its last denial.
func (m *member) age(now limit.Instant) int {
	const minute = limit.Instant(limit.Minute)
	return int(min(max(0, now/minute-m.lastDenied/minute), inspect.DeniedMinutes))
}

func (m *member) count(now limit.Instant, denials int64) {
	age := m.age(now)
	copy(m.denied[age:], m.denied[:])
	clear(m.denied[:age])
	m.denied[0] += denials
	m.lastDenied = max(m.lastDenied, now)
}

func (m *member) denials(now limit.Instant) (sum int64) {
	for _, n := range m.denied[:len(m.denied)-m.age(now)] {
		sum += n
	}
	return sum
}

// hasExpired reports whether operators no longer need the member.
func (m *member) hasExpired(now limit.Instant) bool {
	return now >= m.forgetAt && now >= max(m.banEnd, m.waitEnd).Add(remembered)
}

// isDenied reports whether the client was denied lately, or may be shut out.
func (m *member) isDenied(now limit.Instant) bool {
	return m.denials(now) > 0 || max(m.banEnd, m.waitEnd) > now
}

// rankLocked forgets the expired members, and returns the others, the most important first. Namespaces take turns, and so do
// their limits, so a flood displaces only the clients of its own limit.
func (ro *Roster) rankLocked(now limit.Instant) []*member {
	maps.DeleteFunc(ro.members, func(_ memberID, m *member) bool { return m.hasExpired(now) })
	return rank(now, slices.Collect(maps.Values(ro.members)))
}

func rank(now limit.Instant, all []*member) []*member {
	type group struct {
		limit                              inspect.Name
		isDenied, mayBeBanned, mayBeUsedUp bool
	}
	slices.SortFunc(all, func(a, b *member) int {
		return cmp.Or(cmp.Compare(b.denials(now), a.denials(now)), cmp.Compare(b.forgetAt, a.forgetAt))
	})
	all = inTurns(all, func(m *member) group { return group{m.id.limit, m.denials(now) > 0, m.banEnd > now, m.waitEnd > now} })
	return inTurns(all, func(m *member) string { return m.id.limit.Namespace })
}

// inTurns returns the first member of each group, then the second of each, and so on.
func inTurns[G comparable](all []*member, groupOf func(*member) G) []*member {
	var rounds [][]*member
	turns := map[G]int{}
	for _, m := range all {
		g := groupOf(m)
		turn := turns[g]
		turns[g]++
		if turn == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[turn] = append(rounds[turn], m)
	}
	return slices.Concat(rounds...)
}
