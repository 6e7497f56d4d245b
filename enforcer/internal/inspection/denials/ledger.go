package denials

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/format/denial"
)

// entry identifies a Sum within its limit.
type entry struct {
	client uint64 // a hash of the key
	reason denial.Reason
	shadow bool
}

// ledger has the sums of one interval. It is a tree of namespaces, their limits, and the clients of these. When it is full,
// the namespace with the most clients gives one up, from its limit with the most. So a flood displaces only its own limit's clients.
//
// Each group of the tree keeps one line free for the sum of what it has given up.
type ledger struct {
	root     group
	lines    int // the groups and sums below the root, and the root
	maxLines int
	last     *group // of the previous denial, or nil; in a flood, the next one usually has the same limit
}

// group is the root, a namespace or a limit.
type group struct {
	parent  *group
	groups  map[denial.Name]*group // nil for a limit
	sums    map[entry]*denial.Sum  // only for a limit
	omitted denial.Sum             // has the name of the group
	clients int                    // the sums in and below it

	// full means that the group has given something up. Its share only falls during an interval, so it takes nothing new.
	full bool
}

// minLines fits the root, a namespace, a limit and a client.
const minLines = 4

func newLedger(maxLines int) *ledger {
	return &ledger{root: group{omitted: denial.Sum{Reason: denial.Omitted}}, lines: 1, maxLines: max(maxLines, minLines)}
}

// add counts denials. If their client is new and there may be room, it keeps what describe returns.
func (l *ledger) add(id entry, denials *denial.Sum, describe func() *denial.Sum) {
	if l.last == nil || l.last.omitted.Name != denials.Name || l.last.groups != nil {
		l.last = l.groupOf(denials.Name)
	}
	g := l.last
	switch known := g.sums[id]; {
	case known != nil:
		known.Add(denials)
	case g.full || denials.Reason == denial.Omitted:
		g.omitted.Add(denials)
	default:
		if g.sums == nil {
			g.sums = map[entry]*denial.Sum{}
		}
		g.sums[id] = describe()
		g.count(1)
		l.lines++
	}
	for l.lines > l.maxLines {
		l.giveUp()
	}
}

// groupOf returns the group of a limit, or the full group above it.
func (l *ledger) groupOf(name denial.Name) *group {
	g := &l.root
	for _, name := range [...]denial.Name{{Namespace: name.Namespace}, name} {
		next := g.groups[name]
		if next == nil {
			if g.full {
				return g
			}
			if g.groups == nil {
				g.groups = map[denial.Name]*group{}
			}
			next = &group{parent: g, omitted: denial.Sum{Name: name, Reason: denial.Omitted}}
			g.groups[name] = next
			l.lines++
		}
		g = next
	}
	return g
}

func (g *group) count(clients int) {
	for ; g != nil; g = g.parent {
		g.clients += clients
	}
}

// giveUp frees at least one line. A group with a single client goes as a whole, because its own line would stay.
func (l *ledger) giveUp() {
	g := &l.root
	for l.last = nil; len(g.groups) > 0; {
		largest := g.largest()
		if largest.clients <= 1 {
			l.lines -= largest.walk(g.omitted.Add)
			g.count(-largest.clients)
			delete(g.groups, largest.omitted.Name)
			g.full = true
			return
		}
		g = largest
	}
	for id, sum := range g.sums { // any of them
		g.omitted.Add(sum)
		g.count(-1)
		delete(g.sums, id)
		l.lines--
		g.full = true
		return
	}
}

// largest returns the group below g with the most clients.
func (g *group) largest() (largest *group) {
	for _, below := range g.groups {
		if largest == nil || below.clients > largest.clients {
			largest = below
		}
	}
	return largest
}

// walk calls f for each sum in and below a group. It returns the number of lines that the group takes.
func (g *group) walk(f func(*denial.Sum)) (lines int) {
	for _, below := range g.groups {
		lines += below.walk(f)
	}
	for _, sum := range g.sums {
		f(sum)
	}
	if g.omitted.Count > 0 {
		f(&g.omitted)
	}
	return lines + len(g.sums) + 1
}

// all returns the sums, oldest first.
func (l *ledger) all() (all []denial.Sum) {
	l.root.walk(func(s *denial.Sum) { all = append(all, *s) })
	slices.SortFunc(all, func(a, b denial.Sum) int { return cmp.Or(a.First.Compare(b.First), cmp.Compare(a.Limit, b.Limit)) })
	return all
}
