package postgres

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// usageKey identifies a row of the view.
type usageKey struct {
	Pool, Client string
	Start        int64 // of the period, in seconds
}

// bill has the tokens of each row of the view.
type bill map[usageKey]int64

func (b bill) add(r recordRow, tokens int64) {
	key := usageKey{map[int64]string{spaceEU: "eu", spaceUS: "us"}[r.Spaces[0]], r.Counter, r.PeriodStart.Unix()}
	b[key] += tokens
	if b[key] == 0 || r.PeriodStart.IsZero() {
		delete(b, key)
	}
}

func (db usageDB) bill() bill {
	db.t.Helper()
	b := bill{}
	queryAll(db, func(row pgx.CollectableRow) (key usageKey, err error) {
		var tokens int64
		err = row.Scan(&key.Pool, &key.Client, &key.Start, &tokens)
		b[key] = tokens
		return key, err
	}, "SELECT coalesce(pool, ''), client, extract(epoch FROM period_start)::bigint, tokens FROM sluice.usage")
	return b
}

// usageModel is a database that never deletes a row.
type usageModel map[recordID]recordRow

func (m usageModel) put(r recordRow) {
	if old, ok := m[r.id()]; !ok || r.Version > old.Version {
		m[r.id()] = r
	}
}

func (m usageModel) bill() bill {
	b := bill{}
	for id, r := range m {
		id.Hold = 0
		cell, found := m[id]
		switch kept, open := cell.Holds[strconv.FormatInt(r.Hold, 10)]; {
		case r.Hold == 0:
			b.add(r, r.Tokens)
			for _, kept := range r.Holds {
				b.add(r, kept)
			}
		case r.Version == 0:
		case !found || r.Hold > cell.Version:
			b.add(r, r.Tokens)
		case open:
			b.add(r, r.Tokens-kept)
		}
	}
	return b
}

// affectsLevel reports whether a row is a cell that has not expired, and that no reset or checkpoint has replaced.
func (m usageModel) affectsLevel(r recordRow, now time.Time) bool {
	for _, c := range m {
		if c.Counter == r.Counter && c.CoversFrom != nil && *c.CoversFrom <= r.Since && r.Since < c.Since && slices.Equal(c.Spaces, r.Spaces) {
			return false
		}
	}
	return r.SliceEnd != 0 && r.Hold == 0 && r.Expires.After(now)
}

// change is a version of a row that is on its way to the database.
type change struct {
	row recordRow
	at  time.Time
}

// history plays the enforcers of two pools, whose rows reach the database late, in any order and repeatedly.
type history struct {
	*rand.Rand
	db       usageDB
	now      time.Time
	model    usageModel
	admitted bill
	cell     recordRow // the latest version of the cell that is in use
	pending  []change
	written  []recordRow
}

const historyRetention = 60 * day

func (h *history) send(r recordRow) { h.pending = append(h.pending, change{r, h.now}) }

// beginCell picks a client, whose number decides its kind of limit.
func (h *history) beginCell() {
	client := h.IntN(4) * 64
	c := cellAt(client, h.now, 0).in([]int64{spaceEU, spaceUS}[h.IntN(2)])
	switch hour := h.now.Truncate(time.Hour); client / 64 {
	case 0:
		c = c.until(c.PeriodEnd)
	case 1:
		c = c.during(hour.Truncate(day), hour.Truncate(day).Add(day)).until(hour.Add(time.Duration(1+h.IntN(100)) * time.Hour)).in(spaceGlobal)
	case 2:
		c = c.during(hour, hour.Add(time.Hour))
	case 3: // a day in another time zone, or a short limit
		start := hour.Add(-5 * time.Hour).Truncate(day).Add(5 * time.Hour)
		c = c.during(start, start.Add(day))
		if h.IntN(3) == 0 {
			c = c.unbilled()
		}
	}
	h.cell = c
}

// update makes the next version of the cell.
func (h *history) update(tokens int64, changeHolds func(map[string]int64)) {
	holds := map[string]int64{}
	maps.Copy(holds, h.cell.Holds)
	changeHolds(holds)
	h.cell = h.cell.changed(h.cell.Tokens+tokens, h.cell.Version+1)
	h.cell.Holds = holds
	h.send(h.cell)
}

func (h *history) request() {
	cost := h.Int64N(100)
	if h.IntN(2) == 0 {
		h.update(cost-20, func(map[string]int64) {})
		h.admitted.add(h.cell, cost-20)
		return
	}
	hold := h.cell.Version + 1
	kept := h.Int64N(2) * 50
	name := strconv.FormatInt(hold, 10)
	h.update(0, func(holds map[string]int64) { holds[name] = kept })
	if h.IntN(3) == 0 {
		h.send(h.cell.renewal(hold))
	}
	if h.IntN(4) == 0 { // never settled
		h.admitted.add(h.cell, kept)
		return
	}
	h.admitted.add(h.cell, cost)
	h.pending = append(h.pending, change{h.cell.receipt(hold, cost), h.now.Add(time.Duration(h.IntN(24)) * time.Hour)})
	if h.IntN(2) == 0 { // the writer absorbs the receipt
		h.update(cost, func(holds map[string]int64) { delete(holds, name) })
	}
}

func (h *history) cover() {
	c := checkpointOf(0, march, h.now.Add(-time.Duration(h.IntN(48))*time.Hour)).until(h.now.Add(time.Duration(h.IntN(30)) * day))
	if h.IntN(4) == 0 {
		c = resetOf(0, h.now).until(c.Expires)
	}
	c.Counter = h.cell.Counter
	h.send(c.in(h.cell.Spaces...))
}

// write writes some of the changes that have happened, and repeats some old ones.
func (h *history) write(chance float64) {
	batch := usageModel{}
	h.pending = slices.DeleteFunc(h.pending, func(c change) bool {
		arrives := !c.at.After(h.now) && h.Float64() < chance
		if arrives {
			batch.put(c.row)
			h.written = append(h.written, c.row)
		}
		return arrives
	})
	for range min(3, len(h.written)) {
		batch.put(h.written[h.IntN(len(h.written))])
	}
	for _, r := range batch {
		h.model.put(r)
	}
	h.db.put(slices.Collect(maps.Values(batch))...)
}

// writeLate writes an old cell that no pool has announced. It counts unless its day has a total.
func (h *history) writeLate() {
	r := h.written[h.IntN(len(h.written))]
	if r.PeriodStart.IsZero() {
		return
	}
	r.Writer = h.Int64()
	r.Hold = 0
	r.Holds = nil
	r.Tokens = 1000
	h.db.put(r)
	if h.db.number("SELECT count(*) FROM sluice.totals WHERE counter = $1 AND period_start = $2 AND day = $3",
		r.Counter, r.PeriodStart, (r.SliceEnd-1)/int64(day)) == 0 {
		h.model.put(r)
		h.admitted.add(r, r.Tokens)
	}
}

func (h *history) check(when string, want bill) {
	h.db.t.Helper()
	if diff := cmp.Diff(want, h.db.bill()); diff != "" {
		h.db.t.Fatalf("%s at %s (-want +got):\n%s", when, h.now, diff)
	}
	const sums = "SELECT pool, client, sum(tokens) FROM sluice.%s GROUP BY 1, 2 HAVING sum(tokens) <> 0 ORDER BY 1, 2"
	byPeriod := h.db.lines(fmt.Sprintf(sums, "usage"))
	byDay := h.db.lines(fmt.Sprintf(sums, "usage_by_day('-infinity', 'infinity')"))
	if diff := cmp.Diff(byPeriod, byDay); diff != "" {
		h.db.t.Fatalf("%s at %s (-periods +days):\n%s", when, h.now, diff)
	}
}

func (h *history) cleanUp() {
	written := h.now
	for _, c := range h.pending {
		if c.at.Before(written) {
			written = c.at
		}
	}
	h.db.beat(beat{pool: "eu", seen: h.now, written: h.now, retention: historyRetention}, beat{pool: "us", seen: h.now, written: written})
	h.db.step(step{allHashes >> h.IntN(2), 1 + h.IntN(100)}, h.now)
	h.check("after a step", h.model.bill())
	found := h.db.records()
	for id, r := range h.model {
		if !found[id] && h.model.affectsLevel(r, h.now) {
			h.db.t.Fatalf("at %s, the cleanup has deleted %+v", h.now, r)
		}
	}
}

func (h *history) run() {
	for range 40 {
		h.now = h.now.Add(time.Duration(1 + h.Int64N(int64(12*time.Hour))))
		for range 3 {
			h.now = h.now.Add(time.Second)
			h.beginCell()
			for range 1 + h.IntN(3) {
				h.request()
			}
		}
		if h.IntN(2) == 0 {
			h.cover()
		}
		h.write(0.6)
		if h.IntN(4) == 0 && len(h.written) > 0 {
			h.writeLate()
		}
		if h.IntN(3) == 0 {
			h.cleanUp()
		}
	}
}

func TestRandomHistories(t *testing.T) {
	suite.Only(t, suite.Integration)
	shared := newUsageDB(t)
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			db := shared.cleared(t)
			h := &history{Rand: rand.New(rand.NewPCG(seed, 0)), db: db, now: march.Add(26 * day), model: usageModel{}, admitted: bill{}}
			db.exec("INSERT INTO sluice.clients (counter, key, written_at) VALUES ($1, '{alice}', $2)", hashOf(0), h.now)
			h.run()
			if db.count("totals") == 0 {
				t.Error("the history has made no totals")
			}
			h.now = h.now.Add(day)
			h.write(1)
			h.check("with all rows", h.admitted)
			h.cleanUp()

			h.now = h.now.Add(historyRetention + 31*day)
			db.beat(beat{pool: "other", seen: h.now, written: h.now, retention: historyRetention})
			for range 7 { // a round takes a week of periods
				db.cleanUp(h.now)
			}
			if left := db.count("records") + db.count("totals") + db.count("clients"); left > 0 || db.count("enforcers") != 1 || db.count("spaces") != 1 {
				t.Errorf("%d rows, or those of an old pool, have outlasted the retention", left)
			}
		})
	}
}
