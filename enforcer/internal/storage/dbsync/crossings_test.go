package dbsync

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// plan returns a monthly limit whose number and start day come from headers.
func plan(scope string, notifyAt ...int32) policy.Limit {
	l := yearly("plan", scope)
	l.Rate.Per = "Month"
	l.NotifyAt = notifyAt
	l.Rate.From = policy.RateFrom{Requests: "int(request.headers['quota'])", StartDay: "int(request.headers['day'])"}
	return l
}

// customer is a client of plan.
type customer struct {
	name       string
	quota, day int
}

func (n *node) ask(c customer, cost limit.Amount) *request.Answer {
	var ans request.Answer
	headers := request.Values{"quota": fmt.Sprint(c.quota), "day": fmt.Sprint(c.day)}
	n.engine.Decide(n.now(), &request.Request{Domain: "plan", Cost: cost, HTTP: &request.HTTP{Path: c.name, Headers: headers}}, &ans, nil)
	return &ans
}

func startWith(t *testing.T, url, pool string, l policy.Limit) *node {
	t.Helper()
	n := prepare(t, url, pool, inMarch2021)
	n.setLimits(l)
	n.run().awaitSync()
	return n
}

// awaitLines waits until a query has some rows, in the order of their text.
func awaitLines(t *testing.T, url, query, want string) {
	t.Helper()
	conn := connect(t, url+"&timezone=UTC")
	wait.For(t, "the rows", func() error {
		var got string
		err := conn.QueryRow(t.Context(), `SELECT coalesce(string_agg(line, ', ' ORDER BY line COLLATE "C"), '') FROM (`+query+") q (line)").Scan(&got)
		return unless(err == nil && got == want, "%s returns\n%q, want\n%q (error %v)", query, got, want, err)
	})
}

func awaitCrossings(t *testing.T, url, want string) {
	t.Helper()
	awaitLines(t, url, `SELECT format('%s %s %s %s/%s=%s', coalesce(pool, '*'), key[1], to_char(period_start, 'MM-DD'), percent, quota, tokens)
		FROM sluice.crossings WHERE crossed_at >= period_start AND crossed_at < period_end`, want)
}

func TestEachThresholdHasOneRow(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	l := plan("", 80, 100)
	l.Overrides = []policy.Override{
		{Key: []string{"trial"}, Rate: &policy.Rate{Requests: 10, Per: "Day"}},
		{Key: []string{"staff"}, Unlimited: true},
	}
	eu := startWith(t, url, "eu", l)
	alice := customer{"alice", 100, 10}
	eu.ask(alice, 79)
	eu.ask(customer{"staff", 100, 1}, 5000)
	eu.awaitSync()
	eu.ask(alice, 2)
	eu.awaitSync()
	awaitLines(t, url, "SELECT count(*)::text FROM sluice.crossing_rows", "1")
	eu.ask(alice, 19)
	eu.awaitSync()

	eu.stop()
	eu = startWith(t, url, "eu", l)
	alice.quota = 150
	eu.ask(alice, 20)
	eu.ask(customer{name: "trial"}, 8)
	startWith(t, url, "us", l).ask(alice, 121)
	awaitCrossings(t, url, "eu alice 03-10 100/100=100, eu alice 03-10 80/100=81, eu alice 03-10 80/150=120, eu trial 03-15 80/10=8, us alice 03-10 80/150=121")
}

func TestNewThresholdsApplyToIdleClients(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	shadow := plan("")
	shadow.Mode = "Shadow"
	eu := startWith(t, url, "eu", shadow)
	eu.ask(customer{"alice", 100, 1}, 90)
	eu.awaitSync()
	shadow.NotifyAt = []int32{50, 95}
	eu.setLimits(shadow)
	awaitCrossings(t, url, "eu alice 03-01 50/100=90")

	// The row waits for its key, but not forever.
	eu.stop()
	conn := connect(t, url)
	for _, step := range [][2]string{{"DELETE FROM sluice.clients", ""}, {"UPDATE sluice.crossing_rows SET key_due = now()", "eu  03-01 50/100=90"}} {
		if _, err := conn.Exec(t.Context(), step[0]); err != nil {
			t.Fatal(err)
		}
		awaitCrossings(t, url, step[1])
	}
}

func TestAnOutageOnlyDelaysCrossings(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	server := pgtest.Start(t)
	eu := startWith(t, server.URL(), "eu", plan("", 80))
	eu.ahead.Add(int64(time.Date(2021, 3, 15, 23, 55, 0, 0, time.UTC).Sub(eu.now().Time()))) // a period that begins on the 16th is about to end
	eu.awaitSync()
	server.Kill()
	wait.For(t, "the outage", func() error { return unless(eu.report().Database.Problem != "", "the outage is not noticed") })
	eu.ask(customer{"late", 100, 16}, 90)
	eu.ask(customer{"raised", 100, 1}, 85)
	eu.ask(customer{"raised", 500, 1}, 1)
	for range 10 {
		eu.ahead.Add(int64(time.Minute))
		eu.engine.Driver().Tick(eu.now(), nil)
	}
	server.Restart()
	awaitCrossings(t, server.URL(), "eu late 02-16 80/100=90, eu raised 03-01 80/100=85")
}

func TestPoolsShareTheNumberOfAClient(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	l := plan("Global", 80)
	eu, us := startWith(t, url, "eu", l), startWith(t, url, "us", l)
	awaitLeft := func(c customer, want limit.Amount) {
		t.Helper()
		for _, n := range []*node{eu, us} {
			wait.For(t, "the balance", func() error {
				got := n.ask(c, 0).Verdict.Remaining
				return unless(got == want, "pool %s leaves %d of %d, want %d", n.Pool, got, c.quota, want)
			})
		}
	}
	alice := customer{"alice", 5000, 31}
	eu.ask(alice, 2000)
	us.ask(alice, 2500)
	awaitLeft(alice, 500)
	awaitCrossings(t, url, "* alice 02-28 80/5000=4500")
	alice.quota = 8000
	us.ask(alice, 3000)
	awaitLeft(alice, 500)
	const both = "* alice 02-28 80/5000=4500, * alice 02-28 80/8000=7500"
	awaitCrossings(t, url, both)
	eu.ask(alice, 501)
	eu.ask(alice, 500)
	awaitLeft(alice, 0)
	awaitBill(t, url, "* plan alice 8000")
	eu.awaitSync()
	us.awaitSync()
	awaitCrossings(t, url, both)
}
