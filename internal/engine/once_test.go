package engine_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// described returns a request with one descriptor for each cost, all of the same user.
func described(user string, costs ...limit.Amount) *request.Request {
	req := &request.Request{Domain: "web", Cost: 1}
	for i, cost := range costs {
		req.Descriptors = append(req.Descriptors, request.Descriptor{
			Entries: []request.Entry{{Key: "user", Value: user}, {Key: "part", Value: fmt.Sprint(i)}}, Cost: cost, HasCost: true,
		})
	}
	return req
}

// perUser returns a fixed window of 10 tokens for each user.
func perUser(sharing policy.Sharing, mode string) policy.Limit {
	return policy.Limit{
		Name: "user", Key: []string{"descriptor['user']"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 10, Per: "1h"},
		Sharing: sharing.String(), Mode: mode,
		Overrides: []policy.Override{{Key: []string{"free"}, Unlimited: true}, {Key: []string{"banned"}, Deny: true}},
	}
}

// Several descriptors of a request may match a limit with the same key. Then the counter and the
// usage are charged once.
func TestARequestChargesEachCounterOnce(t *testing.T) {
	for _, c := range []struct {
		name  string
		costs []limit.Amount
		want  limit.Amount // tokens left; 5 of 10 were used before
	}{
		{"the same cost", []limit.Amount{1, 1, 1}, 4},
		{"the larger of two costs", []limit.Amount{1, 3}, 2},
		{"the larger cost comes first", []limit.Amount{3, 1}, 2},
		{"a cost of 0 beside a higher one", []limit.Amount{0, 3}, 2},
		{"only costs of 0", []limit.Amount{0, 0}, 5},
		{"the larger of two refunds", []limit.Amount{-1, -3}, 8},
		{"a refund beside costs of 0", []limit.Amount{0, -3, 0}, 8},
		{"a cost before a refund", []limit.Amount{-3, 2, -1}, 3},
		{"many descriptors", make([]limit.Amount, 60), 5},
	} {
		for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact, policy.Local} {
			for _, mode := range []string{policy.Enforce, policy.Shadow} {
				t.Run(fmt.Sprint(c.name, " ", sharing, " ", mode), func(t *testing.T) {
					snapshot := compile(t, perUser(sharing, mode))
					e := newEngine(t, snapshot)
					ask(e, start, described("u", 5))
					got := ask(e, start, described("u", c.costs...))
					if len(got.Applied) != len(c.costs) {
						t.Errorf("%d verdicts, want %d", len(got.Applied), len(c.costs))
					}
					for i, v := range got.Applied {
						if v.Remaining != c.want || v.Denied {
							t.Errorf("descriptor %d: %+v, want %d tokens left", i, v, c.want)
						}
					}
					if left := ask(e, start, described("u", 0)).Applied[0].Remaining; left != c.want {
						t.Errorf("%d tokens are left, want %d", left, c.want)
					}
					if taken := max(0, 5-c.want); e.Inspector().Report().Usage[snapshot.Meters[0].Limit].Admitted != int64(5+taken) {
						t.Errorf("Usage = %+v, want 5+%d admitted", e.Inspector().Report().Usage[snapshot.Meters[0].Limit], taken)
					}
				})
			}
		}
	}
}

// If one descriptor costs more than the tokens left, all descriptors with this counter are
// denied.
func TestDescriptorsWithOneCounterHaveOneVerdict(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		snapshot := compile(t, perUser(sharing, ""))
		e := newEngine(t, snapshot)
		ask(e, start, described("u", 8))
		req := described("u", 1, 5)
		req.Descriptors = append(req.Descriptors, described("v", 1).Descriptors...)
		got := ask(e, start, req)
		var denied []bool
		for _, v := range got.Descriptors {
			denied = append(denied, v.Denied)
		}
		if diff := cmp.Diff([]bool{true, true, false}, denied); diff != "" || got.Outcome != request.Denied {
			t.Errorf("%v: %v, denied descriptors (-want +got):\n%s", sharing, got.Outcome, diff)
		}
		if u := e.Inspector().Report().Usage[snapshot.Meters[0].Limit]; u.Admitted != 8 || u.Limited != 5 {
			t.Errorf("%v: Usage = %+v, want 8 admitted and 5 limited", sharing, u)
		}
	}
}

func TestClientsWithoutACounterAreReportedOnce(t *testing.T) {
	snapshot := compile(t, perUser(policy.Gossip, ""))
	e := newEngine(t, snapshot)
	if got := ask(e, start, described("free", 1, 4, 2)); got.Outcome != request.Admitted || len(got.Applied) != 3 {
		t.Errorf("an unlimited client: %+v", got)
	}
	if got := ask(e, start, described("banned", 2, 3)); got.Outcome != request.Denied || !got.Descriptors[1].Denied {
		t.Errorf("a banned client: %+v", got)
	}
	if u := e.Inspector().Report().Usage[snapshot.Meters[0].Limit]; u.Admitted != 4 || u.Limited != 3 {
		t.Errorf("Usage = %+v, want 4 admitted and 3 limited", u)
	}
}

// A caller may send several limits for one client. Limits with the same rate have one counter,
// and limits with different rates have one each. A counter survives when the rate of another one
// changes.
func TestSeveralCallerLimitsOfOneClient(t *testing.T) {
	e := newEngine(t, compile(t, total("all", 1000, "1s")))
	with := func(quotas ...request.Quota) *request.Request {
		req := &request.Request{Domain: "web", Cost: 1}
		for _, q := range quotas {
			req.Descriptors = append(req.Descriptors, request.Descriptor{Entries: []request.Entry{{Key: "user", Value: "u"}}, Own: &request.OwnLimit{Quota: q}})
		}
		return req
	}
	second := request.Quota{Requests: 10, Burst: 10, Per: limit.Second}
	hour := request.Quota{Requests: 100, Burst: 100, Per: limit.Hour}
	day := request.Quota{Requests: 1000, Burst: 1000, Per: limit.Day, Calendar: "Day"}
	left := func(now limit.Instant, quotas ...request.Quota) (all []limit.Amount) {
		for _, v := range ask(e, now, with(quotas...)).Descriptors {
			all = append(all, v.Remaining)
		}
		return all
	}
	for i := limit.Amount(1); i <= 5; i++ {
		if diff := cmp.Diff([]limit.Amount{10 - i, 100 - i, 10 - i, 1000 - i, 100 - i}, left(start, second, hour, second, day, hour)); diff != "" {
			t.Fatalf("request %d, tokens left (-want +got):\n%s", i, diff)
		}
	}
	day.Requests = 2000
	day.Burst = 2000
	if diff := cmp.Diff([]limit.Amount{9, 94, 1994}, left(start.Add(limit.Second), second, hour, day)); diff != "" {
		t.Errorf("with another rate, tokens left (-want +got):\n%s", diff)
	}
}
