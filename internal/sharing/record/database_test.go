package record

import (
	"bytes"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

// table merges entries as a database does.
type table map[RowID]Row

func (db table) put(rs ...Row) {
	for _, r := range rs {
		if old, ok := db[r.RowID]; !ok || bytes.Compare(r.Rank, old.Rank) > 0 {
			db[r.RowID] = r
		}
	}
}

func (db table) data() (b []byte) {
	for _, r := range db {
		b = AppendData(b, r.Key, r.Data)
	}
	return b
}

func (db table) billed() (tokens limit.Amount) {
	for _, r := range db {
		if r.PeriodEnd != 0 {
			tokens += r.Tokens
		}
	}
	return tokens
}

func (n *Node) changes() (all []Row) {
	for part := range Parts {
		all = n.TakeChanges(all, part, &Watch{})
	}
	return all
}

// everything returns what a node offers a database that has lost the counter key.
func (n *Node) everything() []Row {
	n.RepeatVoided()
	return n.Export(n.changes(), PartOf(key), func(limit.Key) bool { return true })
}

// sweepAt lets a lone node look at all its records.
func (n *Node) sweepAt(now limit.Instant) {
	for range 2 { // the first round ends the activities
		now = now.Add(sweepTime)
		n.Tick(now, &recorder{})
	}
}

func storedUntil(pool, global limit.Instant) *Stored {
	return &Stored{Lists: true, Pool: pool, Global: global, GlobalLimits: map[uint64]bool{1: true}}
}

func TestADatabaseMergesEntriesLikeANode(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, allActions...)
		db := table{}
		for _, r := range rapid.Permutation(h.versions).Draw(t, "order") {
			db.put(r.export(key))
		}
		n := lone(9)
		if err := n.MergeStored(h.now, db.data()); err != nil {
			t.Fatal(err)
		}
		expectSameLevel(t, h.now, h.rule, n.entriesOf(key), merged(h.versions))
	})
}

func TestAnExpiredEntryCountsNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t, allActions...)
		for _, r := range h.versions {
			if used := (entries{r}).used(r.expires(), h.rule); used != 0 {
				t.Fatalf("%d tokens of an entry of kind %d count when it expires", used, r.kind)
			}
		}
	})
}

func TestBillingPeriods(t *testing.T) {
	at := start.Add(40*day + 90*minute)
	for name, c := range map[string]struct {
		rule       *Rule
		start, end limit.Span // after 1 January; 0, 0 for none
	}{
		"month":        {monthly(9), 31 * day, 59 * day},
		"hour":         {fixed(9, hour), 40*day + hour, 40*day + 2*hour},
		"ten minutes":  {fixed(9, 10*minute), 40 * day, 41 * day},
		"bucket":       {bucket(9, hour), 40 * day, 41 * day},
		"short budget": {budget(fixed(9, minute)), 0, 0},
	} {
		n := lone(0)
		n.Add(at, key, c.rule, 1)
		got := n.entriesOf(key)[0].export(key)
		if c.end == 0 && got.PeriodEnd != 0 || c.end != 0 && (got.PeriodStart != start.Add(c.start) || got.PeriodEnd != start.Add(c.end)) {
			t.Errorf("%s: billed from %v to %v", name, got.PeriodStart.Time(), got.PeriodEnd.Time())
		}
	}
}

func TestTheWriterAndTheOwnerListAnEntry(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(100)
	roles := c.roles(key)
	for _, m := range roles {
		m.SetStored(&Stored{Lists: true})
	}
	owner := roles[0]
	backup := roles[1]
	writer := roles[2]
	writer.take(c.Now(), rule, 7)
	c.Run(sec)
	o := len(owner.changes())
	b := len(backup.changes())
	w := len(writer.changes())
	if o != 1 || b != 0 || w != 1 {
		t.Errorf("the owner lists %d entries, the backup %d and the writer %d, want 1, 0 and 1", o, b, w)
	}

	other := lone(9)
	db := table{}
	other.SetStored(&Stored{Lists: true})
	other.take(c.Now(), rule, 60)
	db.put(other.changes()...)
	if err := owner.MergeStored(c.Now(), db.data()); err != nil {
		t.Fatal(err)
	}
	c.Run(sec)
	for _, m := range roles {
		used := m.used(key, rule)
		listed := len(m.changes())
		if used != 67 || listed != 0 {
			t.Errorf("after an entry of another pool, %s counts %d tokens and lists %d entries, want 67 and none", m.name, used, listed)
		}
	}
}

func TestNothingIsListedDuringAnOutage(t *testing.T) {
	n := lone(0)
	n.SetStored(&Stored{Behind: true})
	n.take(start, monthly(100), 7)
	if listed := len(n.shardOf(key).unexported); listed != 0 {
		t.Errorf("%d records are listed", listed)
	}
}

func TestACheckpointWaitsForOtherPools(t *testing.T) {
	rule := monthly(100)
	here := lone(0)
	there := lone(1)
	here.take(start.Add(hour), rule, 30)
	there.take(start.Add(minute), rule, 20)
	later := start.Add(2*day + 5*hour) // without a database, the cell would be gone for four hours
	here.SetStored(storedUntil(later, start))
	here.sweepAt(later)
	here.learn(later, there.entriesOf(key))
	expectUsed(t, here, later, rule, 50)

	here.SetStored(storedUntil(later, later))
	here.sweepAt(later.Add(2 * hour))
	if rs := here.entriesOf(key); len(rs) != 1 || rs[0].kind != checkpoint {
		t.Errorf("after the outage the record has %d entries, want one checkpoint", len(rs))
	}
	expectUsed(t, here, later.Add(3*hour), rule, 50)
}

func TestAnEndedRecordWaitsForTheDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		written, now limit.Span
		stays        bool
		unwritten    uint64
	}{
		"in an outage":              {sec, 5 * hour, true, 0},
		"to repair a restore":       {hour + 5*minute, hour + 5*minute, true, 0},
		"not after it is written":   {2 * hour, 2 * hour, false, 0},
		"not after a day of outage": {sec, 27 * hour, false, 1},
	} {
		n := lone(0)
		stored := storedUntil(start.Add(c.written), limit.Never)
		stored.Behind = c.written < c.now
		n.SetStored(stored)
		n.take(start.Add(minute), fixed(9, hour), 1)
		n.sweepAt(start.Add(c.now))
		if (n.Len() == 1) != c.stays || n.Unwritten() != c.unwritten {
			t.Errorf("%s: %d records stay, and %d are unwritten", name, n.Len(), n.Unwritten())
		}
	}
}

func TestAnOutageLeavesARecordBounded(t *testing.T) {
	n := lone(0)
	rule := bucket(1000, 2*minute)
	most := 0
	n.SetStored(&Stored{Behind: true, Pool: start})
	for now := start; now < start.Add(2*hour); now = now.Add(4 * sec) {
		n.take(now, rule, 40)
		n.Tick(now, &recorder{})
		most = max(most, len(n.shardOf(key).look(key).entries))
	}
	if most < maxUnstoredEntries || most > 2*maxUnstoredEntries || n.Unwritten() == 0 {
		t.Errorf("the record had up to %d entries, and was unwritten %d times", most, n.Unwritten())
	}
}

func TestAResetErasesNothingFromTheBill(t *testing.T) {
	n := lone(0)
	late := lone(1)
	rule := monthly(100)
	n.SetStored(storedUntil(start, start))
	n.take(start, rule, 30)
	late.take(start, rule, 5)
	n.Reset(start.Add(sec), key, rule)
	n.learn(start.Add(2*sec), late.entriesOf(key))
	n.take(start.Add(3*sec), rule, 1)
	expectUsed(t, n, start.Add(3*sec), rule, 1)

	listed := table{}
	compared := table{}
	listed.put(n.changes()...)
	compared.put(n.everything()...)
	if listed.billed() != 36 || !maps.EqualFunc(listed, compared, func(a, b Row) bool { return a.Tokens == b.Tokens }) {
		t.Errorf("the changes bill %d tokens, and a comparison %d, want 36", listed.billed(), compared.billed())
	}
	n.SetStored(storedUntil(start.Add(2*day), start))
	n.sweepAt(start.Add(2 * day))
	if len(n.shardOf(key).voided) != 0 {
		t.Error("the void entries stay for ever")
	}
}

func TestANewNodeCanRepairTheUsageBeforeAReset(t *testing.T) {
	old := lone(0)
	rule := monthly(100)
	db := table{}
	old.SetStored(storedUntil(start, start))
	old.take(start, rule, 30)
	old.Reset(start.Add(sec), key, rule)
	db.put(old.changes()...)
	for _, read := range []func(*Node, limit.Instant, []byte) error{(*Node).Load, (*Node).MergeStored} {
		n := lone(1)
		restored := table{}
		n.SetStored(storedUntil(start, start))
		if err := read(n, start.Add(2*sec), db.data()); err != nil {
			t.Fatal(err)
		}
		restored.put(n.everything()...)
		if restored.billed() != 30 {
			t.Errorf("a comparison bills %d tokens, want 30", restored.billed())
		}
	}
}

func TestAFullTableErasesNothingFromTheBill(t *testing.T) {
	for name, c := range map[string]struct {
		clients int
		loses   bool
	}{
		"ten times its size between two writes": {10 * Parts, false},
		"a larger backlog is reported":          {2 * maxEvictedEntries * Parts, true},
	} {
		n := New(Options{Name: "n", MaxRecords: Parts, Wake: func() {}})
		n.SetStored(&Stored{Lists: true})
		rule := monthly(100)
		for i := range c.clients {
			n.Add(start, keyOf(i), rule, 1)
		}
		var entries []Row
		for part := range 2 * Parts { // the second round must repeat nothing
			entries = n.TakeChanges(entries, part%Parts, &Watch{})
		}
		if lost := c.clients - len(entries); lost != int(n.Unwritten()) || (lost > 0) != c.loses {
			t.Errorf("%s: the database lacks %d of %d clients, and %d count as unwritten", name, lost, c.clients, n.Unwritten())
		}
	}
}

func TestAWriterLeavesItsEntriesToAnOwnerThatStoresThem(t *testing.T) {
	for name, c := range map[string]struct {
		lag                   limit.Span
		global, lost, newView bool
		rows                  int
	}{
		"a healthy pool":                 {},
		"an enforcer does not write":     {lag: maxWriteLag, rows: 1},
		"the owner has not acknowledged": {lost: true, rows: 1},
		"the pool has just changed":      {newView: true, rows: 1},
		"a Global limit":                 {global: true, rows: 1},
	} {
		p := newTrio(t, exact(monthly(1000)))
		p.Run(2 * maxWriteLag)
		for _, m := range p.members {
			m.SetStored(&Stored{Lists: true, Pool: p.Now().Add(-c.lag), GlobalLimits: map[uint64]bool{p.rule.Limit: c.global}})
		}
		if c.lost {
			p.Withhold(t, p.owner.sends(kindAck))
		}
		p.charge(p.third, 1)
		if c.newView {
			p.sendViews()
			p.Run(moment)
		}
		for m, want := range map[*member]int{p.owner: 1, p.third: c.rows} {
			if got := len(m.TakeChanges(nil, PartOf(key), &Watch{Now: p.Now()})); got != want {
				t.Errorf("%s: %s stores %d rows, want %d", name, m.name, got, want)
			}
		}
	}
}
