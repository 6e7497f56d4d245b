package dbsync

import (
	"log/slog"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// A customer spends a credit on some days, and then none for much longer than the retention. The enforcer runs meanwhile, or not.
func TestSpentCreditsOutlastTheRetention(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, runs := range map[string]bool{"the pool runs": true, "the pool is off": false} {
		t.Run(name, func(t *testing.T) {
			url := pgtest.Database(t)
			s := &shop{node: &node{t: t}, url: url, conn: connect(t, url), clock: time.Date(2021, 1, 1, 12, 0, 0, 0, time.UTC)}
			start := func() {
				s.node = prepare(t, url, "eu", func(o *Options) {
					o.Now = func() limit.Instant { return limit.InstantOf(s.clock) }
					o.Retention = 3 * 24 * time.Hour
					o.Log = slog.New(slog.DiscardHandler)
				})
				s.sellCredits()
				s.session = newSession(s.Syncer)
				s.must(s.session.begin(t.Context()))
				s.sync()
			}
			start()
			req := &request.Request{Domain: "rows", Cost: 7, HTTP: &request.HTTP{Path: "ann"}}
			for day := range 40 {
				if day < 5 {
					s.engine.Decide(s.now(), req, &request.Answer{}, nil)
					s.sync()
				}
				s.clock = s.clock.Add(24 * time.Hour)
				if runs || day < 4 {
					s.engine.Driver().Tick(s.now(), noPeers{})
					s.sync()
				}
				s.cleanUp()
			}
			s.Close()
			start()
			accounts, _, _ := s.engine.AccountsAt(s.now(), req)
			if b := s.engine.Balance(s.now(), &accounts[1]); b.Used != 35 {
				t.Errorf("the balance is %+v, want 35 spent credits", b)
			}
		})
	}
}

// sellCredits gives the client "ann" 100 credits, and a quota of 1.
func (s *shop) sellCredits() {
	s.setPolicies(policy.Policy{
		Namespace: "shop", Name: "api", Domain: "rows", Table: &policy.Table{Name: customerTable.Name, Key: "request.path"},
		Limits: []policy.Limit{{
			Name: "monthly", Key: []string{"row['org']"}, Algorithm: policy.FixedWindow, Sharing: "Exact", Refunds: policy.RefundsDeny,
			Rate: policy.Rate{Requests: 1, Per: "Month"}, Credits: &policy.Credits{Bought: "100"},
		}},
	})
	rows := table.New()
	s.must(rows.Put("ann", []table.Field{{Column: "org", Value: "acme"}}))
	s.engine.Snapshot().Tables.Of(customerTable).Store(rows.Table())
}
