package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// healthOverTime lists what kstatus says about the object that update returns.
func healthOverTime(t *testing.T, update func(now time.Time) any) string {
	t.Helper()
	var all []string
	for _, age := range []time.Duration{0, kube.StallGrace - time.Second, kube.StallGrace, time.Hour} {
		all = append(all, fixture.KstatusOf(t, update(fixture.Day.Add(age))))
	}
	return strings.Join(all, " ")
}

func TestTheHealthOfAPolicy(t *testing.T) {
	fine := policyFacts{pool: fixture.DefaultPool, poolExists: true, outcome: accepted(4), enforcers: runs(4, 4)}
	tooOld := assemble.Outcome{Reason: v1alpha1.ReasonEnforcersTooOld}
	noTarget := []attach.Ancestor{{Accepted: attach.Problem{Reason: v1alpha1.ReasonTargetNotFound}}}
	for name, c := range map[string]struct {
		facts policyFacts
		want  string
	}{
		"a typo":                     {policyFacts{poolExists: true, outcome: assemble.Outcome{Reason: v1alpha1.ReasonInvalid}}, fixture.FailsAtOnce},
		"no pool":                    {policyFacts{}, fixture.FailsLater},
		"no route":                   {policyFacts{poolExists: true, outcome: accepted(4), enforcers: runs(4, 4), ancestors: noTarget}, fixture.FailsLater},
		"old enforcers":              {policyFacts{poolExists: true, outcome: tooOld}, fixture.FailsLater},
		"old enforcers in a rollout": {policyFacts{poolExists: true, outcome: tooOld, poolReconciles: true}, fixture.NeverFails},
		"a pool that starts":         {policyFacts{poolExists: true, outcome: accepted(4)}, fixture.NeverFails},
	} {
		p := fixture.PolicyAt(4)
		got := healthOverTime(t, func(now time.Time) any {
			p.Status = policyStatus(p, c.facts, now)
			return p
		})
		p.Status = policyStatus(p, fine, fixture.Day.Add(time.Hour))
		if solved := fixture.KstatusOf(t, p); got != c.want || solved != "Current" {
			t.Errorf("%s: kstatus says %s, and after the remedy %s", name, got, solved)
		}
	}
}

func TestANewGenerationGetsANewGrace(t *testing.T) {
	p := fixture.PolicyAt(4)
	p.Status = policyStatus(p, policyFacts{}, fixture.Day)
	now := fixture.Day.Add(time.Hour)
	p.Status = policyStatus(p, policyFacts{}, now)
	p.Generation++
	p.Status = policyStatus(p, policyFacts{}, now)
	if next := kube.ToHealthCheck(p.Status.Conditions, now); fixture.KstatusOf(t, p) != "InProgress" || next != kube.StallGrace {
		t.Errorf("the next check is in %v, with %v", next, p.Status.Conditions)
	}
}

func TestALongQuotaWithoutStorageGetsAdvice(t *testing.T) {
	for _, per := range []string{"", "1h", "24h", "Day", "Month"} {
		for _, lacksStorage := range []bool{false, true} {
			f := policyFacts{lacksStorage: lacksStorage}
			advice := f.storageAdvice([]v1alpha1.Limit{{Rate: v1alpha1.Rate{Per: per}}})
			if want := lacksStorage && !slices.Contains([]string{"", "1h"}, per); (advice != "") != want {
				t.Errorf("per %q, without storage %v: the advice is %q", per, lacksStorage, advice)
			}
		}
	}
}
