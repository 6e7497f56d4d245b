package policy

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A million clients cannot each have a meter. They need none: each row of a record has its own rule. So a request is decided
// by the number that it brings, against the usage under all earlier numbers.

// From is a compiled Rate.From.
type From struct {
	Requests, StartDay *expression.Int // either may be nil

	// Rule has the rate as the policy states it, which applies if an expression fails.
	Rule *record.Rule

	quota   *request.Quota
	recent  *recentTerms
	periods *[maxStartDay]atomic.Pointer[period] // by start day; nil unless Requests reads period.start
}

const maxStartDay = 31

// Terms are the rate of one client. They are immutable.
type Terms struct {
	Quota request.Quota
	Rule  *record.Rule // nil if the number is 0

	from     *From
	requests limit.Amount
	startDay int
}

// recentTerms saves allocations for the numbers that many clients share. All limits of a snapshot share it.
type recentTerms [1024]struct {
	hash  atomic.Uint64 // of the terms, so that a miss need not load them
	terms atomic.Pointer[Terms]
}

// period has the values of period.start and period.today between two instants.
type period struct {
	start, end  limit.Instant
	date, today string
}

// Failure is an expression that has no valid value for a request.
type Failure struct {
	Source string
	Err    error
}

// For returns the terms of a request, and appends its failures. Now is 0 if the time is unknown.
//
// A value that is missing must not favour the client. So without a valid day, the client gets at most the stated number.
func (f *From) For(now limit.Instant, in *expression.Input, failures []Failure) (*Terms, []Failure) {
	stated := &f.Rule.Params
	most := decide.MaxFixedRequests
	requests := stated.Requests()
	day, err := f.Day(in)
	if err != nil {
		most = requests
		failures = append(failures, Failure{f.StartDay.Source(), err})
	}
	if f.Requests != nil {
		in.PeriodStart, in.Today = f.dates(now, day)
		n, err := f.Requests.Eval(in)
		if err == nil && (n < 0 || n > int64(decide.MaxFixedRequests)) {
			err = fmt.Errorf("the number is %d: use 0 to %d", n, decide.MaxFixedRequests)
		}
		if err != nil {
			failures = append(failures, Failure{f.Requests.Source(), err})
		} else {
			requests = min(limit.Amount(n), most)
		}
	}
	return f.Terms(requests, day), failures
}

// Day returns the start day of a request. With an error, it returns the stated day.
func (f *From) Day(in *expression.Input) (int, error) {
	stated := &f.Rule.Params
	if f.StartDay == nil {
		return stated.StartDay(), nil
	}
	n, err := f.StartDay.Eval(in)
	last := stated.Calendar().LastStartDay()
	switch {
	case err != nil:
		return stated.StartDay(), err
	case n >= 1 && n <= int64(last):
		return int(n), nil
	case !table.IsUnixTime(n):
		return stated.StartDay(), fmt.Errorf("the start day is %d: use 1 to %d, or a Unix time in seconds", n, last)
	}
	local := stated.Zone().Local(limit.InstantOf(time.Unix(n, 0))).Time().UTC()
	if stated.Calendar() == decide.Week {
		return (int(local.Weekday())+6)%7 + 1, nil // Go's week begins on Sunday
	}
	return local.Day(), nil
}

// Terms returns the terms with a number and a start day, which must be valid.
func (f *From) Terms(requests limit.Amount, startDay int) *Terms {
	const spread = 0x9e3779b97f4a7c15 // Fibonacci hashing
	hash := (f.Rule.Limit + uint64(f.Rule.Variant) + uint64(requests)*(maxStartDay+1) + uint64(startDay)) * spread
	slot := &f.recent[hash>>32%uint64(len(f.recent))]
	if t := slot.terms.Load(); slot.hash.Load() == hash && t != nil && t.from == f && t.requests == requests && t.startDay == startDay {
		return t
	}
	t := &Terms{Quota: *f.quota, from: f, requests: requests, startDay: startDay}
	t.Quota.Requests = requests
	t.Quota.Burst = requests
	if requests > 0 {
		t.Rule = f.Rule.With(requests, startDay)
	} else {
		t.Quota.Per = 0
		t.Quota.Calendar = "" // as for an override with deny
	}
	slot.terms.Store(t)
	slot.hash.Store(hash)
	return t
}

// dates returns the values of period.start and period.today, or "" if they are unknown or not needed.
func (f *From) dates(now limit.Instant, startDay int) (start, today string) {
	if f.periods == nil || now == 0 {
		return "", ""
	}
	known := &f.periods[startDay-1]
	if p := known.Load(); p != nil && p.start <= now && now < p.end {
		return p.date, p.today
	}
	params := f.Rule.Params.With(1, startDay)
	dateOf := func(at limit.Instant) string {
		return time.Unix(0, int64(params.Zone().Local(at))).UTC().Format(time.DateOnly)
	}
	second := now.Add(-limit.Span(now) % limit.Second) // no date changes within it
	p := &period{
		start: max(second, params.WindowStart(now)), end: min(second.Add(limit.Second), params.WindowEnd(now)),
		date: dateOf(params.WindowStart(now)), today: dateOf(now),
	}
	known.Store(p)
	return p.date, p.today
}

// compileFrom compiles the From of the rate of a meter. It returns nil if the rate has none.
func (c *compiler) compileFrom(f *faults, field string, out *CompiledLimit, l *Limit, source RateFrom, meter int) *From {
	m := &c.snapshot.Meters[meter]
	if source == (RateFrom{}) || m.Params == (decide.Params{}) {
		return nil
	}
	field += ".rate.from"
	if checkWindow(f, field, l) && m.Params.Period() < limit.Minute {
		f.add(field, "this field needs a period of at least a minute: use a longer rate.per, or remove the field")
	}
	from := c.newFrom(m.Limit, m)
	from.Requests = c.compileNumber(f, field+".requests", out, source.Requests)
	from.StartDay = c.compileNumber(f, field+".startDay", out, source.StartDay)
	switch {
	case from.StartDay == nil:
	case m.Params.Calendar().LastStartDay() == 1:
		f.add(field+".startDay", "startDay belongs to a rate per Week or Month: remove it, or use one of them")
	case from.StartDay.Reads().Period:
		f.add(field+".startDay", "period.start depends on the start day: read it only in rate.from.requests")
	}
	if from.Requests != nil && from.Requests.Reads().Period {
		from.periods = new([maxStartDay]atomic.Pointer[period])
	}
	m.From = from
	return from
}

// newFrom returns a From without expressions, for the rate of a meter and the limit with an ID.
func (c *compiler) newFrom(id uint64, m *Meter) *From {
	if c.snapshot.recent == nil {
		c.snapshot.recent = new(recentTerms)
	}
	from := &From{Rule: record.NewRule(id, m.Variant, m.Params, m.Sharing == Exact), quota: m.Quota, recent: c.snapshot.recent}
	from.Rule.PerClient = true
	return from
}

// compileNumber compiles an expression of a From. It returns nil if the source is empty or invalid.
func (c *compiler) compileNumber(f *faults, field string, out *CompiledLimit, source string) *expression.Int {
	if source == "" {
		return nil
	}
	e, err := c.expressions.int(source)
	if err != nil {
		f.addErr(field, err)
		return nil
	}
	if e.Reads().AfterResponse() {
		f.add(field, "the rate must be known before the request: read response.* and usage.* only in a cost")
	}
	out.addRateReads(f, field, e.Reads())
	return e
}

// checkWindow reports a limit that records cannot count period by period. Field is the one that needs that.
func checkWindow(f *faults, field string, l *Limit) (ok bool) {
	switch {
	case l.Algorithm != FixedWindow || l.InFlight != nil:
		f.add(field, "this field needs a rate with algorithm FixedWindow: use it, or remove the field")
	case l.Sharing == Local.String():
		f.add(field, "with sharing Local no enforcer knows a client's whole usage: remove sharing: Local, or use Exact")
	default:
		return true
	}
	return false
}

// MaxThresholds is the highest length of Limit.NotifyAt.
const MaxThresholds = 8

// addThresholds checks the NotifyAt of the limit that was compiled last, and adds it to the snapshot.
func (c *compiler) addThresholds(f *faults, field string, out *CompiledLimit, l *Limit) {
	params := &c.snapshot.Meters[out.Meter].Params
	if len(l.NotifyAt) == 0 || *params == (decide.Params{}) {
		return
	}
	field += ".notifyAt"
	if checkWindow(f, field, l) && params.Period() <= limit.Minute { // only long limits have crossings
		f.add(field, "this field needs a period of more than a minute: use a longer rate.per, or remove the field")
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(l.NotifyAt)))
	if len(sorted) > MaxThresholds || sorted[0] < 1 || sorted[len(sorted)-1] > 100 {
		f.add(field, "%v: use at most %d percentages from 1 to 100", l.NotifyAt, MaxThresholds)
	}
	if c.snapshot.Thresholds == nil {
		c.snapshot.Thresholds = map[uint64][]int32{}
	}
	c.snapshot.Thresholds[out.ID] = sorted
}
