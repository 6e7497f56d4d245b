package postgres

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestCleanupDeletesRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	type rows = []recordRow
	hour := func(n time.Duration) time.Time { return march.Add(n * time.Hour) }
	now, later := hour(51), hour(1000) // the first day ended 27 hours ago
	cell := cellAt(1, hour(5), 10)
	second := cellAt(1, hour(6), 20)
	recent := cellAt(1, hour(50), 30)
	lasting := cell.until(later)
	point := checkpointOf(1, hour(1), hour(6))
	tests := map[string]struct {
		goes, stays rows
		totals      int64
	}{
		"an expired day":                   {goes: rows{cell, second}, totals: 1},
		"a day of two pools":               {goes: rows{cell, second.in(spaceUS, spaceEU)}, totals: 2},
		"a day with a row that counts":     {stays: rows{cell, second.until(later).in(spaceUS)}},
		"a recent day":                     {stays: rows{cellAt(1, hour(24), 1)}},
		"an hour that ended 27 hours ago":  {goes: rows{cellAt(1, hour(23), 1).during(hour(23), hour(24))}, totals: 1},
		"an hour that ended 26 hours ago":  {stays: rows{cellAt(1, hour(24), 1).during(hour(24), hour(25))}},
		"a day with an open hold":          {goes: rows{cell.holding(2, 7), cell.receipt(2, 3), cell.receipt(3, 4), cell.renewal(4)}, totals: 1},
		"a covered cell":                   {goes: rows{lasting}, stays: rows{point}, totals: 1},
		"a cell before a reset":            {goes: rows{lasting}, stays: rows{resetOf(1, hour(6))}, totals: 1},
		"a cell after a checkpoint":        {stays: rows{second.until(later), point}},
		"a cell before a checkpoint":       {stays: rows{cellAt(1, hour(0), 1).until(later), point}},
		"a checkpoint of another client":   {stays: rows{lasting, checkpointOf(2, hour(1), hour(6))}},
		"a checkpoint in one of two pools": {stays: rows{lasting.in(spaceEU, spaceUS), point}},
		"a void checkpoint":                {goes: rows{point}, stays: rows{lasting, resetOf(1, hour(2))}},
		"rows without a period":            {goes: rows{recent.unbilled()}, stays: rows{lasting.unbilled()}},
		"absorbed receipts": {
			goes:  rows{recent.receipt(1, 5), recent.renewal(2)},
			stays: rows{recent.holding(4, 0), recent.receipt(3, 5).in(spaceUS), recent.receipt(4, 5), recent.receipt(5, 5)},
		},
		"a receipt without its cell":   {stays: rows{recent.receipt(1, 5)}},
		"a replaced checkpoint":        {goes: rows{point}, stays: rows{checkpointOf(1, hour(1), hour(7)).in(spaceUS, spaceEU)}},
		"a checkpoint with older rows": {stays: rows{point, checkpointOf(1, hour(2), hour(7))}},
		"checkpoints of the same time": {stays: rows{point, checkpointOf(1, hour(2), hour(6))}},
		"checkpoints of two pools":     {stays: rows{point, checkpointOf(1, hour(1), hour(7)).in(spaceUS)}},
		"a replaced reset":             {goes: rows{resetOf(1, hour(1)), point}, stays: rows{resetOf(1, hour(7))}},
		"a reset before a checkpoint":  {stays: rows{resetOf(1, hour(1)), point}},
		"an expired checkpoint":        {goes: rows{point.until(now), lasting}, stays: rows{recent}, totals: 1},
		"an expired reset over a cell": {stays: rows{resetOf(1, now).until(now), recent.until(later)}},
	}
	shared := newUsageDB(t)
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			db := shared.cleared(t)
			db.put(slices.Concat(tc.goes, tc.stays)...)
			before := db.tokens()
			db.cleanUp(now)
			found := db.records()
			for i, r := range slices.Concat(tc.goes, tc.stays) {
				if want := i >= len(tc.goes); found[r.id()] != want {
					t.Errorf("row %d exists: %t, want %t", i, !want, want)
				}
			}
			tokens := db.tokens()
			totals := db.count("totals")
			if tokens != before || totals != tc.totals {
				t.Errorf("%d tokens and %d totals, want %d and %d", tokens, totals, before, tc.totals)
			}
		})
	}
}

func TestCleanupWaitsForUnwrittenRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	now := march.Add(10 * day)
	late, enough := march.Add(50*time.Hour), march.Add(51*time.Hour) // a hold of the first day may be settled on the second
	tests := map[string]struct {
		beats []beat
		waits bool
	}{
		"a pool is behind":            {[]beat{{pool: "eu", seen: now, written: now}, {pool: "us", seen: now, written: late}}, true},
		"a pool is cut off":           {[]beat{{pool: "us", seen: now.Add(-6 * day), written: late}}, true},
		"a pool is gone":              {[]beat{{pool: "us", seen: now.Add(-7 * day), written: late}}, false},
		"a pool has stopped":          {[]beat{{pool: "us", seen: now, written: late, stopped: true}}, false},
		"a pool has written the day":  {[]beat{{pool: "us", seen: now, written: enough}}, false},
		"a peer has written the rest": {[]beat{{pool: "us", seen: now, written: late}, {pool: "us", node: "b", seen: now, written: now, stopped: true}}, false},
	}
	shared := newUsageDB(t)
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			db := shared.cleared(t)
			db.put(cellAt(1, march, 10))
			db.beat(tc.beats...)
			db.cleanUp(now)
			if waits := db.count("records") == 1; waits != tc.waits {
				t.Errorf("the cleanup waits: %t, want %t", waits, tc.waits)
			}
		})
	}
}

func (db usageDB) expect(when string, records, tokens int64) {
	db.t.Helper()
	r := db.count("records")
	n := db.tokens()
	if r != records || n != tokens {
		db.t.Fatalf("%s: %d records and %d tokens, want %d and %d", when, r, n, records, tokens)
	}
}

func TestTotalIsFinal(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := march.Add(3 * day)
	cell := cellAt(1, march, 10).until(march.Add(31 * day))
	db.put(cell, resetOf(1, march.Add(time.Hour)).until(now))
	db.cleanUp(now)
	db.expect("after the sum", 0, 10)
	db.put(cell.in(spaceUS))
	db.cleanUp(now)
	db.expect("with a copy that affects a level", 1, 10)
	db.cleanUp(cell.Expires)
	db.expect("after the copy has expired", 0, 10)
}

func TestRetention(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	april := march.AddDate(0, 1, 0)
	last := cellAt(1, april.Add(-time.Hour), 20).until(april.Add(12 * day))
	db.put(cellAt(1, march, 10), cellAt(2, march, 1), last)
	db.exec("INSERT INTO sluice.clients (counter, key, written_at) VALUES ($1, '{a}', $3), ($2, '{b}', $3)", hashOf(1), hashOf(2), march)
	run := func(days time.Duration) {
		now := april.Add(days * day)
		db.beat(beat{pool: "eu", seen: now, written: now, retention: day})
		db.cleanUp(now)
	}

	db.cleanUp(april.Add(2 * day))
	db.expect("without enforcers", 1, 31)
	db.beat(beat{pool: "us", seen: april.Add(2 * day), stopped: true, written: april, retention: 100 * day})
	run(3)
	run(8)
	db.expect("while a pool with a longer retention pauses", 1, 31)
	run(9)
	db.expect("while a period has a record", 1, 30)
	if keys := db.texts("SELECT key[1] FROM sluice.clients"); !slices.Equal(keys, []string{"a"}) {
		t.Errorf("keys %q, want only that of the client with usage", keys)
	}
	run(12)
	db.expect("after the retention", 0, 0)
}

func TestCleanupDeletesPoolsAndKeys(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := march.Add(10 * day)
	for node, age := range map[string]time.Duration{"live": 0, "silent": time.Hour, "crashed": 2 * time.Hour} {
		db.beat(beat{pool: "eu", node: node, seen: now.Add(-age), written: now, retention: 400 * day})
	}
	db.beat(beat{pool: "us", node: "gone", seen: now.Add(-7 * day), written: now})
	db.exec(`INSERT INTO sluice.spaces (id, pool, seed, born, written_at, expires_at)
		VALUES (3, 'record', '', 0, $1, $1), (4, 'total', '', 0, $1, $1), (5, 'new', '', 0, $2, $2)`, march, now)
	db.exec("INSERT INTO sluice.clients (counter, key, written_at) VALUES ($1, '{record}', $5), ($2, '{total}', $5), ($3, '{old}', $5), ($4, '{new}', $6)",
		hashOf(1), hashOf(2), hashOf(3), hashOf(4), march, now.Add(-day))
	db.put(cellAt(1, now, 1).in(spaceGlobal, 3), cellAt(2, march, 1).in(4))
	for range 4 { // the last step must remember the spaces of the first
		db.step(step{allHashes / 4, maxStepRows}, now)
	}
	for sql, want := range map[string][]string{
		"SELECT node FROM sluice.enforcers ORDER BY 1": {"live", "silent"},
		"SELECT pool FROM sluice.spaces ORDER BY 1":    {"eu", "new", "record", "total"},
		"SELECT key[1] FROM sluice.clients ORDER BY 1": {"new", "record", "total"},
	} {
		if got := db.texts(sql); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", sql, got, want)
		}
	}
}

func (db usageDB) maintain(now time.Time) {
	db.t.Helper()
	if err := Maintain(db.t.Context(), db.conn, now); err != nil {
		db.t.Fatal(err)
	}
}

// A tenth of a round visits a tenth of the counters, however many enforcers call.
func TestCleanupHasOneRate(t *testing.T) {
	suite.Only(t, suite.Integration)
	shared := newUsageDB(t)
	for _, callers := range []time.Duration{1, 4} {
		db := shared.cleared(t)
		start := march.Add(day)
		for client := range 32 {
			db.put(cellAt(client, march, 1).unbilled())
		}
		for i := range callers * (roundTime / 10 / MaintainInterval) {
			jitter := i % 3 * 100 * time.Millisecond
			db.maintain(start.Add(i*MaintainInterval/callers - jitter))
		}
		if deleted := 32 - db.count("records"); deleted < 26 || deleted > 27 {
			t.Errorf("%d callers have visited %d of 256 counters, want a tenth", callers, deleted)
		}
	}
}

func TestStepIsBounded(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	for client := range 10 {
		db.put(cellAt(client, march, 1).unbilled(), cellAt(client, march.Add(time.Hour), 1).unbilled())
	}
	for _, left := range []int64{14, 8, 2, 0} {
		db.step(step{allHashes, 4}, march.Add(day))
		db.expect("after a step", left, 0)
	}
}

func TestCleanupDoesNotRunAheadOfTheDatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := time.Now()
	db.put(cellAt(0, now.UTC(), 1))
	db.maintain(now.Add(1000 * day))
	db.expect("after a step with a wrong clock", 1, 1)
}

// If the cleanup waited for a lock, this test would never end.
func TestCleanupSkipsLockedRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := march.Add(3 * day)
	writer := db.another()
	cell := cellAt(1, march, 10)
	short := cellAt(3, march, 1).unbilled()
	db.put(cell, cellAt(1, march.Add(time.Hour), 20), cellAt(2, march, 100), short)
	writer.exec("BEGIN")
	writer.put(cell.changed(11, 2), short.changed(2, 2))
	db.cleanUp(now)
	db.expect("during the update", 3, 130)
	writer.exec("COMMIT")
	db.cleanUp(now)
	db.expect("after the update", 0, 131)
}

func TestOnlyOneStepRuns(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := march.Add(3 * day)
	other := db.another()
	other.exec("BEGIN")
	other.maintain(now)
	db.put(cellAt(0, march, 1))
	db.maintain(now)
	db.expect("during another step", 1, 1)
}

func TestCleanupKeepsAnUpdateThatCommitsMeanwhile(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	now := march.Add(3 * day)
	cleaner := db.another()
	cell := cellAt(1, march, 10).until(now.Add(day))
	db.put(cell, cellAt(1, march.Add(time.Hour), 20), resetOf(1, now))

	// The step stops after it has read the rows, and before it locks them.
	db.exec(`ALTER FUNCTION sluice.covering RENAME TO real_covering;
		CREATE FUNCTION sluice.covering(uuid, bigint, bigint[]) RETURNS SETOF sluice.records LANGUAGE plpgsql STABLE AS $$
		BEGIN
			PERFORM pg_advisory_xact_lock(1);
			RETURN QUERY SELECT * FROM sluice.real_covering($1, $2, $3);
		END $$;
		SELECT pg_advisory_lock(1)`)
	done := make(chan error, 1)
	go func() { done <- step{allHashes, maxStepRows}.take(t.Context(), cleaner.conn, now) }()
	for db.number("SELECT cardinality(pg_blocking_pids($1))", cleaner.conn.PgConn().PID()) == 0 && len(done) == 0 {
		db.exec("SELECT pg_sleep(0.005)")
	}
	db.put(cell.changed(11, 2))
	db.exec("SELECT pg_advisory_unlock(1)")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	db.expect("after the first round", 3, 31)
	db.cleanUp(now)
	db.expect("after the second round", 1, 31)
}
