package postgres

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// recipe returns a file of SQL from the guide to plans.
func recipe(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/plans.md")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile("(?s)```sql " + regexp.QuoteMeta(name) + "\n(.*?)```").FindSubmatch(page)
	if match == nil {
		t.Fatalf("docs/plans.md has no file %s", name)
	}
	return string(match[1])
}

func awaitBlockedSession(t *testing.T, db usageDB) {
	t.Helper()
	wait.For(t, "the second call to wait", func() error {
		if len(db.texts("SELECT pid::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'")) == 0 {
			return errors.New("no session waits for a lock")
		}
		return nil
	})
}

// The tutorial runs these functions too, but one call at a time.
func TestAllKeysOfACustomerHaveOnePack(t *testing.T) {
	suite.Only(t, suite.Integration)
	const newPack, newKey = `SELECT set_customer('acme', '{"pack": "new", "bought": 9}')`, "SELECT add_key('acme', 'c')"
	for name, calls := range map[string][2]string{"a key during a purchase": {newPack, newKey}, "a purchase during a new key": {newKey, newPack}} {
		t.Run(name, func(t *testing.T) {
			db := newUsageDB(t)
			db.exec(recipe(t, "customers.sql"))
			role, team := db.login(t, "team")
			db.exec("SELECT sluice.bind_role($1, 'shop')", role)
			for key, org := range map[string]string{"a": "acme", "b": "acme", "other": "globex"} {
				team.exec(putSQL, key, `{"org": "`+org+`", "quota": 3, "pack": "old", "bought": 5}`)
			}
			first := db.another()
			first.exec("BEGIN; " + calls[0])
			var second sync.WaitGroup
			second.Go(func() { wantProblem(t, team.try(calls[1]), "") })
			awaitBlockedSession(t, db)
			first.exec("COMMIT")
			second.Wait()
			team.wantLines("SELECT key, data ->> 'pack', data ->> 'bought', data ->> 'quota' FROM sluice.rows ORDER BY key",
				"[a new 9 3]", "[b new 9 3]", "[c new 9 3]", "[other old 5 3]")
		})
	}
}

func TestTheRolloverJobKeepsASimultaneousTopUp(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(recipe(t, "customers.sql"))
	role, team := db.login(t, "team")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	team.exec(putSQL, "a", `{"org": "acme", "quota": 3, "day": 1, "rolloverSince": "2026-01-01", "bought": 5}`)
	topUp := db.another()
	topUp.exec(`BEGIN; SELECT set_customer('acme', '{"bought": 9}')`)
	var job sync.WaitGroup
	job.Go(func() {
		wantProblem(t, team.try(strings.ReplaceAll(recipe(t, "rollover.sql"), ":'day'", "'2027-01-01'")), "")
	})
	awaitBlockedSession(t, db)
	topUp.exec("COMMIT")
	job.Wait()
	team.wantLines("SELECT data ->> 'bought', data ->> 'carry' FROM sluice.rows", "[9 3]")
}

func TestTheRecipesKeepRowsAfterAMistake(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(recipe(t, "customers.sql"))
	role, team := db.login(t, "team")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	team.exec(putSQL, "a", `{"org": "acme"}`)
	team.exec(putSQL, "b", `{"org": "globex"}`)
	team.exec("SELECT set_customer('acme', NULL), add_key('acme', 'b')")
	team.wantLines("SELECT key, data ->> 'org' FROM sluice.rows ORDER BY key", "[a acme]", "[b globex]")
}

// A policy reads such columns, so a recipe that missed them would leave a suspended customer its credits.
func TestTheRecipesFindColumnsInAnotherCase(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(recipe(t, "customers.sql"))
	role, team := db.login(t, "team")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	team.exec(putSQL, "a", `{"Org": "acme", "Quota": 3, "Day": 1, "RolloverSince": "2026-01-01", "Bought": 5}`)
	team.exec(putSQL, "b", `{"ORG": "globex", "Bought": 7}`)
	team.exec(putSQL, "twins", `{"ORG": "acme", "Org": "acme", "Bought": 8}`)
	team.exec(`SELECT add_key('acme', 'b'), add_key('acme', 'c')`)
	team.exec(`SELECT set_customer('acme', '{"bought": 0}')`)
	team.exec(strings.ReplaceAll(recipe(t, "rollover.sql"), ":'day'", "'2027-01-01'"))
	team.wantLines("SELECT key, sluice.column_of(data, 'bought'), coalesce(data ->> 'carry', '-') FROM sluice.rows ORDER BY key",
		"[a 0 3]", "[b 7 -]", "[c 0 3]", "[twins 8 -]")
}
