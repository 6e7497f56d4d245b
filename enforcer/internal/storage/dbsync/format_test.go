package dbsync

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Each dump has the schema and the rows that a release has written for the requests in this test. Never change one.
func TestDatabasesOfEarlierReleases(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	dumps, _ := filepath.Glob("testdata/*.sql")
	if len(dumps) == 0 {
		t.Fatal("there is no dump")
	}
	for _, path := range dumps {
		url := pgtest.Database(t)
		dump, err := os.ReadFile(path)
		if err == nil {
			_, err = connect(t, url).Exec(t.Context(), string(dump))
		}
		if err != nil {
			t.Fatal(err)
		}
		eu, us := prepare(t, url, "eu", inMarch2021), prepare(t, url, "us", inMarch2021)
		eu.expectUsed(perPool, "alice", 30)
		us.expectUsed(perPool, "alice", 12)
		us.expectUsed(global, "alice", 42)
		us.expectUsed(global, "bob", 1) // 5 before a reset
		awaitBill(t, url, "eu pool alice 30, us pool alice 12, * global alice 42, * global bob 6")
	}
}

// toMarch2021 is the same for all nodes, so that their clocks agree.
var toMarch2021 = time.Until(time.Date(2021, 3, 15, 12, 0, 0, 0, time.UTC))

func inMarch2021(o *Options) {
	now := o.Now
	o.Now = func() limit.Instant { return now().Add(limit.Span(toMarch2021)) }
}
