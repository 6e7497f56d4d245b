package postgres

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// usedOn returns the usage of a day of March 2021, or for a higher number of a later month, under a billing day.
func usedOn(dayOfMarch, billingDay int, tokens int64) recordRow {
	at := march.AddDate(0, 0, dayOfMarch-1).Add(12 * time.Hour)
	start := time.Date(at.Year(), at.Month(), billingDay, 0, 0, 0, 0, time.UTC)
	if start.After(at) {
		start = start.AddDate(0, -1, 0)
	}
	return cellAt(1, at, tokens).during(start, start.AddDate(0, 1, 0))
}

func (db usageDB) wantPeriods(want ...string) {
	db.t.Helper()
	db.wantLines("SELECT to_char(period_start, 'MM/DD'), to_char(period_end, 'MM/DD'), tokens FROM sluice.usage ORDER BY period_start", want...)
}

var changesOfDay = map[string]struct {
	rows []recordRow
	want []string
}{
	"an earlier end": {
		[]recordRow{usedOn(12, 10, 900), usedOn(20, 25, 10), usedOn(26, 25, 50)},
		[]string{"[03/10 03/25 910]", "[03/25 04/25 50]"},
	},
	"a later end": {
		[]recordRow{usedOn(12, 10, 900), usedOn(38, 10, 5), usedOn(39, 5, 10), usedOn(45, 5, 50)},
		[]string{"[03/10 05/05 965]"},
	},
	"a quiet client": {
		[]recordRow{usedOn(12, 10, 900), usedOn(26, 25, 50)},
		[]string{"[03/10 03/25 900]", "[03/25 04/25 50]"},
	},
	"after the old period": {
		[]recordRow{usedOn(38, 10, 900), usedOn(45, 5, 50)},
		[]string{"[03/10 04/10 900]", "[04/10 05/05 50]"},
	},
	"there and back": {
		[]recordRow{usedOn(12, 10, 900), usedOn(14, 25, 10), usedOn(16, 10, 50), usedOn(42, 10, 1)},
		[]string{"[03/10 04/10 960]", "[04/10 05/10 1]"},
	},
}

func TestPeriodsDoNotOverlap(t *testing.T) {
	suite.Only(t, suite.Integration)
	shared := newUsageDB(t)
	for name, tc := range changesOfDay {
		t.Run(name, func(t *testing.T) {
			db := shared.cleared(t)
			for _, row := range tc.rows {
				db.put(row)
			}
			db.wantPeriods(tc.want...)
			db.beat(beat{pool: "eu", node: "a", seen: march.Add(99 * day), written: march.Add(99 * day), retention: 100 * day})
			db.cleanUp(march.Add(99 * day))
			db.wantPeriods(tc.want...)
			if n := db.count("records"); n > 0 {
				t.Errorf("the cleanup has left %d records", n)
			}
		})
	}
}

func TestPeriodsOfAnEarlierReleaseDoNotOverlap(t *testing.T) {
	suite.Only(t, suite.Integration)
	tc := changesOfDay["an earlier end"]
	for _, summed := range []bool{false, true} {
		url := pgtest.Database(t)
		db := usageDB{t: t, url: url, conn: connectBare(t, url, nil)}
		wantProblem(t, migrate(t.Context(), db.conn, migrations()[:4]), "")
		db.exec(addPoolsAndLimit)
		db.put(tc.rows...)
		if summed {
			db.exec("SELECT sluice.clean_up($1, '1 second', $2, $3)", march.Add(99*day), allHashes, maxStepRows)
		}
		db.wantPeriods("[02/25 03/25 10]", "[03/10 04/10 900]", "[03/25 04/25 50]")
		wantProblem(t, Source{URL: url}.Migrate(t.Context()), "")
		db.another().wantPeriods(tc.want...)
	}
}

func TestAMovedPeriodIsDeletedAsAWhole(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.put(changesOfDay["a later end"].rows...)
	for _, c := range []struct {
		now  time.Time
		want []string
	}{
		{march.AddDate(0, 2, 10), []string{"[03/10 05/05 965]"}}, // the own period of the first tokens ended a month ago
		{march.AddDate(0, 3, 0), nil},
	} {
		db.beat(beat{pool: "eu", node: "a", seen: c.now, written: c.now, retention: 10 * day})
		db.cleanUp(c.now)
		db.cleanUp(c.now)
		db.wantPeriods(c.want...)
	}
	if left := db.count("moved_periods") + db.count("totals"); left > 0 {
		t.Errorf("%d rows are left", left)
	}
}

func TestANewBillingDayRepeatsNoCrossing(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.put(changesOfDay["an earlier end"].rows...)
	db.exec(`INSERT INTO sluice.crossing_rows
		SELECT counter, period_start, 10, 80, 'eu', limit_id, period_end, tokens, to_timestamp(since / 1e9), NULL FROM sluice.records`)
	db.wantLines("SELECT to_char(period_start, 'MM/DD'), to_char(period_end, 'MM/DD'), tokens FROM sluice.crossings ORDER BY 1",
		"[03/10 03/25 900]", "[03/25 04/25 50]")
}
