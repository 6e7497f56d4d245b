package dbsync

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// A year of a shop's billing, in virtual time. Its customers change their billing days, numbers, plans and periods at random,
// and are sometimes suspended. The enforcer restarts now and then. A job writes invoices each night, as docs/usage.md says.

const (
	stepsPerDay = 2
	customers   = 12
)

var customerTable = table.Name{Namespace: "shop", Name: "customers"}

// terms are the plan of a customer.
type terms struct {
	day, number int
	unlimited   bool
	per         string // "" for a month
}

// use is an entry of the shop's own ledger.
type use struct {
	at     time.Time
	tokens int64
}

// invoice is a row of the documented query.
type invoice struct {
	Client, Pool string
	Start, End   time.Time
	Customer     string
	Tokens       int64
}

// openHold is a reservation that the next step settles.
type openHold struct {
	client, handle string
	real           use
}

type shop struct {
	*node
	rand     *rand.Rand
	clock    time.Time
	session  *session
	conn     *pgx.Conn
	snapshot *policy.Snapshot
	url      string
	query    string // for the invoices at the time $1

	terms    [customers]terms
	holds    []openHold
	ledger   map[string][]use
	invoices map[string]invoice // by customer and start
}

func TestEachTokenOfAYearIsOnOneInvoice(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for seed := range suite.Length[uint64](1, 30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newShop(t, seed)
			for day := range 365 + 65 { // the last periods end in the quiet days
				for range stepsPerDay {
					s.step(day < 365)
				}
				s.night()
			}
			s.checkInvoices()
			s.checkTwins()
			s.checkCrossings()
		})
	}
}

func newShop(t *testing.T, seed uint64) *shop {
	url := pgtest.Database(t)
	s := &shop{
		rand: rand.New(rand.NewPCG(seed, 0)), clock: time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC), // the cleanup never runs ahead of the database
		node: &node{t: t}, url: url, conn: connect(t, url), ledger: map[string][]use{}, invoices: map[string]invoice{},
	}
	page, err := os.ReadFile("../../../../docs/usage.md")
	s.must(err)
	documented := regexp.MustCompile("(?s)## Invoices.*?```sql\n(.*?)```").FindStringSubmatch(string(page))[1]
	s.query = strings.Replace(documented, "now()", "$1::timestamptz", 1)

	s.snapshot, err = policy.Compile(shopPolicy([]string{"Exact", "Gossip"}[seed%2], []string{"UTC", "Europe/Berlin", "America/Denver"}[(seed+1)%3]))
	s.must(err)
	for i := range s.terms {
		s.terms[i] = terms{day: 1 + s.rand.IntN(31), number: 1000}
	}
	s.snapshot.Tables.Of(customerTable).Store(s.rows())
	s.start()
	return s
}

// start starts an enforcer that knows only what the database has.
func (s *shop) start() {
	s.node = prepare(s.t, s.url, "eu", func(o *Options) {
		o.Now = func() limit.Instant { return limit.InstantOf(s.clock) }
		o.Retention = 1000 * 24 * time.Hour
		o.Log = slog.New(slog.DiscardHandler)
	})
	s.engine.Driver().SetPolicy(s.now(), s.snapshot)
	s.session = newSession(s.Syncer)
	s.must(s.session.begin(s.t.Context()))
	s.must(s.engine.Driver().FollowTable(s.now(), customerTable, nil, s.rows()))
	s.sync()
}

// restart replaces the enforcer, which must change no balance.
func (s *shop) restart() {
	before := s.balances()
	s.Close()
	s.start()
	for client, after := range s.balances() {
		if after != before[client] {
			s.t.Fatalf("at %s, a restart changes the balance of %s from %+v to %+v", s.clock, client, before[client], after)
		}
	}
}

// balances returns those of all clients, without their quotas. Twins must have the same.
func (s *shop) balances() map[string]request.Balance {
	all := map[string]request.Balance{}
	for i, terms := range s.terms {
		for _, client := range []string{quiet(i), busy(i), byHeader(i)} {
			accounts, _, _ := s.engine.AccountsAt(s.now(), s.request(client, i, 0))
			b := s.engine.Balance(s.now(), &accounts[0])
			b.Quota = nil
			all[client] = b
		}
		if q, b := all[quiet(i)], all[busy(i)]; q != b {
			s.t.Fatalf("at %s and under %+v, %s has %+v, and its twin %+v", s.clock, terms, quiet(i), q, b)
		}
	}
	return all
}

// shopLimit reads the terms of a client with an expression in which %s is the name of a column.
func shopLimit(sharing, zone, key, column string) policy.Limit {
	value := func(name string) string { return fmt.Sprintf(column, name) }
	number := "int(" + value("number") + ")"
	return policy.Limit{
		Name: "monthly", Key: []string{key}, KeyVisibility: "Plain", Algorithm: policy.FixedWindow, Sharing: sharing, NotifyAt: []int32{30, 80},
		Rate: policy.Rate{Requests: 100, Per: "Month", TimeZone: zone, From: policy.RateFrom{Requests: number, StartDay: "int(" + value("day") + ")"}},
		Overrides: []policy.Override{
			{When: []string{value("unlimited") + " == 'true'"}, Unlimited: true},
			{When: []string{value("per") + " == 'Day'"}, Rate: &policy.Rate{Requests: 300, Per: "Day", TimeZone: zone}},
			{When: []string{value("per") + " == 'Week'"}, Rate: &policy.Rate{Requests: 100, Per: "Week", TimeZone: zone, From: policy.RateFrom{Requests: number}}},
		},
	}
}

// shopPolicy has one limit that reads rows, and one that reads headers.
func shopPolicy(sharing, zone string) *policy.Document {
	monthly := shopLimit(sharing, zone, "row['org']", "row['%s']")
	byHeader := shopLimit(sharing, zone, "request.path", "request.headers['x-%s']")
	rows := &policy.Table{Name: customerTable.Name, Key: "request.path"}
	return &policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{
		{Namespace: "shop", Name: "api", Domain: "rows", Table: rows, Limits: []policy.Limit{monthly}},
		{Namespace: "shop", Name: "claims", Domain: "headers", Limits: []policy.Limit{byHeader}},
	}}
}

// Each customer is three clients, which send the same costs. The busy one also sends a cost of 0 at every step.
func quiet(customer int) string    { return fmt.Sprint("quiet-", customer) }
func busy(customer int) string     { return fmt.Sprint("busy-", customer) }
func byHeader(customer int) string { return fmt.Sprint("header-", customer) }

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (t terms) fields() []table.Field {
	return []table.Field{
		{Column: "day", Value: strconv.Itoa(t.day)},
		{Column: "number", Value: strconv.Itoa(t.number)},
		{Column: "unlimited", Value: strconv.FormatBool(t.unlimited)},
		{Column: "per", Value: t.per},
	}
}

func (s *shop) rows() *table.Table {
	e := table.New()
	for i, t := range s.terms {
		for _, client := range []string{quiet(i), busy(i)} {
			s.must(e.Put(client, append(t.fields(), table.Field{Column: "org", Value: client})))
		}
	}
	return e.Table()
}

type noPeers struct{}

func (noPeers) Send(string, []byte) {}

// pass lets some time pass, up to a maximum.
func (s *shop) pass(most time.Duration) {
	s.clock = s.clock.Add(time.Second + time.Duration(s.rand.Int64N(int64(most-time.Second))))
	s.engine.Driver().Tick(s.now(), noPeers{})
}

func (s *shop) step(open bool) {
	const length = 24 * time.Hour / stepsPerDay
	end := s.clock.Add(length)
	s.pass(length / 3)
	if open {
		s.changeTerms()
	}
	s.pass(length / 3)
	for _, h := range s.holds {
		s.mustSettle(h.handle, costing(limit.Amount(h.real.tokens)))
		s.ledger[h.client] = append(s.ledger[h.client], h.real)
	}
	s.holds = nil
	for i := range s.terms {
		if open {
			s.serve(i)
		}
	}
	s.sync()
	s.balances()
	if s.rand.IntN(15*stepsPerDay) == 0 {
		s.restart()
	}
	s.clock = end
}

func (s *shop) changeTerms() {
	for i := range s.terms {
		switch t := &s.terms[i]; s.rand.IntN(40 * stepsPerDay) {
		case 0, 1:
			t.day = 1 + s.rand.IntN(31)
		case 2:
			t.number = []int{0, 300, 300, 1000, 1000, 3000, 3000}[s.rand.IntN(7)]
		case 3:
			t.unlimited = !t.unlimited && s.rand.IntN(2) == 0
		case 4, 5, 6:
			if s.clock.Hour() < 24/stepsPerDay { // a bill does not resolve a change and its revert within one day
				t.per = []string{"", "", "Week", "Day"}[s.rand.IntN(4)]
			}
		}
	}
	s.storeRows()
}

// storeRows gives the enforcer the present terms.
func (s *shop) storeRows() {
	slot := s.snapshot.Tables.Of(customerTable)
	next := s.rows()
	s.must(s.engine.Driver().FollowTable(s.now(), customerTable, slot.Load(), next))
	slot.Store(next)
}

// serve lets a customer send a request. Some do so daily, and others about once a month.
func (s *shop) serve(customer int) {
	s.send(busy(customer), customer, 0)
	if s.rand.IntN(stepsPerDay*[]int{1, 5, 25}[customer%3]) > 0 {
		return
	}
	cost := 1 + s.rand.Int64N(400)
	kind := s.rand.IntN(8)
	act := func(client string) bool { return s.send(client, customer, cost) }
	switch kind {
	case 0:
		cost = -cost / 4
	case 1, 2:
		real := s.rand.Int64N(500)
		act = func(client string) bool { return s.hold(client, customer, cost, real) }
	}
	act(byHeader(customer))
	if q, b := act(quiet(customer)), act(busy(customer)); q != b {
		s.t.Fatalf("at %s, a cost of %d under %+v is admitted for %s: %t, and for the busy one: %t", s.clock, cost, s.terms[customer], quiet(customer), q, b)
	}
}

func (s *shop) request(client string, customer int, cost int64) *request.Request {
	req := &request.Request{Domain: "rows", Cost: limit.Amount(cost), HTTP: &request.HTTP{Path: client}}
	if client == byHeader(customer) {
		headers := request.Values{}
		for _, f := range s.terms[customer].fields() {
			headers["x-"+f.Column] = f.Value
		}
		req.Domain = "headers"
		req.HTTP.Headers = headers
	}
	return req
}

func (s *shop) send(client string, customer int, cost int64) (admitted bool) {
	var ans request.Answer
	s.engine.Decide(s.now(), s.request(client, customer, cost), &ans, nil)
	if ans.Outcome == request.Admitted && cost != 0 {
		s.ledger[client] = append(s.ledger[client], use{s.clock, cost})
	}
	return ans.Outcome == request.Admitted
}

func (s *shop) hold(client string, customer int, estimate, real int64) (admitted bool) {
	op := call.Reserve{
		Check:       call.Check{Engine: s.engine, Request: s.request(client, customer, estimate), Answer: &request.Answer{}},
		Reservation: engine.Reservation{Hold: hold.ID{Hi: s.rand.Uint64(), Lo: s.rand.Uint64()}, Timeout: limit.Hour},
	}
	_, err := op.Step(s.now(), nil)
	s.must(err)
	if op.Handle() != "" {
		s.holds = append(s.holds, openHold{client, op.Handle(), use{s.clock, real}})
	}
	return op.Handle() != ""
}

// sync does what the loops of a session do.
func (s *shop) sync() {
	for _, step := range []func() (bool, error){
		func() (bool, error) { return s.session.write(s.t.Context()) },
		func() (bool, error) { return s.session.tend(s.t.Context()) },
	} {
		for more := true; more; {
			var err error
			more, err = step()
			s.must(err)
		}
	}
}

// night cleans up, and runs the job for invoices. Each does so every few nights, to save time.
func (s *shop) night() {
	if s.rand.IntN(4) == 0 {
		s.cleanUp()
	}
	if s.rand.IntN(10) == 0 {
		s.bill()
	}
}

func (s *shop) cleanUp() {
	_, err := s.conn.Exec(s.t.Context(), "UPDATE sluice.cleanup SET due_at = '-infinity'")
	s.must(err)
	_, err = s.conn.Exec(s.t.Context(), "SELECT sluice.clean_up($1, '1 second', 65536, 1000000), sluice.separate_periods()", s.clock)
	s.must(err)
}

func (s *shop) bill() {
	for _, policy := range []string{"'api'", "'claims'"} {
		rows, _ := s.conn.Query(s.t.Context(), strings.Replace(s.query, "'api'", policy, 1), s.clock) // CollectRows returns the error
		found, err := pgx.CollectRows(rows, pgx.RowToStructByPos[invoice])
		s.must(err)
		for _, row := range found {
			id := fmt.Sprint(row.Client, row.Pool, row.Start.UTC())
			if sent, ok := s.invoices[id]; ok && sent != row {
				s.t.Fatalf("at %s, the invoice %+v has changed to %+v", s.clock, sent, row)
			}
			s.invoices[id] = row
		}
	}
}

// checkInvoices expects that each invoice has the tokens of its period, and that no token is on none or on two.
func (s *shop) checkInvoices() {
	s.bill()
	all := slices.SortedFunc(maps.Values(s.invoices), func(a, b invoice) int { return a.Start.Compare(b.Start) })
	billedUntil := map[string]time.Time{}
	billed := map[string]int64{}
	moved := 0
	for _, in := range all {
		if in.Start.Before(billedUntil[in.Customer]) {
			s.t.Errorf("%+v overlaps a period that ends at %s", in, billedUntil[in.Customer])
		}
		billedUntil[in.Customer] = in.End
		billed[in.Customer] += in.Tokens
		if want := s.usedUntil(in); !slices.Contains(want, billed[in.Customer]) {
			s.t.Errorf("with %+v, the client is billed %d tokens, want one of %d", in, billed[in.Customer], want)
		}
		if days := in.End.Sub(in.Start).Hours() / 24; days < 27 || days > 32 {
			moved++
		}
	}
	for client, uses := range s.ledger {
		if want := sumOf(uses, s.clock); billed[client] != want {
			s.t.Errorf("%s is billed %d tokens, want %d", client, billed[client], want)
		}
	}
	if totals := s.number("SELECT count(*) FROM sluice.totals"); moved < 50 || totals == 0 {
		s.t.Errorf("the test is too weak: %d of %d periods have moved, and the cleanup has written %d totals", moved, len(all), totals)
	}
}

// checkTwins expects that calls of cost 0 have changed no invoice.
func (s *shop) checkTwins() {
	count := map[invoice]int{}
	for _, in := range s.invoices {
		if kind, customer, _ := strings.Cut(in.Customer, "-"); kind != "header" {
			count[invoice{Customer: customer, Start: in.Start.UTC(), End: in.End.UTC(), Tokens: in.Tokens}]++
		}
	}
	for in, n := range count {
		if n != 2 {
			s.t.Errorf("only one twin has the invoice %+v", in)
		}
	}
}

// usedUntil returns what a client may be billed in all, up to the end of an invoice. If its day is in a header, the period
// may also have usage from the rest of that day in UTC, as docs/plans.md says.
func (s *shop) usedUntil(in invoice) []int64 {
	uses := s.ledger[in.Customer]
	sums := []int64{sumOf(uses, in.End)}
	dayEnds := in.End.Add(24*time.Hour - 1).Truncate(24 * time.Hour)
	if strings.HasPrefix(in.Customer, "header") {
		sums = append(sums, sumOf(uses, dayEnds))
	}
	return sums
}

func sumOf(uses []use, until time.Time) (tokens int64) {
	for _, u := range uses {
		if u.at.Before(until) {
			tokens += u.tokens
		}
	}
	return tokens
}

func (s *shop) checkCrossings() {
	const repeated = `SELECT count(*) FROM sluice.crossings a JOIN sluice.crossings b USING (client, quota, percent)
		WHERE a.crossed_at < b.crossed_at AND b.crossed_at < a.period_end`
	if all, twice := s.number("SELECT count(*) FROM sluice.crossings"), s.number(repeated); all < 50 || twice > 0 {
		s.t.Errorf("%d of %d crossings repeat one of the same period", twice, all)
	}
	const elsewhere = `SELECT count(*) FROM sluice.crossings c JOIN sluice.usage u USING (client)
		WHERE tstzrange(u.period_start, u.period_end) @> c.crossed_at AND (u.period_start, u.period_end) <> (c.period_start, c.period_end)`
	if n := s.number(elsewhere); n > 0 {
		s.t.Errorf("%d crossings have another period than the usage of their time", n)
	}
}

func (s *shop) number(sql string) (n int) {
	s.must(s.conn.QueryRow(s.t.Context(), sql).Scan(&n))
	return n
}
