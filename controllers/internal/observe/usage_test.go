package observe

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// countersAt returns the counters of an enforcer with the policy "u1" and its limit "l". Started
// and now are in seconds after day.
func countersAt(started, now int, keys, admitted, limited int64) *Counters {
	return &Counters{
		started: fixture.Day.Add(time.Duration(started) * time.Second),
		now:     fixture.Day.Add(time.Duration(now) * time.Second),
		limits:  []limitID{{"u1", "l"}},
		counts:  []limitCounters{{activeKeys: keys, admitted: admitted, limited: limited}},
	}
}

// withOverAdmission adds over-admitted tokens, in thousandths.
func withOverAdmission(t *Counters, thousandths int64) *Counters {
	t.counts[0].overAdmitted = thousandths
	return t
}

func TestRates(t *testing.T) {
	tests := map[string]struct {
		before, after map[string]*Counters
		want          PolicyUsage
	}{
		"a rate is the difference by the clock of the enforcer": {
			before: map[string]*Counters{"a": countersAt(-100, 0, 1, 1000, 50)},
			after:  map[string]*Counters{"a": countersAt(-100, 5, 2, 1050, 50)},
			want:   PolicyUsage{{"l", 2, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"rates add up, shared clients do not": {
			before: map[string]*Counters{"a": countersAt(-100, 0, 7, 0, 0), "b": countersAt(-100, 0, 7, 0, 0)},
			after:  map[string]*Counters{"a": countersAt(-100, 5, 7, 50, 5), "b": countersAt(-100, 5, 6, 100, 10)},
			want:   PolicyUsage{{"l", 7, 30, 3, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"over-admission of all enforcers": {
			before: map[string]*Counters{"a": withOverAdmission(countersAt(-100, 0, 1, 0, 0), 0), "b": withOverAdmission(countersAt(-100, 0, 1, 0, 0), 500)},
			after:  map[string]*Counters{"a": withOverAdmission(countersAt(-100, 5, 1, 500, 0), 2500), "b": withOverAdmission(countersAt(-100, 5, 1, 500, 0), 1000)},
			want:   PolicyUsage{{"l", 1, 200, 0, 3, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a restarted enforcer counts from its start": {
			before: map[string]*Counters{"a": countersAt(-100, 0, 1, 1000, 0)},
			after:  map[string]*Counters{"a": countersAt(2, 5, 1, 30, 0)},
			want:   PolicyUsage{{"l", 1, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a new enforcer counts from its start": {
			after: map[string]*Counters{"a": countersAt(0, 5, 1, 50, 0)},
			want:  PolicyUsage{{"l", 1, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a counter that decreased started again at zero": {
			before: map[string]*Counters{"a": countersAt(-100, 0, 1, 1000, 1000)},
			after:  map[string]*Counters{"a": countersAt(-100, 5, 1, 50, 0)},
			want:   PolicyUsage{{"l", 1, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a new limit counts from zero": {
			before: map[string]*Counters{"a": {fixture.Day.Add(-time.Minute), fixture.Day, nil, nil}},
			after:  map[string]*Counters{"a": countersAt(-60, 5, 1, 50, 0)},
			want:   PolicyUsage{{"l", 1, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a limit has another position in the document": {
			before: map[string]*Counters{"a": {fixture.Day.Add(-time.Minute), fixture.Day, []limitID{{"u0", "l"}, {"u1", "l"}}, []limitCounters{{admitted: 5}, {admitted: 1000}}}},
			after:  map[string]*Counters{"a": countersAt(-60, 5, 1, 1050, 0)},
			want:   PolicyUsage{{"l", 1, 10, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"a removed enforcer does not count": {
			before: map[string]*Counters{"a": countersAt(-100, 0, 1, 0, 0), "b": countersAt(-100, 0, 1, 0, 0)},
			after:  map[string]*Counters{"b": countersAt(-100, 5, 1, 5, 0)},
			want:   PolicyUsage{{"l", 1, 1, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
		"an enforcer without newer counters does not count": {
			before: map[string]*Counters{"a": countersAt(-100, 5, 1, 5, 0)},
			after:  map[string]*Counters{"a": countersAt(-100, 5, 1, 5, 0)},
		},
		"a rate is an average of at least a second": {
			after: map[string]*Counters{"a": {fixture.Day, fixture.Day.Add(time.Millisecond), countersAt(0, 0, 1, 5, 0).limits, countersAt(0, 0, 1, 5, 0).counts}},
			want:  PolicyUsage{{"l", 1, 5, 0, 0, 0, 0, false, false, false, Matching{}, 0, nil}},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got := Rates(tc.before, tc.after)["u1"]
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(LimitUsage{}, Matching{})); diff != "" {
				t.Errorf("usage (-want +got):\n%s", diff)
			}
		})
	}
}

// A policy has three limits, and all apply to each of 20 calls a second.
func TestCallsPerSecond(t *testing.T) {
	sample := func(seconds int, calls ...*report.Calls) map[string]*Counters {
		var r PolicyReports
		p := report.Policy{UID: "u1"}
		for i, c := range calls {
			p.Limits = append(p.Limits, report.Usage{Name: fmt.Sprint("l", i), Admitted: int64(20 * seconds), Calls: c})
		}
		r.Add(&p)
		return map[string]*Counters{"a": r.Counters(&report.State{Started: fixture.Day, Now: fixture.Day.Add(time.Duration(seconds) * time.Second)}, nil)}
	}
	for name, tc := range map[string]struct {
		before, after map[string]*Counters
		want          int64
	}{
		"an enforcer that counts calls": {
			sample(10, &report.Calls{Admitted: 200}, &report.Calls{}, &report.Calls{}),
			sample(15, &report.Calls{Admitted: 280}, &report.Calls{Admitted: 20}, &report.Calls{}), 20,
		},
	} {
		t.Run(name, func(t *testing.T) {
			sum := int64(0)
			for _, l := range Rates(tc.before, tc.after)["u1"] {
				sum += l.AdmittedCalls
				if l.Admitted != 20 {
					t.Errorf("limit %s: %d tokens per second, want 20", l.Name, l.Admitted)
				}
			}
			if sum != tc.want {
				t.Errorf("%d calls per second, want %d", sum, tc.want)
			}
		})
	}
}

func TestSimilar(t *testing.T) {
	tests := []struct {
		a, b int64
		want bool
	}{
		{0, 0, true},
		{0, 1, false},
		{1, 0, false},
		{100, 100, true},
		{100, 91, true},
		{100, 90, true},
		{100, 89, false},
		{1, 2, false},
	}
	for _, tc := range tests {
		if got := Similar(tc.a, tc.b); got != tc.want {
			t.Errorf("near(%d, %d) = %v, want %v", tc.a, tc.b, got, tc.want)
		}
		if Similar(tc.a, tc.b) != Similar(tc.b, tc.a) {
			t.Errorf("near(%d, %d) is not symmetrical", tc.a, tc.b)
		}
	}
}

func TestUsageIsShownAfterAVisibleChange(t *testing.T) {
	steps := []struct {
		at           int   // seconds
		admitted     int64 // counter, cumulative
		wantAdmitted int64 // tokens per second that are shown
		why          string
	}{
		{0, 0, 0, "nothing is measured yet"},
		{5, 0, 0, "no usage"},
		{8, 300, 0, "no sample is due"},
		{10, 500, 100, "the first use is shown at the next sample"},
		{15, 1500, 100, "doubled, but the last change is less than 15 s old"},
		{20, 2500, 100, "still less than 15 s"},
		{25, 3500, 200, "15 s are over"},
		{30, 4500, 200, "no change"},
		{35, 5500, 200, "no change"},
		{40, 6525, 200, "too small a change"},
		{45, 6525, 0, "zero is always shown"},
	}
	m := newUsageMeter()
	for _, s := range steps {
		now := fixture.Day.Add(time.Duration(s.at) * time.Second)
		view := m.measure(now, map[string]*Counters{"a": countersAt(-10, s.at, min(1, s.admitted), s.admitted, 0)})
		var got int64
		if usage := view["u1"]; len(usage) > 0 {
			got = usage[0].Admitted
		}
		if got != s.wantAdmitted {
			t.Errorf("after %d s %d/s is shown, want %d/s: %s", s.at, got, s.wantAdmitted, s.why)
		}
	}
}

// With any traffic, the shown usage of a policy changes at most every 15 seconds.
func TestUsageChangesAtMostEachRefreshInterval(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newUsageMeter()
		admitted := int64(0)
		var changed time.Time
		shown := PolicyUsage{}
		for second := range rapid.IntRange(1, 120).Draw(t, "seconds") {
			admitted += rapid.Int64Range(1, 1000).Draw(t, "requests")
			now := fixture.Day.Add(time.Duration(second) * time.Second)
			latest := map[string]*Counters{"a": countersAt(-10, second, 1, admitted, 0)}
			if rapid.IntRange(0, 9).Draw(t, "no answers") == 0 {
				latest = nil
			}
			next := m.measure(now, latest)["u1"]
			if slices.Equal(next, shown) || next == nil {
				continue
			}
			if !changed.IsZero() && now.Sub(changed) < RefreshInterval {
				t.Fatalf("shown at %s and again at %s", changed, now)
			}
			shown = next
			changed = now
		}
	})
}

// If too many policies change at the same time, each has its turn.
func TestUsageOfManyPoliciesChangesInTurns(t *testing.T) {
	const policies, turns = 4 * maxRefreshes, 4
	m := newUsageMeter()
	shown := map[types.UID]PolicyUsage{}
	last := map[types.UID]int{}
	for sample := range 5 * turns {
		second := sample * int(SampleInterval/time.Second)
		all := countersAt(-10, second, 1, 0, 0)
		for i := range policies {
			all.limits = append(all.limits, limitID{types.UID(fmt.Sprint("other", i)), "l"})
			all.counts = append(all.counts, limitCounters{activeKeys: 1, admitted: 100 << sample})
		}
		now := fixture.Day.Add(time.Duration(second) * time.Second)
		changed := 0
		for uid, usage := range m.measure(now, map[string]*Counters{"a": all}) {
			if !slices.Equal(usage, shown[uid]) && !usage.Idle() {
				shown[uid] = usage
				last[uid] = sample
				changed++
			}
		}
		if changed > maxRefreshes {
			t.Errorf("sample %d changes the usage of %d policies, want %d at most", sample, changed, maxRefreshes)
		}
		for i := range policies {
			if waited := sample - last[types.UID(fmt.Sprint("other", i))]; waited > turns {
				t.Fatalf("at sample %d policy %d has waited for %d samples, want %d at most", sample, i, waited, turns)
			}
		}
	}
}

func TestARenamedLimitShowsNoSpike(t *testing.T) {
	before := &Counters{now: fixture.Day, limits: []limitID{{name: "old"}}, counts: []limitCounters{{admitted: 1000}}}
	after := &Counters{now: fixture.Day.Add(time.Second), limits: []limitID{{name: "new"}}, counts: []limitCounters{{admitted: 1002}}}
	if got := Rates(map[string]*Counters{"a": before}, map[string]*Counters{"a": after})[""][0].Admitted; got > 2 {
		t.Errorf("the limit admits %d tokens a second, want at most 2", got)
	}
}
