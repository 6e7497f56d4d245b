package policy

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

func TestTheStatusNamesALimitThatHasNeverMatched(t *testing.T) {
	skipped := report.Usage{HasTraffic: true}
	for name, c := range map[string]struct {
		a, b   report.Usage // at two enforcers
		before *bool
		want   bool
	}{
		"without traffic":             {},
		"with traffic":                {a: skipped, want: true},
		"matched at another enforcer": {a: skipped, b: report.Usage{HasTraffic: true, Matched: true}, before: new(false)},
		"charged at another enforcer": {a: skipped, b: report.Usage{Admitted: 1}},
		"matched before a rollout":    {a: skipped, before: new(true)},
		"no traffic since a rollout":  {before: new(false), want: true},
	} {
		f := policyFacts{Usage: usageAt(c.a, c.b)}
		status := f.usageOf("l", []v1alpha1.LimitStatus{{Name: "l", Matched: c.before}})
		if text := observe.NeverMatchedText([]v1alpha1.LimitStatus{status}); (text != "") != c.want {
			t.Errorf("%s: the message has %q", name, text)
		}
	}
}

// usageAt returns the usage of a policy with the limit "l", from the reports of two enforcers.
func usageAt(a, b report.Usage) observe.PolicyUsage {
	tracker := observe.NewTracker()
	var o *observe.Observation
	for _, now := range []time.Time{fixture.Day, fixture.Day.Add(observe.SampleInterval)} {
		responses := map[string]observe.Response{}
		for node, usage := range map[string]report.Usage{"a": a, "b": b} {
			usage.Name = "l"
			state := &report.State{Node: node, Started: fixture.Day.Add(-time.Hour), Now: now}
			responses[node] = responseWith(state, report.Policy{UID: "web", Limits: []report.Usage{usage}})
		}
		o, _ = tracker.Observe(now, []discovery.Endpoint{{Name: "a"}, {Name: "b"}}, responses)
	}
	return o.TrafficOf(types.NamespacedName{}, "web", types.NamespacedName{}).Usage
}
