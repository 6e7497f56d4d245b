package dbsync

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// withBothHosts returns the first URL with the host of the second one as a fallback.
func withBothHosts(t *testing.T, first, second string) string {
	t.Helper()
	other, err := url.Parse(second)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Replace(first, "/postgres?", ","+other.Host+"/postgres?", 1)
}

// The standby lacks the last commits, and gives their transaction IDs to new ones.
func TestPoolsCatchUpAfterAFailover(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	primary := pgtest.Start(t)
	standby := primary.Standby()
	both := withBothHosts(t, standby.URL(), primary.URL())
	eu, us := start(t, both, "eu"), start(t, both, "us")
	eu.spend(global, "alice", 1)
	awaitBill(t, standby.URL(), "* global alice 1")

	standby.Kill()
	eu.spend(global, "alice", 2)
	us.spend(perPool, "bob", 4)
	awaitBill(t, primary.URL(), "us pool bob 4, * global alice 3")
	primary.Kill()
	standby.Restart()
	us.spend(global, "alice", 8)
	wait.For(t, "a problem", func() error {
		problem := eu.report().Database.Problem
		return unless(strings.Contains(problem, "connect to the primary"), "before the promotion, the problem is %q", problem)
	})
	awaitBill(t, standby.URL(), "* global alice 1")

	standby.Promote()
	eu.awaitUsed(global, "alice", 11)
	us.awaitUsed(global, "alice", 11)
	awaitBill(t, standby.URL(), "us pool bob 4, * global alice 11")
	us.stop()
	prepare(t, both, "us").expectUsed(perPool, "bob", 4)
}
