package policy

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// index finds the limits that may apply to an input, without checking the others. It sorts
// limits by one condition that must be true for the limit to apply. That is a value required by
// `when`, or else a descriptor entry that the limit reads. Limits without such a condition are
// in always.
type index struct {
	always   []int                  // positions of limits that may always apply
	byLookup []lookupIndex          // limits that require a value of the HTTP request
	byEntry  map[string]*entryIndex // limits that require a descriptor entry, by its name
}

// entryIndex has the limits that require one descriptor entry.
type entryIndex struct {
	any   []int       // limits that accept any value
	value lookupIndex // limits that require a certain value
}

// lookupIndex has the limits that require a certain value of one look-up.
type lookupIndex struct {
	lookup  expression.Lookup
	equal   map[string][]int
	prefix  map[string][]int
	lengths []int // lengths of the keys of prefix, ascending and distinct
}

// newIndex returns an index of the limits at the given positions, which must be ascending.
func newIndex(limits []*CompiledLimit, positions []int) index {
	x := index{byEntry: map[string]*entryIndex{}}
	shared := shareCounts{}
	for _, at := range positions {
		shared.count(limits[at])
	}
	for _, at := range positions {
		l := limits[at]
		switch r := shared.rarest(l); {
		case r != nil && r.Lookup.From == expression.DescriptorEntry:
			x.entry(r.Lookup.Name).value.add(at, r)
		case r != nil:
			x.lookup(r.Lookup).add(at, r)
		case len(l.Reads.Entries) > 0:
			e := x.entry(l.Reads.Entries[0])
			e.any = append(e.any, at)
		default:
			x.always = append(x.always, at)
		}
	}
	return x
}

func (x *index) entry(name string) *entryIndex {
	e := x.byEntry[name]
	if e == nil {
		e = &entryIndex{}
		x.byEntry[name] = e
	}
	return e
}

func (x *index) lookup(lookup expression.Lookup) *lookupIndex {
	i := slices.IndexFunc(x.byLookup, func(l lookupIndex) bool { return l.lookup == lookup })
	if i < 0 {
		i = len(x.byLookup)
		x.byLookup = append(x.byLookup, lookupIndex{lookup: lookup})
	}
	return &x.byLookup[i]
}

// add adds the limit at a position, which has requirement r.
func (l *lookupIndex) add(at int, r *expression.Requirement) {
	if l.equal == nil {
		l.equal = map[string][]int{}
		l.prefix = map[string][]int{}
	}
	for _, value := range r.Values {
		if !r.Prefix {
			l.equal[value] = append(l.equal[value], at)
			continue
		}
		l.prefix[value] = append(l.prefix[value], at)
		if j, found := slices.BinarySearch(l.lengths, len(value)); !found {
			l.lengths = slices.Insert(l.lengths, j, len(value))
		}
	}
}

// shareCounts counts how many limits share each requirement. The fewer limits share it, the
// more limits the index can skip.
type shareCounts map[required]int

type required struct {
	lookup expression.Lookup
	value  string
	prefix bool
}

func (c shareCounts) count(l *CompiledLimit) {
	for _, r := range requirements(l) {
		for _, v := range r.Values {
			c[required{r.Lookup, v, r.Prefix}]++
		}
	}
}

// rarest returns the requirement of a limit that the fewest other limits share. If two are
// equally rare, it prefers a complete value to a prefix. It returns nil if the limit has no
// requirements.
func (c shareCounts) rarest(l *CompiledLimit) *expression.Requirement {
	all := requirements(l)
	if len(all) == 0 {
		return nil
	}
	shared := func(r *expression.Requirement) (most int) {
		for _, v := range r.Values {
			most = max(most, c[required{r.Lookup, v, r.Prefix}])
		}
		return most
	}
	return slices.MinFunc(all, func(a, b *expression.Requirement) int {
		order := cmp.Compare(shared(a), shared(b))
		if order == 0 && a.Prefix != b.Prefix {
			if b.Prefix {
				return -1
			}
			return 1
		}
		return order
	})
}

func requirements(l *CompiledLimit) (all []*expression.Requirement) {
	for _, when := range l.When {
		requires := when.Requires()
		for i := range requires {
			all = append(all, &requires[i])
		}
	}
	return all
}

// cost returns the work of candidates, apart from copying its result.
func (x *index) cost() expression.Cost {
	const probeSteps = 4 // a look-up in a map
	var c expression.Cost
	for i := range x.byLookup {
		c.Add(expression.CostOf(x.byLookup[i].lookup.From))
		c.Fixed += probeSteps * int64(1+len(x.byLookup[i].lengths))
	}
	for _, e := range x.byEntry {
		c.Fixed += probeSteps * int64(len(e.value.lengths))
	}
	return c
}

// candidates returns the positions of the limits that may apply, in order. The result is in
// room, which may grow, or belongs to the index. Don't change it.
func (x *index) candidates(in *expression.Input, room *[]int) []int {
	if len(x.byLookup) == 0 && (in.Descriptor == nil || len(x.byEntry) == 0) {
		return x.always
	}
	out := append((*room)[:0], x.always...)
	sources := min(len(x.always), 1)
	for i := range x.byLookup {
		l := &x.byLookup[i]
		first := len(out)
		out, sources = l.find(l.lookup.Get(in), out, sources)
		if r := in.Readings; r != nil && (r.Differ() || r.OtherPaths != nil) {
			out, sources = l.findOthers(in, first, out, sources)
		}
	}
	if in.Descriptor != nil && len(x.byEntry) > 0 {
		entries := in.Descriptor.Entries
		if len(entries) > fewEntries {
			entries = x.firstEntries(entries)
		}
		out, sources = x.findEntries(entries, out, sources)
	}
	if sources > 1 {
		slices.Sort(out)
	}
	*room = out
	return out
}

// fewEntries is the highest number of entries for which a search for repeated keys is faster than a map.
const fewEntries = 32

// firstEntries returns the first entry with each key of the index.
func (x *index) firstEntries(entries []request.Entry) (firsts []request.Entry) {
	seen := map[*entryIndex]bool{nil: true}
	for _, entry := range entries {
		if e := x.byEntry[entry.Key]; !seen[e] {
			seen[e] = true
			firsts = append(firsts, entry)
		}
	}
	return firsts
}

// findEntries appends the positions for the entries of a descriptor. If several entries have
// the same key, only the first counts. More than fewEntries must come from firstEntries.
func (x *index) findEntries(entries []request.Entry, out []int, sources int) ([]int, int) {
	for i := range entries {
		e := x.byEntry[entries[i].Key]
		if e == nil || i > 0 && len(entries) <= fewEntries && hasKey(entries[:i], entries[i].Key) {
			continue
		}
		if len(e.any) > 0 {
			out = append(out, e.any...)
			sources++
		}
		if e.value.equal != nil {
			out, sources = e.value.find(entries[i].Value, out, sources)
		}
	}
	return out, sources
}

func hasKey(entries []request.Entry, key string) bool {
	for i := range entries {
		if entries[i].Key == key {
			return true
		}
	}
	return false
}

// find appends the positions of limits that accept the text. It adds the number of lists that
// they came from to sources.
func (l *lookupIndex) find(text string, out []int, sources int) ([]int, int) {
	if found := l.equal[text]; len(found) > 0 {
		out = append(out, found...)
		sources++
	}
	for _, n := range l.lengths {
		if n > len(text) {
			break
		}
		if found := l.prefix[text[:n]]; len(found) > 0 {
			out = append(out, found...)
			sources++
		}
	}
	return out, sources
}

// findOthers is find for the remaining readings. The positions for the first one begin at first. It lists each limit once.
func (l *lookupIndex) findOthers(in *expression.Input, first int, out []int, sources int) ([]int, int) {
	add := func(text string) {
		before := len(out)
		out, sources = l.find(text, out, sources)
		if len(out) > before {
			slices.Sort(out[first:])
			out = out[:first+len(slices.Compact(out[first:]))]
		}
	}
	for in.Readings.Next() {
		add(l.lookup.Get(in))
	}
	if l.lookup.From == expression.Path {
		for _, path := range in.Readings.OtherPaths {
			add(path)
		}
	}
	return out, sources
}
