package account_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

const delay = 8 * limit.Millisecond

// pooled returns a store in a pool of ten nodes, and a meter of 1000 tokens an hour. A node has
// to report when it has used 10 tokens.
func pooled(t testing.TB, o account.Options) (*account.Store, account.Ref) {
	t.Helper()
	s := newStore(t, o)
	s.SetPool(10, delay)
	return s, s.SetMeters(start, []account.Meter{{Limit: 1, Params: bucket(1000, limit.Hour, 1000)}})[0]
}

// takeN charges n tokens, one by one.
func takeN(s *account.Store, now limit.Instant, k limit.Key, ref account.Ref, n int) {
	for range n {
		take(s, now, k, ref)
	}
}

// sweep returns Sweep of all counters, in the form that collect expects.
func sweep(s *account.Store) func(limit.Instant, int, func(*estimate.Counter) bool) {
	return func(now limit.Instant, most int, f func(*estimate.Counter) bool) { s.Sweep(now, most, true, f) }
}

// collect counts the calls of f by Changed or Sweep, by key. It returns keep to them.
func collect(hand func(limit.Instant, int, func(*estimate.Counter) bool), now limit.Instant, most int, keep bool) map[limit.Key]int {
	got := map[limit.Key]int{}
	hand(now, most, func(c *estimate.Counter) bool {
		got[c.Key]++
		return keep
	})
	return got
}

func TestACounterIsSharedAboveTheLeeway(t *testing.T) {
	for _, c := range []struct {
		name  string
		nodes int
		meter account.Meter
		take  []limit.Amount // a second apart
		want  bool
	}{
		{"a node that is alone", 1, account.Meter{}, []limit.Amount{900}, false},
		{"less than a node's leeway", 10, account.Meter{}, []limit.Amount{9}, false},
		{"the leeway", 10, account.Meter{}, []limit.Amount{10}, true},
		{"a refund", 10, account.Meter{}, []limit.Amount{9, -5, 5}, false},
		{"the leeway hardly decays in a second", 10, account.Meter{}, []limit.Amount{5, 4}, false},
		{"the sum is above the leeway", 10, account.Meter{}, []limit.Amount{5, 6}, true},
		{"a cautious limit", 10, account.Meter{Cautious: true}, []limit.Amount{1}, true},
		{"a limit that is not shared", 10, account.Meter{Local: true}, []limit.Amount{900, -5, 900}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStore(t, account.Options{})
			c.meter.Limit = 1
			c.meter.Params = bucket(1000, limit.Hour, 1000)
			ref := s.SetMeters(start, []account.Meter{c.meter})[0]
			s.SetPool(c.nodes, delay)
			now := start
			for _, cost := range c.take {
				s.Charge(now, []account.Charge{{Key: key(1), Meter: ref, Cost: cost}})
				now = now.Add(limit.Second)
			}
			if got := s.Shared() == 1; got != c.want {
				t.Errorf("%d counters are shared, want %v", s.Shared(), c.want)
			}
			if got := collect(s.Changed, now, 10, true); len(got) == 1 != c.want {
				t.Errorf("changed: %v, want %v", got, c.want)
			}
			s.Flush(now, 1000) // as a node does before it stops
			if want := c.want || c.nodes > 1 && !c.meter.Local; s.Shared() == 1 != want {
				t.Errorf("after a Flush %d counters are shared, want %v", s.Shared(), want)
			}
		})
	}
}

func TestFirstReport(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	takeN(s, start, key(1), ref, 7)
	takeN(s, start.Add(limit.Millisecond), key(1), ref, 5)
	s.Changed(start.Add(2*limit.Millisecond), 10, func(c *estimate.Counter) bool {
		if !c.Due(start.Add(2 * limit.Millisecond)) {
			t.Error("no report is due")
		}
		rep := c.Report(start.Add(2 * limit.Millisecond))
		if rep.Used != 12 || rep.Generation == 0 || !rep.Fresh || rep.Level < 988 || rep.Level > 988.01 {
			t.Errorf("the report is %+v, want a fresh one of 12 tokens with 988 left", rep)
		}
		if c.ID != (estimate.ID{Key: key(1), Limit: 1}) {
			t.Errorf("its ID is %+v", c.ID)
		}
		return true
	})
}

func TestChangedVisitsEachCounterOnce(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	all := map[limit.Key]int{}
	for i := range uint64(100) {
		takeN(s, start, key(i), ref, 20)
		all[key(i)] = 1
	}
	take(s, start, key(1000), ref) // not enough to share the counter
	got := map[limit.Key]int{}
	for rounds := 0; len(got) < 100; rounds++ {
		if rounds > 15 {
			t.Fatalf("%d of 100 counters in 15 rounds", len(got))
		}
		some := collect(s.Changed, start, 7, true)
		if len(some) > 7 {
			t.Fatalf("%d counters, want at most 7", len(some))
		}
		for k, n := range some {
			got[k] += n
		}
	}
	if diff := cmp.Diff(all, got); diff != "" {
		t.Errorf("counters (-want +got):\n%s", diff)
	}
	if got := collect(s.Changed, start, 1000, true); len(got) > 0 {
		t.Errorf("Changed visited %v again", got)
	}
	take(s, start, key(5), ref)
	s.Charge(start, []account.Charge{{Key: key(6), Meter: ref, Cost: 2000}}) // denied: the owner must know the demand
	s.With(start, key(7), ref, false, func(*estimate.Counter) {})            // not a request
	if got := collect(s.Changed, start, 1000, true); !cmp.Equal(got, map[limit.Key]int{key(5): 1, key(6): 1}) {
		t.Errorf("after requests: %v, want those of counters 5 and 6", got)
	}
}

func TestSweepVisitsEveryCounter(t *testing.T) {
	for _, n := range []int{1, 2, 15, 16, 17, 300} {
		t.Run(fmt.Sprintf("%d counters", n), func(t *testing.T) {
			s, ref := pooled(t, account.Options{})
			for i := range uint64(n) {
				takeN(s, start, key(i), ref, 20)
			}
			got := map[limit.Key]int{}
			step := n/10 + 1
			for range (n + step - 1) / step {
				for k, times := range collect(sweep(s), start, step, true) {
					got[k] += times
				}
			}
			if len(got) != n {
				t.Errorf("%d counters in one round, want %d", len(got), n)
			}
		})
	}
	empty := newStore(t, account.Options{})
	if got := collect(sweep(empty), start, 100, true); len(got) > 0 {
		t.Errorf("Sweep of an empty store visited %v", got)
	}
}

// A counter goes on counting after its estimate was removed, and the place of the estimate is
// used again.
func TestEstimatesAreRemovedAndReused(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	var generations []uint16
	for round := range 50 {
		for i := range uint64(40) {
			takeN(s, start, key(i), ref, 11)
		}
		if got := s.Shared(); got != 40 {
			t.Fatalf("round %d: %d counters are shared, want 40", round, got)
		}
		forget := sweep(s)
		if round%2 == 0 {
			forget = s.Changed
		}
		forget(start, 1000, func(c *estimate.Counter) bool {
			if c.Key == key(3) {
				generations = append(generations, c.Estimate.Generation)
			}
			c.Report(start) // now all tokens are reported
			return false
		})
		if got := s.Shared(); got != 0 {
			t.Fatalf("round %d: %d counters are shared, want none", round, got)
		}
	}
	slices.Sort(generations)
	if n := len(slices.Compact(generations)); n != 50 {
		t.Errorf("a counter that was shared 50 times had %d generations", n)
	}
	if got := left(s, start, key(3), ref); got != 1000-50*11 {
		t.Errorf("%d left, want %d", got, 1000-50*11)
	}
}

// After a report, the next one is due when the leeway is used up again. Near the limit it is due at
// once, because the owner of an idle counter no longer asks for it.
func TestWhenTheNextReportIsDue(t *testing.T) {
	for used, want := range map[int]int{11: 10, 550: 1} {
		s, ref := pooled(t, account.Options{})
		takeN(s, start, key(3), ref, used)
		s.Changed(start, 1000, func(c *estimate.Counter) bool {
			c.Report(start)
			return false
		})
		got := 0
		for ; s.Shared() == 0 && got < 100; got++ {
			take(s, start, key(3), ref)
		}
		if got != want {
			t.Errorf("with %d tokens used, the counter is shared after %d more, want %d", used, got, want)
		}
	}
}

func TestUnreportedTokensOutliveTheEstimate(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	s.With(start, key(1), ref, true, func(*estimate.Counter) {}) // shares the counter, as a message from the owner does
	takeN(s, start, key(1), ref, 6)
	s.Sweep(start, 10, true, func(*estimate.Counter) bool { return false })
	takeN(s, start, key(1), ref, 4)
	reported := int64(0)
	s.Changed(start, 10, func(c *estimate.Counter) bool {
		reported = c.Report(start).Used
		return true
	})
	if reported != 10 {
		t.Errorf("%d tokens are reported, want the 6 and the 4", reported)
	}
}

func TestWith(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	if s.With(start, key(1), ref, false, func(*estimate.Counter) { t.Error("called for a missing counter") }) {
		t.Error("With() = true for a missing counter")
	}
	if s.With(start, key(1), 77, true, func(*estimate.Counter) { t.Error("called for an unknown meter") }) {
		t.Error("With() = true for an unknown meter")
	}
	if s.Has(key(1)) {
		t.Fatal("With created a counter")
	}
	ok := s.With(start, key(1), ref, true, func(c *estimate.Counter) {
		c.Settle(start)
		c.Receive(start, &estimate.Update{Level: 400, Rate: 10, Demand: 20, Others: 2})
	})
	if !ok || s.Shared() != 1 {
		t.Fatalf("With() = %v, and %d counters are shared", ok, s.Shared())
	}
	if got := left(s, start, key(1), ref); got != 400 {
		t.Errorf("%d left, want 400", got)
	}
	if got := left(s, start.Add(limit.Second), key(1), ref); got != 390 {
		t.Errorf("%d left a second later, want 390: the other nodes use 10 a second", got)
	}
	if got := usage(s, 1).Active; got != 1 {
		t.Errorf("%d counters are active, want 1", got)
	}
}

// The state has whole tokens only. The remaining tokens are right in spite of that.
func TestRemainingContainsPartsOfAToken(t *testing.T) {
	window, err := decide.FixedWindow(5, limit.Hour)
	for name, params := range map[string]decide.Params{"bucket": bucket(5, limit.Hour, 5), "window": must(window, err)} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, account.Options{})
			ref := meters(s, params)[0]
			s.SetPool(3, delay)
			s.With(start, key(1), ref, true, func(c *estimate.Counter) {
				c.Settle(start)
				c.Receive(start, &estimate.Update{Level: 1.001}) // a little refill since 4 tokens were used
			})
			if got := left(s, start, key(1), ref); got != 1 {
				t.Errorf("%d left, want 1", got)
			}
		})
	}
}

// A node that leaves reports all unreported tokens.
func TestFlush(t *testing.T) {
	s, ref := pooled(t, account.Options{MaxKeys: 2000})
	for i := range uint64(500) {
		takeN(s, start, key(i), ref, 1+int(i%9))
	}
	takeN(s, start, key(500), ref, 30) // shared before
	calls := 0
	for !s.Flush(start, 20) {
		calls++
		if calls > 100 {
			t.Fatal("Flush does not end")
		}
	}
	if calls < 20 {
		t.Errorf("Flush examined 501 counters in %d calls, each with a maximum of 20", calls)
	}
	if got := s.Shared(); got != 501 {
		t.Errorf("%d counters are shared, want all 501", got)
	}
	total := int64(0)
	s.Changed(start, 1000, func(c *estimate.Counter) bool {
		if !c.Estimate.HasUnreported(start) {
			t.Errorf("no tokens of %v are unreported", c.Key)
		}
		total += c.Report(start).Used
		return true
	})
	want := int64(30)
	for i := range 500 {
		want += int64(1 + i%9)
	}
	if total != want {
		t.Errorf("%d tokens are reported, want %d", total, want)
	}
	if !s.Flush(start, 10_000) {
		t.Error("a second Flush did not end")
	}
}

// When a second node joins, a node reports what it used alone, minus what was refilled.
func TestUsageOfANodeThatWasAlone(t *testing.T) {
	for _, c := range []struct {
		name string
		p    decide.Params
		take []limit.Amount // a second apart
		want int64
	}{
		{"nothing was refilled", bucket(1000, limit.Hour, 1000), []limit.Amount{300, 1, 99}, 400},
		{"all but the last charge was refilled", bucket(100, limit.Second, 100), []limit.Amount{100, 100, 100, 100, 7}, 7},
		{"a part was refilled", bucket(10, limit.Second, 100), []limit.Amount{30, 30, 30, 0}, 60},
		{"a refund", bucket(1000, limit.Hour, 1000), []limit.Amount{300, -500, 200, -100}, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStore(t, account.Options{})
			ref := s.SetMeters(start, []account.Meter{{Limit: 1, Params: c.p}})[0]
			now := start
			for i, cost := range c.take {
				now = start.Add(limit.Span(i) * limit.Second)
				s.Charge(now, []account.Charge{{Key: key(1), Meter: ref, Cost: cost}})
			}
			s.SetPool(2, delay)
			take(s, now, key(1), ref) // the first request that is reported
			if !s.Flush(now, 1000) {
				t.Fatal("one Flush of all counters is not enough")
			}
			reported := int64(-1)
			s.Changed(now, 10, func(c *estimate.Counter) bool {
				reported = c.Report(now).Used
				return true
			})
			if reported != c.want+1 {
				t.Errorf("%d tokens are reported, want %d and 1 after that", reported, c.want)
			}
		})
	}
}

func TestTheRuleFollowsThePool(t *testing.T) {
	s := newStore(t, account.Options{})
	ref := meters(s, bucket(1000, limit.Hour, 1000))[0]
	alone := func() bool { _, r := s.Rule(ref); return r.Alone() }
	if !alone() {
		t.Error("a store shares counters before SetPool")
	}
	s.SetPool(2, delay)
	if alone() {
		t.Error("a store in a pool of two shares nothing")
	}
	if p, r := s.Rule(ref); *p != bucket(1000, limit.Hour, 1000) || *r != estimate.NewRule(p, 2, delay, false) {
		t.Errorf("Rule() = %+v, %+v", p, r)
	}
	fast := bucket(2000, limit.Hour, 2000)
	ref = s.SetMeters(start, []account.Meter{{Limit: 1, Params: fast}})[0]
	if _, r := s.Rule(ref); *r != estimate.NewRule(&fast, 2, delay, false) {
		t.Errorf("after the limit changed the rule is %+v", r)
	}
	cautious := s.SetMeters(start, []account.Meter{{Limit: 1, Params: fast, Cautious: true}})[0]
	if _, r := s.Rule(cautious); *r != estimate.NewRule(&fast, 2, delay, true) {
		t.Errorf("after it became cautious the rule is %+v", r)
	}
	local := s.SetMeters(start, []account.Meter{{Limit: 1, Params: fast, Local: true}})[0]
	if _, r := s.Rule(local); !r.Alone() || !s.Local(local) || s.Local(cautious) {
		t.Errorf("after the meter became local the rule is %+v", r)
	}
	s.SetPool(1, delay)
	if !alone() {
		t.Error("a node that is alone again shares counters")
	}
}

// Its level may go to an owner, which would read it as that of the new limit.
func TestTheSweepConvertsAnIdleCounterToARaisedLimit(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	takeN(s, start, key(1), ref, 400)
	s.SetMeters(start, []account.Meter{{Limit: 1, Params: bucket(2000, limit.Hour, 2000)}})
	var levels []float64
	s.Sweep(start, 10, true, func(c *estimate.Counter) bool {
		levels = append(levels, c.Params.Level(*c.State, start))
		return true
	})
	if !slices.Equal(levels, []float64{1600}) {
		t.Errorf("the sweep saw the levels %v, want [1600]", levels)
	}
}
