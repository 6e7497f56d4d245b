package postgres

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestUsageByDay(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	held := cellAt(1, march.Add(day), 0).holding(2, 50)
	unnamed := cellAt(3, march, 8)
	unnamed.Limit = 77
	db.put(
		cellAt(1, march, 10), cellAt(1, march.Add(day-time.Minute), 20), cellAt(1, march, 3).in(spaceUS).ofWriter(2),
		held, held.receipt(2, 7),
		cellAt(1, march.Add(2*day), -5),
		cellAt(1, march.Add(3*day), 4), cellAt(1, march.Add(3*day+time.Hour), -4),
		cellAt(1, march.Add(4*day), 100).unbilled(),
		cellAt(1, march.Add(9*day), 40),
		cellAt(2, march, 2).in(spaceGlobal, spaceEU), cellAt(2, march.Add(time.Hour), 4).in(spaceGlobal, spaceUS),
		unnamed,
	)
	db.exec("INSERT INTO sluice.clients (counter, key) VALUES ($1, '{alice}')", hashOf(1))
	alice := " shop api monthly " + hashOf(1) + " {alice} "
	check := func() {
		t.Helper()
		db.wantLines("SELECT * FROM sluice.usage_by_day('-infinity', 'infinity') ORDER BY client, day, pool",
			"[eu"+alice+"2021-03-01 30]",
			"[us"+alice+"2021-03-01 3]",
			"[eu"+alice+"2021-03-02 7]",
			"[eu"+alice+"2021-03-03 -5]",
			"[eu"+alice+"2021-03-10 40]",
			"[ shop api monthly "+hashOf(2)+"  2021-03-01 6]",
			"[eu    "+hashOf(3)+"  2021-03-01 8]",
		)
		for days, want := range map[string]string{
			"'2021-03-02', '2021-03-10'": "{7,-5}",
			"'2021-03-03', '2021-03-11'": "{-5,40}",
			"'2021-03-02', '2021-03-02'": "",
			"'2021-03-11', '2021-03-01'": "",
			"'infinity', '-infinity'":    "",
			"NULL, '2021-03-11'":         "",
			"'2021-03-01', NULL":         "",
		} {
			db.wantLines("SELECT array_agg(tokens ORDER BY day) FROM sluice.usage_by_day("+days+")", "["+want+"]")
		}
	}
	check()
	db.cleanUp(march.Add(9*day + 2*time.Hour))
	db.expect("with totals, and the record of the last hours", 1, 89)
	check()

	db.put(cellAt(1, march, 10)) // a copy of a record that has a total
	check()
	db.exec("SET timezone = 'America/New_York'")
	if got := db.number("SELECT sum(tokens) FROM sluice.usage_by_day('2021-03-01', '2021-03-02') WHERE day::text = '2021-03-01'"); got != 47 {
		t.Errorf("in another time zone, the first day has %d tokens, want 47", got)
	}
}

func TestUsageByDayIsOnlyForBoundRoles(t *testing.T) {
	suite.Only(t, suite.Integration)
	const query = "SELECT tokens FROM sluice.usage_by_day('2021-03-01', '2021-04-01')"
	db := databaseOfVersion(t, 7)
	role, team := db.login(t, "team")
	reader, unbound := db.login(t, "reader")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	db.exec("GRANT USAGE ON SCHEMA sluice TO " + reader)
	unnamed := cellAt(2, march, 20)
	unnamed.Limit = 77
	db.put(cellAt(1, march, 10), unnamed)

	wantProblem(t, migrate(t.Context(), db.conn, migrations()), "")
	team.wantLines(query, "[10]")
	wantProblem(t, unbound.try(query), "permission denied for function usage_by_day")
	wantProblem(t, makeUsable(t.Context(), db.conn, migrations()[:7]), "") // as an enforcer of an earlier release does
}
