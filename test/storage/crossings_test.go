package storage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const notifyingLimits = `  - {name: gossip, key: ["request.headers['x-api-key']"], keyVisibility: Plain, rate: {requests: 9, per: Year}, algorithm: FixedWindow, notifyAt: [30, 60]}
  - {name: exact, key: ["request.headers['x-api-key']"], keyVisibility: Plain, rate: {requests: 9, per: Year}, algorithm: FixedWindow, notifyAt: [30, 60], sharing: Exact}
`

func TestCrossingsSurviveTheCrashOfTheirOwner(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	const clients = 30 // each enforcer owns some
	server := pgtest.Start(t)
	p := launch(t, notifyingLimits, "", store{url: server.URL(), name: "eu"})
	p.must(p.enforcers.AwaitConnected())
	spendThree := func(enforcers int) {
		for i := range 3 * clients {
			if !p.decide(i%enforcers, fmt.Sprint("client-", i/3)) {
				t.Fatalf("request %d is denied", i)
			}
		}
	}
	await := func(percents ...int) {
		var want []string
		for _, percent := range percents {
			want = append(want, fmt.Sprintf("%d: %d of %[2]d", percent, 2*clients))
		}
		conn, err := pgx.Connect(t.Context(), server.URL())
		p.must(err)
		defer conn.Close(t.Context())
		p.must(p.stage.Eventually("the crossings", func() error {
			rows, _ := conn.Query(t.Context(), `SELECT format('%s: %s of %s', percent, count(DISTINCT (limit_name, key)), count(*))
				FROM sluice.crossings GROUP BY percent ORDER BY percent`)
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err == nil && strings.Join(got, ", ") != strings.Join(want, ", ") {
				err = fmt.Errorf("the view has %q, want %q", got, want)
			}
			return err
		}))
	}

	spendThree(poolSize)
	began := time.Now()
	await(30)
	t.Logf("the last row appeared %v after its request", time.Since(began).Round(time.Millisecond))

	server.Kill()
	spendThree(poolSize - 1) // the enforcer that crashes has no usage of its own to lose
	p.enforcers[poolSize-1].Kill()
	server.Restart()
	await(30, 60)
}
