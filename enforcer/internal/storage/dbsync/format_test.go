package dbsync

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Each dump has the schema and the rows that a release has written, see test/storage/testdata/save.sh. Its first line has its time.
func TestDatabasesOfEarlierReleases(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	dumps, _ := filepath.Glob("testdata/0.*.sql")
	if len(dumps) == 0 {
		t.Fatal("there is no dump")
	}
	for _, path := range dumps {
		t.Run(filepath.Base(path), func(t *testing.T) {
			url, dump := loadDump(t, path)
			firstLine, _, _ := strings.Cut(dump, "\n")
			saved, err := time.Parse("-- "+time.RFC3339, firstLine)
			if err != nil {
				t.Fatal(err)
			}
			expectSavedUsage(t, url, saved.Add(time.Second), "/alice", "/bob")
			if filepath.Base(path) == "0.3.sql" { // it has no tables
				return
			}
			var plan string
			err = connect(t, url).QueryRow(t.Context(), "SELECT data->>'plan' FROM sluice.rows WHERE key = 'alice'").Scan(&plan)
			if plan != "gold" {
				t.Errorf("the row of a table has the plan %q (%v), want gold", plan, err)
			}
		})
	}
}

func TestADatabaseWithTheFirstSchema(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url, _ := loadDump(t, "testdata/schema-2.sql")
	expectSavedUsage(t, url, march2021, "alice", "bob")
}

// loadDump loads a file into a new database.
func loadDump(t *testing.T, path string) (url, dump string) {
	t.Helper()
	url = pgtest.Database(t)
	text, err := os.ReadFile(path)
	if err == nil {
		_, err = connect(t, url).Exec(t.Context(), string(text))
	}
	if err != nil {
		t.Fatal(err)
	}
	return url, string(text)
}

// expectSavedUsage starts two pools at the time of a dump, and checks the counts and bills of its two clients.
func expectSavedUsage(t *testing.T, url string, at time.Time, alice, bob string) {
	t.Helper()
	back := backTo(at)
	eu := prepare(t, url, "eu", back)
	us := prepare(t, url, "us", back)
	eu.expectUsed(perPool, alice, 30)
	us.expectUsed(perPool, alice, 12)
	us.expectUsed(global, alice, 42)
	us.expectUsed(global, bob, 1) // 5 before a reset
	awaitBill(t, url, fmt.Sprintf("eu pool %[1]s 30, us pool %[1]s 12, * global %[1]s 42, * global %[2]s 6", alice, bob))
}

var (
	march2021   = time.Date(2021, 3, 15, 12, 0, 0, 0, time.UTC)
	inMarch2021 = backTo(march2021)
)

// backTo returns an option that sets clocks back. All nodes that get it have the same time.
func backTo(at time.Time) func(*Options) {
	shift := limit.Span(time.Until(at))
	return func(o *Options) {
		now := o.Now
		o.Now = func() limit.Instant { return now().Add(shift) }
	}
}
