package record

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// drawEntry returns an entry with any values, also ones that no frame could carry.
func drawEntry(t *rapid.T) entry {
	instant := func(name string) limit.Instant { return limit.Instant(rapid.Int64().Draw(t, name)) }
	amount := func(name string) limit.Amount { return limit.Amount(rapid.Int64().Draw(t, name)) }
	r := entry{
		rule: monthly(limit.Amount(rapid.IntRange(1, 3).Draw(t, "quota"))),
		kind: rapid.SampledFrom([]kind{reset, checkpoint, cell, receipt}).Draw(t, "kind"),
		end:  instant("end"), since: instant("since"), at: instant("at"), time: instant("time"),
		charged: amount("charged"), refunded: amount("refunded"),
		writer: rapid.Uint64().Draw(t, "writer"), stamp: rapid.Uint64().Draw(t, "stamp"),
		number: rapid.Uint32().Draw(t, "number"), version: rapid.Uint32().Draw(t, "version"),
		from: rapid.Int32().Draw(t, "from"), own: rapid.Bool().Draw(t, "own"),
	}
	if rapid.Bool().Draw(t, "ordinary") {
		r.end = start.Add(day * limit.Span(rapid.IntRange(0, 2).Draw(t, "day")))
		r.number = 0
		r.time = 0
	}
	if rapid.Bool().Draw(t, "details") {
		r.details = &details{}
		r.state, _ = r.rule.Params.StateOf([3]uint64(rapid.SliceOfN(rapid.Uint64(), 3, 3).Draw(t, "state")))
		for range rapid.IntRange(0, 2).Draw(t, "holds") {
			r.holds = append(r.holds, hold{rapid.Uint32().Draw(t, "hold"), rapid.Bool().Draw(t, "keeps"), amount("estimate"), instant("deadline")})
		}
	}
	return r
}

// drawAllowances may give a record an allowance and another grant, with the fields that a packed record keeps.
func drawAllowances(t *rapid.T, r *record) {
	c := rapid.SampledFrom(r.entries).Draw(t, "entry")
	until := startOf(rapid.Uint32().Draw(t, "until"))
	tokens := limit.Amount(rapid.Int64Min(1).Draw(t, "tokens"))
	number := rapid.Uint32().Draw(t, "number")
	if rapid.Bool().Draw(t, "allowance") {
		r.allowance = allowance{rule: c.rule, epoch: number, tokens: tokens, used: tokens / 2, until: until}
	}
	if rapid.Bool().Draw(t, "grant") {
		writer := c.writer + rapid.Uint64Max(1).Draw(t, "without a cell")
		r.grants = append(r.grants, grant{writer: writer, serial: number, tokens: tokens - 1, until: until})
	}
}

func TestPackingCoversAllFields(t *testing.T) {
	for value, want := range map[reflect.Type]int{
		reflect.TypeFor[entry](): 16, reflect.TypeFor[details](): 2, reflect.TypeFor[hold](): 4, reflect.TypeFor[record](): 15,
		reflect.TypeFor[allowance](): 7, reflect.TypeFor[grant](): 6,
	} {
		if value.NumField() != want {
			t.Errorf("%v has %d fields, and had %d: pack the new one in packed.go, and draw it in this file", value, value.NumField(), want)
		}
	}
}

// storeModel compares a store with a map.
type storeModel struct {
	store
	rooms *memquota.Table
	want  map[limit.Key]record
}

func (m *storeModel) drawKey(t *rapid.T) limit.Key {
	return keyOf(rapid.IntRange(0, 20).Draw(t, "key"))
}

func (m *storeModel) change(t *rapid.T) {
	key := m.drawKey(t)
	r := m.find(key)
	if r == nil {
		r = m.add(key, m.rooms.Of(rapid.Uint64Range(1, 2).Draw(t, "limit"), 0))
	}
	if len(r.entries) == 0 || rapid.Bool().Draw(t, "grows") {
		r.entries = append(r.entries, drawEntry(t))
	}
	r.untold = limit.Amount(rapid.Int64().Draw(t, "untold"))
	r.told = rapid.Uint64().Draw(t, "told")
	r.epoch = rapid.Uint32().Draw(t, "epoch")
	r.checkAt = startOf(rapid.Uint32().Draw(t, "check"))
	drawAllowances(t, r)
	want := *r
	want.grants = slices.Clone(r.grants)
	want.entries = slices.Clone(r.entries)
	m.want[key] = want
	if rapid.Bool().Draw(t, "packs") {
		m.pack(r)
	}
}

func (m *storeModel) remove(t *rapid.T) {
	if r := m.find(m.drawKey(t)); r != nil {
		delete(m.want, r.key)
		m.delete(r)
	}
}

func (m *storeModel) packAll(*rapid.T) {
	for len(m.unpacked) > 0 {
		m.pack(m.unpacked[0])
	}
}

func (m *storeModel) check(t *rapid.T) {
	if m.len() != len(m.want) {
		t.Fatalf("%d records, want %d", m.len(), len(m.want))
	}
	var packedEntries, withRule, withWriter int
	for key, want := range m.want {
		got := m.look(key)
		if got == nil {
			t.Fatalf("%+v is missing", want)
			return
		}
		want.gap = got.gap
		if len(got.grants)+len(want.grants) == 0 { // either may be nil
			want.grants = got.grants
		}
		want.index = int32(m.slotOf(key))
		if got.memory != want.memory || !reflect.DeepEqual(*got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		if got == &m.peeked {
			packedEntries += len(got.entries)
		}
	}
	for _, e := range m.packed.rules.items {
		withRule += e.entries
	}
	for _, e := range m.packed.writers.items {
		withWriter += e.entries
	}
	if withRule != packedEntries || withWriter != packedEntries {
		t.Fatalf("the rules count %d entries and the writers %d, want %d", withRule, withWriter, packedEntries)
	}
}

func TestAStoreKeepsItsRecordsWhole(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &storeModel{rooms: new(memquota.Plan).NewTable(), want: map[limit.Key]record{}}
		t.Repeat(map[string]func(*rapid.T){"change": m.change, "add": m.change, "remove": m.remove, "pack": m.packAll, "": m.check})
	})
}

func (n *Node) countUnpacked() (count int) {
	for i := range n.shards {
		count += len(n.shards[i].unpacked)
	}
	return count
}

func TestPackedRecordsAreHandedOverOnAPoorLink(t *testing.T) {
	const keys = 2000
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(1000)
	for i := range keys {
		for _, m := range c.members {
			m.Add(c.Now(), keyOf(i), rule, 1)
		}
	}
	c.Run(2 * activeTime)
	for _, m := range c.members {
		if unpacked := m.countUnpacked(); unpacked > 0 {
			t.Fatalf("%s has not packed %d quiet records", m.name, unpacked)
		}
	}
	c.link = poorLink
	c.boot("", nil)
	c.sendViews()
	c.Run(2 * activeTime)
	for i := range keys {
		c.expectKept(keyOf(i), rule, 3, 3)
	}
	c.expectIdle()
}

// Otherwise a start, or a pass over all clients, would need several times the memory.
func TestLoadingAndReadingLeaveRecordsPacked(t *testing.T) {
	writer := lone(1)
	n := lone(2)
	rule := monthly(1000)
	writer.take(start, rule, 5)
	if err := n.Load(start, writer.AppendPart(nil, PartOf(key))); err != nil {
		t.Fatal(err)
	}
	expectUsed(t, n, start, rule, 5)
	n.RuleInUse(start, key)
	n.Balance(start, key, rule)
	n.Undelivered([]limit.Key{key}, n.Stamps())
	n.Export(nil, PartOf(key), func(limit.Key) bool { return true })
	if got := n.CountAll()[rule.Limit].All; got != 1 || n.countUnpacked() > 0 {
		t.Errorf("%d records, of which %d are unpacked; want 1 and 0", got, n.countUnpacked())
	}
}

func TestKeepersOfManyClientsPackTheirRecordsEarly(t *testing.T) {
	const keys = 10 * manyUnpacked
	c := newTrio(t, monthly(1000))
	neighbour := func(i int) limit.Key { return limit.Key{Hi: key.Hi, Lo: uint64(i)} } // with the same shard and keepers
	for i := range keys {
		for _, m := range c.members {
			m.Take(c.Now(), &Charge{Key: neighbour(i), Rule: c.rule, Cost: 1})
		}
	}
	c.Run(activeTime - sec)
	for m, want := range map[*member]int{c.owner: manyUnpacked, c.backup: manyUnpacked, c.third: keys} {
		if got := m.countUnpacked(); got != want {
			t.Errorf("%s has %d unpacked records, want %d", m.name, got, want)
		}
	}
	for i := range keys {
		if got := c.backup.used(neighbour(i), c.rule); got != 3 {
			t.Fatalf("the backup counts %d tokens of client %d, want 3", got, i)
		}
	}
}
