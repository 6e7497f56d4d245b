package engine_test

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// The ways in which a client gets another plan.
const byRow, byHeader, byEdit = "row", "header", "edit"

var planRates = map[string]policy.Rate{
	"Day":   {Requests: 100, Per: "Day"},
	"10s":   {Requests: 100, Per: "10s"},
	"Week":  {Requests: 100, Per: "Week"},
	"Month": {Requests: 1000, Per: "Month"},
}

// subscriber is the only client of an engine. Its plan is a key of planRates.
type subscriber struct {
	t        *testing.T
	engine   *engine.Engine
	snapshot *policy.Snapshot
	way      string
	plan     string
	now      limit.Instant
}

func newSubscriber(t *testing.T, way, sharing, plan string) *subscriber {
	l := window(policy.FixedWindow, sharing, planRates[plan])
	if source, ok := map[string]string{byRow: "row['quota']", byHeader: "request.headers['x-plan']"}[way]; ok {
		l.Rate = planRates["Month"]
		for _, name := range []string{"Day", "10s"} {
			l.Overrides = append(l.Overrides, policy.Override{When: []string{source + " == '" + name + "'"}, Rate: new(planRates[name])})
		}
	}
	s := &subscriber{t: t, snapshot: compileAll(t, withTable("shop", l)), way: way, plan: plan, now: noon(time.January, 8)}
	setCustomers(t, s.snapshot, [3]string{"a", "acme", plan})
	s.engine = newEngine(t, s.snapshot)
	return s
}

// change gives the client another plan. meanwhile runs before the engine has followed a new row.
func (s *subscriber) change(plan string, meanwhile func()) {
	s.plan = plan
	switch s.way {
	case byRow:
		name := table.Name{Namespace: "shop", Name: "customers"}
		rows := s.snapshot.Tables.Of(name)
		old := rows.Load()
		setCustomers(s.t, s.snapshot, [3]string{"a", "acme", plan})
		meanwhile()
		if err := s.engine.Driver().FollowTable(s.now, name, old, rows.Load()); err != nil {
			s.t.Fatal(err)
		}
	case byEdit:
		l := s.snapshot.Document.Policies[0].Limits[0]
		l.Rate = planRates[plan]
		s.engine.Driver().SetPolicy(s.now, compile(s.t, l))
	}
}

func (s *subscriber) call(cost limit.Amount) {
	req := sending("a", "x-plan", s.plan)
	req.Cost = cost
	ask(s.engine, s.now, req)
	s.now = s.now.Add(limit.Second)
}

// wait lets days pass, in which the sweep runs and the client may send calls of cost 0.
func (s *subscriber) wait(days int, calls bool) {
	for range days * 4 {
		if calls {
			s.call(0)
		}
		s.now = s.now.Add(6 * limit.Hour)
		s.engine.Driver().Tick(s.now, nil)
	}
}

func (s *subscriber) balance() request.Balance {
	accounts, _, _ := s.engine.AccountsAt(s.now, sending("a", "x-plan", s.plan))
	return s.engine.Balance(s.now, &accounts[0])
}

func TestAQuietClientHasAsMuchLeftAsOneThatCalls(t *testing.T) {
	for _, c := range []struct {
		from, to            string
		before, after       int          // days between the use and the change, and from then on
		row, header, edited limit.Amount // tokens that count in the end, for each way
	}{
		{"Month", "Day", 0, 0, 100, 100, 100},
		{"Month", "Day", 0, 1, 0, 0, 0},
		{"Month", "Day", 3, 0, 100, 0, 0},
		{"Month", "Day", 3, 20, 0, 0, 0}, // the last day of the month
		{"Day", "Month", 0, 0, 90, 90, 90},
		{"Day", "Month", 0, 5, 90, 90, 90},
		{"Day", "Month", 1, 0, 0, 0, 0},
		{"Day", "Month", 3, 5, 0, 0, 0},
		{"Day", "Month", 0, 24, 0, 0, 0},
	} {
		for way, want := range map[string]limit.Amount{byRow: c.row, byHeader: c.header, byEdit: c.edited} {
			for i := range 4 {
				sharing := []string{"Gossip", "Exact"}[i/2]
				calls := i%2 == 1
				s := newSubscriber(t, way, sharing, c.from)
				s.call(limit.Amount(planRates[c.from].Requests * 9 / 10))
				s.wait(c.before, calls)
				s.change(c.to, func() {
					if calls {
						s.call(0) // as at a node that gets the table sooner
					}
				})
				if way == byHeader && c.to == "Month" {
					s.call(0) // only a request shows this change
				}
				s.wait(c.after, calls)
				if b := s.balance(); b.Used != want || b.Left != b.Quota.Burst-want {
					t.Errorf("%+v by %s, %s, calls %t: %d tokens are used and %d left, want %d used", c, way, sharing, calls, b.Used, b.Left, want)
				}
			}
		}
	}
}

func TestALongerPlanInAHeaderCountsFromItsFirstRequest(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		for days, want := range []limit.Amount{85, 5, 5, 5} {
			s := newSubscriber(t, byHeader, sharing, "Day")
			s.call(80)
			s.wait(days, false)
			s.change("Month", nil)
			s.call(5)
			for range 10 {
				if here, stored := s.balance().Used, s.restarted().balance().Used; here != want || stored != want {
					t.Fatalf("%s, after %d quiet days: %d tokens are used, and %d after a restart; want %d", sharing, days, here, stored, want)
				}
				s.wait(1, false)
			}
		}
	}
}

// restarted returns the subscriber at a new engine, which has the rows that a database still keeps.
func (s *subscriber) restarted() *subscriber {
	next := *s
	next.engine = newEngine(s.t, s.snapshot)
	for part := range record.Parts {
		for _, r := range s.engine.Records().Export(nil, part, func(limit.Key) bool { return true }) {
			if r.Expires <= s.now {
				continue
			}
			if err := next.engine.Records().MergeStored(s.now, record.AppendData(nil, r.Key, r.Data)); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	return &next
}

// A run stays within one month, and is too short for the exception that docs/guarantees.md makes for busy clients.
func TestAlternatingBetweenPlansExceedsNeither(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		s := newSubscriber(t, byHeader, rapid.SampledFrom([]string{"Gossip", "Exact"}).Draw(r, "sharing"), "Day")
		used := map[string]limit.Amount{} // by plan and period
		for range 20 {
			s.now = s.now.Add(rapid.SampledFrom([]limit.Span{limit.Second, 7 * limit.Hour, limit.Day}).Draw(r, "pause"))
			s.engine.Driver().Tick(s.now, nil)
			if rapid.IntRange(0, 9).Draw(r, "restart") == 0 {
				s = s.restarted()
			}
			plan := rapid.SampledFrom([]string{"Day", "Month"}).Draw(r, "plan")
			quota := limit.Amount(planRates[plan].Requests)
			req := sending("a", "x-plan", plan)
			req.Cost = quota / rapid.SampledFrom([]limit.Amount{2, 4, 100}).Draw(r, "part")
			period := plan
			if plan == "Day" {
				period += fmt.Sprint(limit.Span(s.now) / limit.Day)
			}
			used[period] += req.Cost * limit.Amount(admitted(s.engine, s.now, req, 1))
			if used[period] > quota {
				r.Fatalf("%d tokens were admitted in the period %s", used[period], period)
			}
		}
	})
}

// latestPeriod returns the length in days of the period that a database sees last.
func (s *subscriber) latestPeriod() limit.Span {
	var latest record.Row
	for part := range record.Parts {
		for _, r := range s.engine.Records().Export(nil, part, func(limit.Key) bool { return true }) {
			if r.Since > latest.Since {
				latest = r
			}
		}
	}
	return latest.PeriodEnd.Sub(latest.PeriodStart) / limit.Day
}

func TestARevertedEditLeavesTheInvoiceOfAQuietClient(t *testing.T) {
	for _, c := range []struct{ plan, mistake, want string }{{"Month", "Day", "31 31"}, {"Day", "Month", "31 1"}} {
		s := newSubscriber(t, byEdit, "Exact", c.plan)
		s.call(90)
		s.change(c.mistake, nil)
		during := s.latestPeriod()
		s.now = s.now.Add(limit.Minute)
		s.change(c.plan, nil)
		if got := fmt.Sprintf("%d %d", during, s.latestPeriod()); got != c.want || s.balance().Used != 90 {
			t.Errorf("%+v: the periods have %s days, and %d tokens are used", c, got, s.balance().Used)
		}
	}
}

func TestARowMovesTheDayOfAClientWhoseNumberIsInItsRequests(t *testing.T) {
	l := perOrganisation("Exact")
	l.Rate.From = policy.RateFrom{Requests: "int(request.headers['x-number'])", StartDay: "int(row['quota'])"}
	s := &subscriber{t: t, snapshot: compileAll(t, withTable("shop", l)), way: byRow, now: noon(time.January, 9)}
	setCustomers(t, s.snapshot, [3]string{"a", "acme", "10"})
	s.engine = newEngine(t, s.snapshot)
	req := sending("a", "x-number", "100")
	admitted(s.engine, noon(time.January, 8), req, 80)
	s.change("20", func() {})
	if got := admitted(s.engine, noon(time.January, 15), req, 100); got != 20 {
		t.Errorf("the client gets %d more tokens after its old day, want 20", got)
	}
}

func TestARaiseEndsTheDebtOfAQuietClient(t *testing.T) {
	l := perOrganisation("Exact")
	l.Charge = "Always"
	l.Rate.From = policy.RateFrom{Requests: "int(row['quota'])", StartDay: "size(row['org'])"}
	s := &subscriber{t: t, snapshot: compileAll(t, withTable("shop", l)), way: byRow, now: noon(time.January, 9)}
	setCustomers(t, s.snapshot, [3]string{"a", "acme", "300"})
	s.engine = newEngine(t, s.snapshot)
	s.call(357)
	s.change("1000", func() {})
	before := s.balance().Used
	s.wait(30, false)
	if after := s.balance().Used; before != 357 || after != 0 {
		t.Errorf("%d tokens are used after the raise, and %d in the next period; want 357 and 0", before, after)
	}
}

func TestAClientThatReturnsToAPlanKeepsItsUsage(t *testing.T) {
	s := newSubscriber(t, byRow, "Gossip", "Month")
	s.call(60)
	s.change("10s", func() {})
	s.now = s.now.Add(limit.Minute)
	s.change("Month", func() {})
	before := s.balance().Used
	s.call(4)
	s.change("Day", func() {}) // replays the record
	if after := s.balance().Used; before != 60 || after != 64 {
		t.Errorf("%d tokens are used before a call of 4, and %d after it; want 60 and 64", before, after)
	}
}

func TestAShorterPeriodCanOutlastTheEditedOne(t *testing.T) {
	s := newSubscriber(t, byEdit, "Exact", "Month")
	s.now = noon(time.January, 31) // a Wednesday
	s.call(60)
	s.change("Week", nil)
	s.wait(1, false)
	if used := s.balance().Used; used != 60 {
		t.Errorf("%d tokens are used on the first day of the next month, want the 60 of this week", used)
	}
}
