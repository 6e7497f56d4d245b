package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestKeepAbandonedNeedsALimitForEachClient(t *testing.T) {
	for want, spoil := range map[string]func(*policy.Limit){
		"with a key":                  func(l *policy.Limit) { l.Key = nil },
		"without algorithm FairShare": func(l *policy.Limit) { l.Algorithm = policy.FairShare },
		"remove slot":                 func(l *policy.Limit) { l.InFlight.Slot = "request.host" },
		"use a duration":              func(l *policy.Limit) { l.InFlight.KeepAbandoned = "Day" },
	} {
		l := policy.Limit{Name: "l", Key: []string{"request.path"}, InFlight: &policy.InFlight{Requests: 1, Timeout: "1m", KeepAbandoned: "30s"}}
		spoil(&l)
		_, err := policy.Compile(policy.New("default", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{l}}}))
		if err == nil || !strings.Contains(err.Error(), "inFlight.keepAbandoned") || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
