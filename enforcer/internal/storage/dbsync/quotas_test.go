package dbsync

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// periodOf returns the start of a client's month, without the code of the product.
func periodOf(now time.Time, day int) time.Time {
	for month := now.Month(); ; month-- {
		lastDay := time.Date(now.Year(), month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		if start := time.Date(now.Year(), month, min(day, lastDay), 0, 0, 0, 0, time.UTC); !start.After(now) {
			return start
		}
	}
}

func TestEachClientIsBilledInItsOwnPeriods(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	checkBillsInOwnPeriods(t, 10*31)
}

func TestVeryManyClientsAreBilledInTheirOwnPeriods(t *testing.T) {
	suite.Only(t, suite.Large)
	checkBillsInOwnPeriods(t, suite.Length(10_000, 100_000))
}

func checkBillsInOwnPeriods(t *testing.T, clients int) {
	type period struct {
		client string
		start  int64
	}
	url := pgtest.Database(t)
	admitted := map[period]int64{}
	denied := 0
	eu := startWith(t, url, "eu", plan("", 100))
	for round := range 3 { // twice on 15 March, and then on the 31st
		if round == 2 {
			eu.ahead.Add(int64(16 * 24 * time.Hour))
		}
		for i := range clients {
			c := customer{fmt.Sprint("c", i), 1000 + i + round*(i%3-1)*300, 1 + i%31} // a third is lowered, and a third is raised
			p := period{c.name, periodOf(eu.now().Time(), c.day).Unix()}
			cost := int64(c.quota * 2 / 5)
			fits := admitted[p]+cost <= int64(c.quota)
			if got := !eu.ask(c, limit.Amount(cost)).Verdict.Denied; got != fits {
				t.Fatalf("%+v has used %d, and a cost of %d is admitted: %v", c, admitted[p], cost, got)
			}
			if fits {
				admitted[p] += cost
			} else {
				denied++
			}
		}
		eu.awaitSync()
	}
	conn := connect(t, url)
	wait.For(t, "the bills", func() error {
		var p period
		var tokens int64
		billed := map[period]int64{}
		rows, _ := conn.Query(t.Context(), "SELECT coalesce(key[1], ''), extract(epoch FROM period_start)::bigint, tokens FROM sluice.usage")
		tag, err := pgx.ForEachRow(rows, []any{&p.client, &p.start, &tokens}, func() error { billed[p] = tokens; return nil })
		return unless(maps.Equal(billed, admitted) && int(tag.RowsAffected()) == len(admitted),
			"the view has %d rows that differ from the %d periods with admitted costs (error %v)", tag.RowsAffected(), len(admitted), err)
	})
	t.Logf("%d clients have %d rows, and %d requests were denied", clients, len(admitted), denied)
}
