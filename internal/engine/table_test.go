package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

func withTable(namespace string, limits ...policy.Limit) policy.Policy {
	return policy.Policy{
		Namespace: namespace, Name: "web", Domain: "web", Limits: limits, Table: &policy.Table{Name: "customers", Key: "request.headers['x-api-key']"},
	}
}

// setCustomers gives the table of the namespace shop rows with a key, an organisation and a quota.
func setCustomers(t *testing.T, s *policy.Snapshot, rows ...[3]string) {
	t.Helper()
	e := table.New()
	for _, row := range rows {
		if err := e.Put(row[0], []table.Field{{Column: "org", Value: row[1]}, {Column: "quota", Value: row[2]}}); err != nil {
			t.Fatal(err)
		}
	}
	s.Tables.Of(table.Name{Namespace: "shop", Name: "customers"}).Store(e.Table())
}

func perOrganisation(sharing string) policy.Limit {
	l := window(policy.FixedWindow, sharing, policy.Rate{Requests: 2, Per: "Month", From: policy.RateFrom{Requests: "int(row['quota'])"}})
	l.Key = []string{"row['org']"}
	return l
}

func TestRowsGiveClientsTheirKeysAndNumbers(t *testing.T) {
	s := compileAll(t, withTable("shop", perOrganisation("Exact")))
	setCustomers(t, s, [3]string{"a", "acme", "5"}, [3]string{"b", "acme", "5"}, [3]string{"c", "globex", "7"})
	e := newEngine(t, s)
	var ans request.Answer // one request must not see the row of the last one
	got := func(key string) (n int) {
		for range 20 {
			e.Decide(start, client(key), &ans, nil)
			if ans.Outcome == request.Admitted {
				n++
			}
		}
		return n
	}
	a := got("a")
	b := got("b")
	c := got("c")
	x := got("x")
	y := got("y")
	if a != 5 || b != 0 || c != 7 || x != 2 || y != 0 {
		t.Errorf("admitted %d and %d of one organisation, %d of another, and %d and %d unknown ones; want 5, 0, 7, 2 and 0", a, b, c, x, y)
	}
	setCustomers(t, s, [3]string{"b", "acme", "8"})
	if got("b") != 3 {
		t.Error("a higher number in the table does not add the difference")
	}
}

func TestAQuietClientGetsTheBillingDayOfItsRow(t *testing.T) {
	l := perOrganisation("Exact")
	l.Rate = policy.Rate{Requests: 100, Per: "Month", From: policy.RateFrom{StartDay: "int(row['quota'])"}}
	l.Overrides = []policy.Override{{Key: []string{"globex"}, Unlimited: true}}
	name := table.Name{Namespace: "shop", Name: "customers"}
	for _, seen := range []bool{true, false} { // whether the engine sees the rows change
		s := compileAll(t, withTable("shop", l))
		setCustomers(t, s, [3]string{"a", "acme", "10"}, [3]string{"b", "globex", "10"})
		e := newEngine(t, s)
		old := s.Tables.Of(name).Load()
		admitted(e, noon(time.January, 8), client("a"), 80)
		setCustomers(t, s, [3]string{"a", "acme", "20"}, [3]string{"b", "globex", "20"})
		if !seen {
			old = nil
		}
		if err := e.Driver().FollowTable(noon(time.January, 9), name, old, s.Tables.Of(name).Load()); err != nil {
			t.Error(err)
		}

		marked := map[limit.Key]bool{} // the database learns the new period from such a row
		for part := range record.Parts {
			for _, r := range e.Records().Export(nil, part, func(limit.Key) bool { return true }) {
				if r.PeriodEnd.Time().UTC().Day() == 20 {
					marked[r.Key] = true
				}
			}
		}
		if seen && len(marked) != 2 {
			t.Errorf("%d clients have the new period, want the unlimited one too", len(marked))
		}
		if got := admitted(e, noon(time.January, 15), client("a"), 100); got != 20 {
			t.Errorf("seen %t: the client gets %d more tokens after its old day, want 20", seen, got)
		}
	}
}

func TestAClientKeepsItsBillingDayWhileItsRowsDisagree(t *testing.T) {
	l := perOrganisation("Exact")
	l.Rate = policy.Rate{Requests: 100, Per: "Month", From: policy.RateFrom{StartDay: "int(row['quota'])"}}
	name := table.Name{Namespace: "shop", Name: "customers"}
	s := compileAll(t, withTable("shop", l))
	setCustomers(t, s, [3]string{"a", "acme", "20"}, [3]string{"b", "acme", "20"})
	e := newEngine(t, s)
	old := s.Tables.Of(name).Load()
	admitted(e, noon(time.January, 8), client("a"), 80)
	setCustomers(t, s, [3]string{"a", "acme", "20"}, [3]string{"b", "acme", "10"})
	for _, before := range []*table.Table{old, nil} {
		err := e.Driver().FollowTable(noon(time.January, 9), name, before, s.Tables.Of(name).Load())
		if err == nil || !strings.Contains(err.Error(), "the start days 10 and 20") {
			t.Errorf("the error is %v", err)
		}
	}
	if got := admitted(e, noon(time.January, 15), client("a"), 100); got != 20 {
		t.Errorf("the client gets %d more tokens after the day of its other row, want 20", got)
	}
}

func TestEachDescriptorHasItsRow(t *testing.T) {
	p := withTable("shop", perOrganisation("Gossip"))
	p.Table.Key = "descriptor['user']"
	s := compileAll(t, p)
	setCustomers(t, s, [3]string{"a", "acme", "5"}, [3]string{"c", "globex", "7"})
	req := described("a", 1)
	req.Descriptors = append(req.Descriptors, described("c", 1).Descriptors...)
	if d := ask(newEngine(t, s), start, req).Descriptors; d[0].Remaining != 4 || d[1].Remaining != 6 {
		t.Errorf("%d and %d tokens are left, want 4 and 6", d[0].Remaining, d[1].Remaining)
	}
}

func TestAResponseCostReadsTheRow(t *testing.T) {
	l := perClient("client", 1000, "24h", 0)
	l.Cost = "usage.output * int(row['quota'])"
	s := compileAll(t, withTable("shop", l))
	setCustomers(t, s, [3]string{"a", "acme", "5"})
	e := newEngine(t, s)
	r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
	if _, err := e.Reserve(start, client("a"), new(request.Answer), r, nil); err != nil {
		t.Fatal(err)
	}
	resp := &request.Response{Status: 200, Usage: request.Usage{Output: 30, Seen: true, Final: true}}
	if cost := e.ResponseCost(&r.ResponseHolds()[0], client("a"), resp); cost != 150 {
		t.Errorf("the cost is %d, want 150", cost)
	}
}

func TestAMissingTableMakesNoCustomerUnknown(t *testing.T) {
	unknown := perClient("client", 1, "24h", 0)
	unknown.Overrides = []policy.Override{{When: []string{"row['org'] == ''"}, Deny: true}, {Key: []string{"banned"}, Deny: true}}
	denying := perOrganisation("Exact")
	denying.OnUnreachable = "Deny"
	for name, c := range map[string]struct {
		limit       policy.Limit
		client      string
		want        request.Outcome
		unavailable bool
		billed      limit.Amount
	}{
		"the key needs the row":       {perOrganisation("Gossip"), "a", request.NotLimited, false, 0},
		"only the rate needs it":      {unknown, "a", request.Admitted, false, 5},
		"an override denies by key":   {unknown, "banned", request.Denied, false, 0},
		"the limit would rather deny": {denying, "a", request.Denied, true, 0},
	} {
		s := compileAll(t, withTable("other", c.limit))
		setCustomers(t, s, [3]string{"a", "acme", "5"}) // of another namespace
		e := newEngine(t, s)
		for range 5 {
			if ans := ask(e, start, client(c.client)); ans.Outcome != c.want || ans.Unavailable() != c.unavailable {
				t.Errorf("%s: %v, unavailable %v; want %v, %v", name, ans.Outcome, ans.Unavailable(), c.want, c.unavailable)
			}
		}
		got := e.Inspector().Report().WithoutTable
		billed := (&pool{nodes: []*engine.Engine{e}}).billed()
		if got != 5 || billed != c.billed {
			t.Errorf("%s: %d checks without a table and %d billed tokens, want 5 and %d", name, got, billed, c.billed)
		}
		if _, _, lacks := e.AccountsAt(start, client(c.client)); !lacks {
			t.Errorf("%s: there is a balance", name)
		}
	}
}
