package ring

import (
	"cmp"
	"slices"
)

// builder builds a Table. Each member visits all partitions in its own order, which follows
// from its name. All members take their steps at the same time. The first member to visit a
// partition owns it, unless it already has its quota. The next suitable visitor is the backup.
//
// Without the quota this is rendezvous hashing, with the step of the visit as the weight.
// Rendezvous hashing needs a hash of each member for each partition. A builder needs about
// ln(Partitions) visits.
type builder struct {
	members       []candidate // by zone and hash; this order decides between visits in the same step
	zones         []zone
	places        *[Partitions]place // with indexes of members, until table replaces them by numbers
	unowned       int                // number of partitions without an owner
	withoutBackup int                // number of partitions with an owner and without a backup
}

// candidate is a member with the values that the builder needs.
type candidate struct {
	Member
	hash uint64
	zone int // index in builder.zones
}

// zone has the members of one zone that still visit partitions.
type zone struct {
	walkers       []walker
	withoutBackup int  // the part of builder.withoutBackup whose owners are in this zone
	otherZone     bool // backups of these owners must be in another zone
}

// minOthers requires 1/5 of all members in other zones, see requireOtherZones. Larger: fewer
// members may have to hold all copies. Smaller: more pools have copies in the zone of the
// owner.
const minOthers = 5

// walker visits all partitions for one member.
type walker struct {
	member     int32  // index in builder.members
	quota      int    // number of partitions that it may still own
	a, b, c, d uint16 // determine the order, see at
}

// newTable returns the Table of some members, each of which may own up to quota partitions. All
// quotas together must cover all partitions.
func newTable(members []Member, quota int) *Table {
	if !slices.ContainsFunc(members, func(m Member) bool { return !m.Down }) {
		return &Table{}
	}
	b := newBuilder(members, quota)
	step := 0
	for ; b.unowned > 0; step++ {
		for z := range b.zones {
			b.walk(z, step)
		}
	}
	b.removeDown()
	// Within Partitions steps every member visits every partition once more. If the owner is
	// down, the first visitor becomes the owner, and the backup needs another round.
	for end := step + 2*Partitions; b.withoutBackup > 0 && step < end; step++ {
		for z := range b.zones {
			if b.mayFindBackup(z) {
				b.walk(z, step)
			}
		}
	}
	return b.table()
}

// newBuilder returns a builder whose partitions have no owners yet.
func newBuilder(members []Member, quota int) *builder {
	b := &builder{places: new([Partitions]place), unowned: Partitions}
	for _, m := range members {
		b.members = append(b.members, candidate{Member: m, hash: Hash(m.Name)})
	}
	slices.SortFunc(b.members, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.hash, b.hash), cmp.Compare(a.Name, b.Name))
	})
	for i := range b.members {
		m := &b.members[i]
		if i == 0 || m.Zone != b.members[i-1].Zone {
			b.zones = append(b.zones, zone{})
		}
		m.zone = len(b.zones) - 1
		z := &b.zones[m.zone]
		z.walkers = append(z.walkers, newWalker(int32(i), m.hash, quota))
	}
	b.requireOtherZones()
	for i := range b.places {
		b.places[i] = place{-1, -1}
	}
	return b
}

// requireOtherZones determines the zones whose backups must be in another zone. The condition
// is that the other zones have a member that is up, and a fifth of all members. With fewer,
// these members would hold the copies of almost the whole pool.
func (b *builder) requireOtherZones() {
	up := 0
	upIn := make([]int, len(b.zones))
	for _, m := range b.members {
		if !m.Down {
			up++
			upIn[m.zone]++
		}
	}
	for i := range b.zones {
		others := len(b.members) - len(b.zones[i].walkers)
		b.zones[i].otherZone = up > upIn[i] && minOthers*others >= len(b.members)
	}
}

// walk makes the members of a zone visit their next partition.
func (b *builder) walk(z, step int) {
	walkers := b.zones[z].walkers
	for i := range walkers {
		w := &walkers[i]
		p := &b.places[w.at(uint16(step))]
		switch {
		case p.owner < 0:
			if w.quota > 0 {
				w.quota--
				b.unowned--
				b.setOwner(p, w.member)
			}
		case p.backup >= 0 || !b.canBackUp(w.member, p.owner):
		case b.members[p.owner].Down: // the backup has the copy, so it becomes the owner
			b.endSearch(p)
			b.setOwner(p, w.member)
		default:
			b.endSearch(p)
			p.backup = w.member
		}
	}
}

// setOwner sets the owner of a partition, and starts the search for a backup.
func (b *builder) setOwner(p *place, member int32) {
	p.owner = member
	b.withoutBackup++
	b.zones[b.members[member].zone].withoutBackup++
}

// endSearch ends the search for a backup of the present owner.
func (b *builder) endSearch(p *place) {
	b.withoutBackup--
	b.zones[b.members[p.owner].zone].withoutBackup--
}

// canBackUp reports whether a member may be the backup of an owner.
func (b *builder) canBackUp(member, owner int32) bool {
	m := &b.members[member]
	from := b.members[owner].zone
	return member != owner && !m.Down && (m.zone != from || !b.zones[from].otherZone)
}

// removeDown removes the members that are down. They took part only to keep their places.
func (b *builder) removeDown() {
	for i := range b.zones {
		z := &b.zones[i]
		z.walkers = slices.DeleteFunc(z.walkers, func(w walker) bool { return b.members[w.member].Down })
	}
}

// mayFindBackup reports whether members of a zone can still become backups, after all
// partitions have owners. It saves the steps of a large zone whose own partitions must be
// backed up by a small one.
func (b *builder) mayFindBackup(z int) bool {
	own := &b.zones[z]
	return b.withoutBackup > own.withoutBackup || !own.otherZone && own.withoutBackup > 0
}

// table returns the result, with the members' numbers instead of their indexes.
func (b *builder) table() *Table {
	for i := range b.places {
		p := &b.places[i]
		p.owner = b.members[p.owner].Number
		if p.backup >= 0 {
			p.backup = b.members[p.backup].Number
		}
	}
	return &Table{places: b.places}
}

func newWalker(member int32, hash uint64, quota int) walker {
	return walker{member, quota, uint16(hash) | 1, uint16(hash >> 16), uint16(hash>>32) | 1, uint16(hash >> 48)}
}

// at returns the partition that a member visits in a step. In Partitions steps it visits each
// partition once, because every operation is reversible.
func (w *walker) at(step uint16) uint16 {
	x := step*w.a + w.b
	x ^= x >> 8
	x = x*w.c + w.d
	return x ^ x>>8
}
