package controllers

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusNamesALimitThatHasNeverMatched(t *testing.T) {
	skipped := report.Usage{HasTraffic: true}
	for name, c := range map[string]struct {
		a, b   report.Usage // at two enforcers
		before *bool
		want   bool
	}{
		"without traffic":              {},
		"with traffic":                 {a: skipped, want: true},
		"matched at another enforcer":  {a: skipped, b: report.Usage{HasTraffic: true, Matched: true}, before: new(false)},
		"matched at an older enforcer": {a: skipped, b: report.Usage{Admitted: 1}},
		"matched before a rollout":     {a: skipped, before: new(true)},
		"no traffic since a rollout":   {before: new(false), want: true},
	} {
		latest := map[string]*counters{}
		for enforcer, usage := range map[string]report.Usage{"a": c.a, "b": c.b} {
			usage.Name = "l"
			var reports policyReports
			reports.add(&report.Policy{UID: "web", Limits: []report.Usage{usage}})
			latest[enforcer] = reports.counters(&report.State{Started: time.Unix(1, 0), Now: time.Unix(9, 0)}, nil)
		}
		f := policyFacts{usage: rates(nil, latest)["web"]}
		status := f.usageOf("l", []v1alpha1.LimitStatus{{Name: "l", Matched: c.before}})
		if text := neverMatchedText([]v1alpha1.LimitStatus{status}); (text != "") != c.want {
			t.Errorf("%s: the message has %q", name, text)
		}
	}
}
