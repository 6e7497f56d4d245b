package policy_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestOptionsOfInFlight(t *testing.T) {
	gold := []policy.Override{{Key: []string{"gold"}, InFlight: &policy.InFlightOverride{Requests: 9}}}
	for name, c := range map[string]struct {
		onUnreachable string
		overrides     []policy.Override
		want          policy.OnUnreachable
		slots         limit.Amount // of the last meter
	}{
		"none":        {"", nil, policy.Deny, 2},
		"Deny":        {"Deny", nil, policy.Deny, 2},
		"an override": {"", gold, policy.Deny, 9},
		"both":        {"LocalShare", gold, policy.LocalShare, 9},
	} {
		p := plain()
		l := &p.Limits[0]
		l.InFlight = &policy.InFlight{Requests: 2, Timeout: "1m"}
		l.OnUnreachable = c.onUnreachable
		l.Overrides = c.overrides
		d := policy.New("default", []policy.Policy{p})
		s, err := policy.Compile(d)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		m := s.Meters[len(s.Meters)-1]
		if m.OnUnreachable != c.want || m.OnUnreachableUnset != (c.onUnreachable == "") {
			t.Errorf("%s: onUnreachable is %v, and unset %v", name, m.OnUnreachable, m.OnUnreachableUnset)
		}
		if !m.InFlight || m.Params.Burst() != c.slots || m.Params.Per() != 60*limit.Second {
			t.Errorf("%s: %d slots for %v, want %d for a minute", name, m.Params.Burst(), m.Params.Per().Duration(), c.slots)
		}
	}
}
