package policy_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestWhichLimitsHaveRecordsAndWhy(t *testing.T) {
	hourly := policy.Rate{Requests: 100, Per: "1h"}
	for reason, c := range map[string]struct {
		kept   bool
		change func(*policy.Limit)
	}{
		"it refills within a minute": {false, func(*policy.Limit) {}},
		"it has sharing Local": {false, func(l *policy.Limit) {
			l.Sharing = "Local"
			l.Rate = hourly
		}},
		"it has algorithm FairShare": {false, func(l *policy.Limit) {
			l.Algorithm = policy.FairShare
			l.Burst = 1000
		}},
		"it takes more than a minute to refill": {true, func(l *policy.Limit) { l.Burst = 101 }},
		"it has a ban":                          {true, func(l *policy.Limit) { l.Ban = "1h" }},
		"it has charge Always":                  {true, func(l *policy.Limit) { l.Charge = policy.Always }},
		"it has a cost from the response":       {true, func(l *policy.Limit) { l.Cost = "response.status == 401 ? 1 : 0" }},
		"it is strict": {true, func(l *policy.Limit) {
			l.Algorithm = policy.SlidingWindow
			l.Strict = true
		}},
		"it has a rate above 10^9": {true, func(l *policy.Limit) {
			l.Algorithm = policy.FixedWindow
			l.Rate.Requests = 2e9
		}},
		"it has rate.from": {true, func(l *policy.Limit) {
			l.Algorithm = policy.FixedWindow
			l.Rate.From.Requests = "5"
		}},
		"it limits requests in flight": {false, func(l *policy.Limit) {
			l.Rate = policy.Rate{}
			l.InFlight = &policy.InFlight{Requests: 1, Timeout: "1h"}
		}},
		"overrides[1] takes more than a minute to refill, which gives records to all clients": {true, func(l *policy.Limit) {
			l.Overrides = []policy.Override{{Key: []string{"a"}, Deny: true}, {Key: []string{"b"}, Rate: &hourly}, {Key: []string{"c"}, Rate: &hourly}}
		}},
	} {
		p := plain()
		p.Limits[0].Rate = policy.Rate{Requests: 100, Per: "1m"}
		p.Limits[0].Key = []string{"request.path"}
		c.change(&p.Limits[0])
		got, err := new(policy.Measurer).Records(&p)
		if want := (policy.Records{Kept: c.kept, Reason: reason}); err != nil || got[0] != want {
			t.Errorf("records %+v, error %v; want %+v", got, err, want)
		}
	}
}
