package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestLostCounts(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(1_800_000_000+seconds, 0) }
	counting := func(id string, since, started int64) *report.State {
		return &report.State{CountsID: id, CountsSince: at(since), Started: at(started)}
	}
	withoutDatabase := counting("b", 500, 500)
	withoutDatabase.Storage = &report.Storage{Database: &report.Database{LacksCounts: true}}
	survivor := counting("a", 0, 0)
	survivor.DoubleCrash = at(500)
	crashed := []*report.State{survivor, counting("a", 0, 510), counting("a", 0, 520)}
	restoring := counting("b", 500, 500)
	restoring.Checkpoints = &report.Checkpoints{Saves: true, Restoring: true}
	restored := counting("a", 500, 500)
	restored.Checkpoints = &report.Checkpoints{Saves: true, Restored: true}
	refilled := counting("a", 500, 500)
	refilled.RestoredAt = at(600)
	staleRestored := *restored
	staleRestored.CountsID = "b"
	witness := func(c report.Checkpoints) []*report.State {
		s := *survivor
		s.Checkpoints = &c
		return []*report.State{&s, crashed[1], crashed[2]}
	}
	type polls = [][]*report.State
	restart := polls{{}, {counting("b", 500, 500)}}
	for name, c := range map[string]struct {
		polls    polls // after one with the counts "a" since 0
		now      int64
		noQuotas bool
		isLost   bool
	}{
		"a first start":                     {},
		"its enforcers agree on other ones": {polls: polls{{counting("b", 0, 0), counting("b", 2, 2)}}},
		"a rollout":                         {polls: polls{{counting("a", 0, 500)}}},
		"a rollback to 0.6":                 {polls: polls{{{Started: at(500)}}}},
		"an enforcer that starts cut off":   {polls: polls{{counting("a", 0, 100), counting("b", 500, 500)}, {counting("a", 0, 100), counting("a", 500, 500)}, {counting("a", 500, 500)}}},
		"a restart with checkpoints":        {polls: polls{{restoring}, {restored, counting("a", 500, 501)}}},
		"the same with stale ones":          {polls: polls{{&staleRestored}}, isLost: true},
		"a double crash with checkpoints":   {polls: polls{witness(report.Checkpoints{Saves: true})}},
		"the same with full ones":           {polls: polls{witness(report.Checkpoints{Saves: true, Full: true})}, isLost: true},
		"a restart with storage":            {polls: polls{{}, {counting("a", 1, 500)}}},
		"the same during an outage":         {polls: polls{{withoutDatabase}}},
		"the restore of another pool":       {polls: polls{{counting("b", -3600, 100)}}},
		"a restart":                         {polls: restart, isLost: true},
		"a restart that guests outlive":     {polls: polls{{counting("a", 501, 501), counting("a", 0, 500)}}, isLost: true},
		"a restart and an unseen rollout":   {polls: polls{{counting("b", 100, 500)}}, isLost: true},
		"a restart without quotas":          {polls: restart, noQuotas: true},
		"a restart almost a day ago":        {polls: restart, now: 499 + 86400, isLost: true},
		"a restart a day ago":               {polls: restart, now: 500 + 86400},
		"a double crash and a rollout":      {polls: polls{crashed, {counting("a", 0, 550)}}, isLost: true},
		"a restart, and a later crash":      {polls: polls{{counting("a", 100, 100)}, crashed}, now: 499 + 86400, isLost: true},
		"a split":                           {polls: polls{{survivor, counting("a", 0, 0), counting("a", 0, 0)}}},
		"a double crash a day ago":          {polls: polls{crashed}, now: 500 + 86400},
		"a double crash without quotas":     {polls: polls{crashed}, noQuotas: true},
		"a restart with the same seed":      {polls: polls{{counting("a", 500, 500)}}, isLost: true},
		"the same, and a restore":           {polls: polls{{counting("a", 500, 500)}, {refilled}}},
		"a restart and a restore":           {polls: append(restart, []*report.State{counting("a", 500, 500)})},
	} {
		var counts *v1alpha1.CountsStatus
		for _, poll := range append(polls{{counting("a", 0, 0)}}, c.polls...) {
			states := map[string]*report.State{}
			for i, s := range poll {
				states[fmt.Sprint(i)] = s
			}
			for range 2 { // a repeated poll changes nothing
				counts = nextCounts(counts, observe.OriginOf(states), !c.noQuotas, at(600))
			}
		}
		counts = nextCounts(counts, observe.CountsOrigin{}, !c.noQuotas, at(max(c.now, 600)))
		if isLost := LostAt(counts) != nil; isLost != c.isLost {
			t.Errorf("%s: status.counts is %+v, want a loss: %v", name, counts, c.isLost)
		}
	}
}

func TestTheWarningHasTheCauseOfALoss(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(1_800_000_000+seconds, 0) }
	counting := func(started int64) *report.State {
		return &report.State{CountsID: "a", CountsSince: at(0), Started: at(started)}
	}
	cutOff := counting(0)
	cutOff.Warnings = []string{report.CutOffWarning}
	stored := *cutOff
	stored.Storage = &report.Storage{}
	survivor := counting(0)
	survivor.DoubleCrash = at(50)
	crashed := []*report.State{survivor, counting(60), counting(70)}
	restarted := &report.State{CountsID: "b", CountsSince: at(50), Started: at(50), Warnings: cutOff.Warnings}
	type polls = [][]*report.State
	for name, c := range map[string]struct {
		polls polls // 100 s apart, after one without a problem
		want  string
	}{
		"a cut-off":                        {polls{{cutOff}, {cutOff}}, "a hand-over was cut off before 2027-01-15T08:01:40Z"},
		"its witness is replaced":          {polls{{cutOff}, {counting(150)}}, "a hand-over was cut off before 2027-01-15T08:01:40Z"},
		"the enforcers also seem to crash": {polls{crashed, append(crashed, cutOff), crashed}, "a hand-over was cut off"},
		"they only crash":                  {polls{crashed}, "two enforcers crashed together"},
		"all counts are lost too":          {polls{{cutOff}, {restarted}}, "the pool lost its counts"},
		"the pool has storage":             {polls{{&stored}}, ""},
	} {
		pool := &v1alpha1.EnforcerPool{}
		for i, poll := range append(polls{{counting(0)}}, c.polls...) {
			states := map[string]*report.State{}
			for j, s := range poll {
				states[fmt.Sprint(j)] = s
			}
			now := at(100 * int64(i))
			f := poolFacts{counts: countsIn(&pool.Status).next(observe.OriginOf(states), true, now)} // as after a restart of the manager
			pool.Status.Counts = f.counts.status
			f.setWarning(pool, &pool.Status, now)
		}
		var got string
		if warning := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionWarning); warning != nil {
			got = warning.Message
		}
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the warning is %q, want %q", name, got, c.want)
		}
	}
}

func TestARestoredPoolKnowsItsEarlierCounts(t *testing.T) {
	c := fake.NewClientBuilder().WithObjects(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "sluice-default"}}).Build()
	s := &poolScope{pool: &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Name: "default"}}} // without a status
	if err := saveCounts(t.Context(), c, s.pool, &v1alpha1.CountsStatus{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	if err := (&poolReconciler{client: c}).followCounts(t.Context(), s); err != nil || s.facts.counts.status == nil || s.facts.counts.status.ID != "a" {
		t.Errorf("the counts are %+v: %v", s.facts.counts, err)
	}
}
