package robustness

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file generates and plays the events of a customer's year. yearlaws.go judges them.

// Milestone is one event of a customer's year. Unlike a fault, it has a fixed time, so it can happen during a fault or
// another milestone. A script has at most one of each kind.
type Milestone struct {
	Kind   MilestoneKind `json:"kind"`
	At     int           `json:"at"`               // milliseconds after the start of the load
	Millis int           `json:"millis,omitempty"` // until it ends or is reverted; 0: never
	Per    string        `json:"per,omitempty"`    // the new period of an Edit or a Typo
}

// MilestoneKind is what happens at a Milestone.
type MilestoneKind string

// The kinds of milestone.
const (
	MonthEnd    MilestoneKind = "monthEnd"    // the period of each long FixedWindow ends
	Edit        MilestoneKind = "edit"        // long limits get another period, in which no token returns sooner during the run
	Typo        MilestoneKind = "typo"        // long limits get a period of minutes
	Rename      MilestoneKind = "rename"      // all limits get another name, with formerly
	PauseLimits MilestoneKind = "pauseLimits" // an operator turns limiting off
	Raise       MilestoneKind = "raise"       // an override with until multiplies the limits of all clients by raiseFactor
	Insert      MilestoneKind = "insert"      // each limit gets a first override for an idle client, which moves the others
)

const (
	raiseFactor = 2

	// startTime is how long a script with milestones lets its pool start, so that the load begins at a known time.
	startTime = 10 * time.Second
)

// Calendar is a Cluster that can play milestones. It begins at Script.Epoch, and its nodes end overrides by their clocks.
type Calendar interface {
	// PauseLimits says whether the next policies are paused.
	PauseLimits(paused bool)
}

// GenerateYear returns the script of a seed with milestones. It has the pool, the faults and one limit of Generate, and adds
// quotas. Most milestones begin or end within a moment of the beginning or the end of a fault.
func GenerateYear(seed uint64) Script {
	const stream = 0x79656172
	r := rand.New(rand.NewPCG(seed, stream))
	s := Generate(seed)
	s.Crowd = 0
	s.CrowdSlots = 0
	s.Slowdown = 0
	s.Limits = append(quotasOfYear(seed, r), pick(r, s.Limits...))
	s.Faults = s.Faults[:min(2, len(s.Faults))]
	at := int(warmUp.Milliseconds()) + pick(r, 0, 3000)
	var moments []int
	for i := range s.Faults {
		f := &s.Faults[i]
		f.At = at
		length := f.usualMillis(s.Enforcers)
		moments = append(moments, at, at, at+f.Millis, at+r.IntN(length))
		at += length + int(recovery.Milliseconds())
	}
	for len(s.Milestones) == 0 {
		for _, kind := range []MilestoneKind{MonthEnd, pick(r, Edit, Typo), Rename, PauseLimits, Raise} {
			if r.IntN(5) < 2 || kind == MonthEnd && r.IntN(2) == 0 {
				s.Milestones = append(s.Milestones, generateMilestone(r, kind, pick(r, moments...)))
			}
		}
	}
	if r.IntN(2) == 0 {
		s.Milestones = append(s.Milestones, generateMilestone(r, Insert, pick(r, moments...)))
	}
	for i := range s.Limits {
		s.Limits[i].Huge = s.Limits[i].Huge && !s.has(Raise) // it could exceed the highest quota
	}
	return s
}

// quotasOfYear returns a paid quota with allowances, and a long limit of any kind.
func quotasOfYear(seed uint64, r *rand.Rand) []Limit {
	paid := Limit{Kind: Quota, Sharing: "Exact", Large: true, OnUnreachable: pick(r, "Deny", "Deny", "LocalShare")}
	paid.Algorithm = pick(r, policy.FixedWindow, policy.FixedWindow, policy.FixedWindow, policy.TokenBucket)
	other := Limit{Kind: pick(r, Quota, Quota, Always, Budget, Priced), Sharing: pick(r, "", "Exact")}
	other.Algorithm = pick(r, policy.FixedWindow, policy.FixedWindow, policy.FixedWindow, policy.TokenBucket)
	limits := []Limit{paid, other}
	if r.IntN(2) == 0 {
		addPlans(seed, limits)
	}
	return limits
}

// usualMillis estimates how long a fault takes. If it takes longer, the next one is late.
func (f *Fault) usualMillis(enforcers int) int {
	if f.Kind == Rollout {
		return 2000 * enforcers
	}
	return f.Millis + f.Gap*(enforcers-1) + 2000
}

func generateMilestone(r *rand.Rand, kind MilestoneKind, moment int) Milestone {
	m := Milestone{Kind: kind, At: moment + pick(r, -1000, -300, -50, -10, 0, 10, 50, 300, 1000, 2500)}
	switch kind {
	case Edit:
		m.Per = pick(r, "Day", "Week", "Year")
		m.Millis = pick(r, 0, 0, 1500, 4000)
	case Typo:
		m.Per = pick(r, "1m", "15m") // both end with the month, also in the time zone
		m.Millis = pick(r, 1500, 4000)
	case Rename:
		m.Millis = pick(r, 0, 0, 3000)
	case Insert:
		m.Millis = pick(r, 0, 1500, 4000)
	case PauseLimits, Raise:
		m.Millis = pick(r, 3000, 6000)
	}
	const earliest = 3000 // the first bursts are over
	if r.IntN(2) == 0 {
		m.At = max(earliest, m.At-m.Millis)
	}
	return m
}

// milestone returns the milestone of a kind, or the zero value.
func (s *Script) milestone(kind MilestoneKind) Milestone {
	if i := slices.IndexFunc(s.Milestones, func(m Milestone) bool { return m.Kind == kind }); i >= 0 {
		return s.Milestones[i]
	}
	return Milestone{}
}

func (s *Script) has(kind MilestoneKind) bool { return s.milestone(kind).Kind == kind }

// never is an interval that overlaps nothing in a run.
var never = Interval{2 * forever, 2 * forever}

// timeOf returns when a milestone begins and ends, or never.
func (s *Script) timeOf(kind MilestoneKind) Interval {
	m := s.milestone(kind)
	if m.Kind == "" {
		return never
	}
	from := startTime + s.leadIn() + millis(m.At)
	if m.Millis == 0 {
		return Interval{from, never.To}
	}
	return Interval{from, from + millis(m.Millis)}
}

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// isIn reports whether a milestone has begun, and has not ended.
func (s *Script) isIn(kind MilestoneKind, t time.Duration) bool {
	in := s.timeOf(kind)
	return in.From <= t && t < in.To
}

// isZoned reports whether the calendar windows of a script with milestones have a time zone. They must all end together.
func (s *Script) isZoned() bool {
	return slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.Zoned })
}

// Epoch returns when a simulated run begins.
func (s *Script) Epoch() time.Time {
	if !s.has(MonthEnd) {
		return time.Unix(1_700_000_000, 0)
	}
	midnight := time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC) // a Monday, so each kind of period ends
	if s.isZoned() {
		midnight = midnight.Add(-zoneOffset)
	}
	return midnight.Add(-s.timeOf(MonthEnd).From)
}

// renews reports whether the limit's period ends at a MonthEnd.
func (l Limit) renews() bool {
	return l.isLong() && l.Algorithm == policy.FixedWindow && l.payer != itsCredits
}

// canBeEdited reports whether an Edit or a Typo applies to the limit. A start day needs the period Month.
func (l Limit) canBeEdited() bool { return l.isLong() && l.Plans != From }

// canBeRaised reports whether a Raise applies to the limit. An override adds nothing to a capacity.
func (l Limit) canBeRaised() bool { return !l.isFair() && l.Kind != Small }

// quotaPeriodAt returns the period of a long bucket or sliding window, apart from a Typo.
func (s *Script) quotaPeriodAt(t time.Duration) time.Duration {
	switch {
	case !s.isIn(Edit, t):
		return quotaPeriod
	case s.milestone(Edit).Per == "Year":
		return quotaPeriod + 24*time.Hour
	}
	return quotaPeriod / 4
}

// setPeriod gives a long limit of a script with milestones the period that it has at some time. Its plans copy that.
func (s *Script) setPeriod(l Limit, rate *policy.Rate, t time.Duration) {
	if len(s.Milestones) == 0 || !l.isLong() {
		return
	}
	if !l.renews() {
		rate.Per = s.quotaPeriodAt(t).String()
		return
	}
	*rate = policy.Rate{Requests: rate.Requests, Per: "Month"}
	if s.isZoned() {
		rate.TimeZone = zone
	}
	if l.Plans == From {
		rate.StartDay = 1
	}
	if l.canBeEdited() && s.isIn(Edit, t) {
		rate.Per = s.milestone(Edit).Per
	}
}

// setMilestones adds the other milestones to a limit's policy at some time. A Typo spares the overrides, so a limit with
// overrides keeps its records.
func (s *Script) setMilestones(l Limit, out *policy.Limit, t time.Duration) {
	if raise := s.timeOf(Raise); l.canBeRaised() && t >= raise.From {
		out.Overrides = slices.Insert(out.Overrides, 0, raiseOf(out, s.Epoch().Add(raise.To)))
	}
	if s.isIn(Insert, t) {
		blocks := !s.has(PauseLimits) // a paused limit with a block still refuses the calls that it cannot check
		out.Overrides = slices.Insert(out.Overrides, 0, policy.Override{Key: []string{"stranger"}, Deny: blocks, Unlimited: !blocks})
	}
	if l.canBeEdited() && s.isIn(Typo, t) {
		out.Rate = policy.Rate{Requests: out.Rate.Requests, Per: s.milestone(Typo).Per}
	}
	if s.isIn(Rename, t) {
		out.Formerly = &policy.FormerName{Limit: out.Name}
		out.Name += "-renamed"
	}
}

// raiseOf returns an override for all clients that select no rate. It goes first, so it moves the others.
func raiseOf(l *policy.Limit, until time.Time) policy.Override {
	o := policy.Override{When: []string{"descriptor['plan'] == ''", "descriptor['number'] == ''"}, Until: until.UTC().Format(time.RFC3339Nano)}
	if l.InFlight != nil {
		o.InFlight = &policy.InFlightOverride{Requests: raiseFactor * l.InFlight.Requests}
		return o
	}
	o.Rate = &policy.Rate{Requests: raiseFactor * l.Rate.Requests, Per: l.Rate.Per, TimeZone: l.Rate.TimeZone}
	return o
}

// playMilestones publishes the policy if a milestone has changed it since the last call. The nodes notice the end of a
// month or a raise by themselves.
func (r *runner) playMilestones() {
	passed := Interval{r.playedUntil + 1, r.cluster.Now()}
	r.playedUntil = passed.To
	for _, m := range r.Script.Milestones {
		switch in := r.Script.timeOf(m.Kind); {
		case m.Kind == MonthEnd:
		case m.Kind == Raise && passed.contains(in.To):
			r.changes = append(r.changes, change{in.To, r.version})
		case passed.contains(in.From), passed.contains(in.To):
			r.calendar.PauseLimits(r.Script.isIn(PauseLimits, passed.To))
			r.setVersion(r.version)
		}
	}
}

// awaitMilestones lets the load go on until the pool has recovered from the last milestone.
func (r *runner) awaitMilestones() {
	for _, m := range r.Script.Milestones {
		r.waitUntil(r.Load.From + millis(m.At+m.Millis) + recovery)
	}
}

// clientsOfYear returns the further clients of a limit, which time their calls by the milestones.
func clientsOfYear(s *Script, l Limit) map[string]behaviour {
	all := map[string]behaviour{}
	if l.Kind == Banning && s.has(PauseLimits) { // it exceeds the limit only during the pause
		begins := millis(s.milestone(PauseLimits).At) + policyDelay
		all["pardoned"] = behaviour{honest: true, begins: begins, burst: 10, burstUntil: begins + time.Second, cost: perSecond / 2, every: 3 * time.Second}
	}
	if !l.renews() || !s.has(MonthEnd) {
		return all
	}
	const calls = quota / maxCost               // this many calls use up the limit
	const fewCalls = quota * 9 / 10 / estimated // the estimates of this many calls fit into the limit
	cost := l.size() / calls
	midnight := millis(s.milestone(MonthEnd).At)
	all["regular"] = behaviour{honest: true, burst: fewCalls, cost: cost, again: midnight + 2*clockError}
	all["eager"] = behaviour{burst: calls + 10, cost: cost, again: midnight - 4*burstGap}
	all["last-minute"] = behaviour{begins: midnight - (calls+2)*burstGap, burst: 2*calls + 10, cost: cost}
	if l.Kind == Always {
		all["debtor"] = behaviour{burst: 1, cost: quota * 3 / 2}
	}
	l.makeReserve(all)
	return all
}
