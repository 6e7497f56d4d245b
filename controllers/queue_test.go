package controllers

import (
	"reflect"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusAddsUpTheWaitingRequests(t *testing.T) {
	latest := map[string]*counters{}
	for name, waiting := range map[string]int64{"a": 3, "b": 4} {
		var r policyReports
		r.add(&report.Policy{UID: "u1", Limits: []report.Usage{{Name: "l", Queue: &report.Queue{Waiting: waiting}}}})
		latest[name] = r.counters(&report.State{Started: day, Now: day.Add(time.Minute)}, nil)
	}
	f := policyFacts{usage: rates(nil, latest)["u1"]}
	if got := f.usageOf("l", nil).Waiting; got != 7 || f.usage.idle() || !f.usage.differs(policyUsage{{name: "l"}}) {
		t.Errorf("the status has %d waiting requests of the usage %+v, want a visible 7", got, f.usage)
	}
}

func TestCallersThatCannotWaitAreNotReportedAsAMissingValue(t *testing.T) {
	s := &report.State{Unsupplied: []report.Unsupplied{{Namespace: "shop", Policy: "web", Value: report.MaxWait, Message: "set maxWait"}}}
	got := callProblemsOf(map[string]*report.State{"a": s, "b": s})[types.NamespacedName{Namespace: "shop", Name: "web"}]
	if !reflect.DeepEqual(got, callProblems{impatient: []string{"set maxWait"}}) {
		t.Errorf("got %+v", got)
	}
}

func TestALimitIsSlotlessOnlyIfNoEnforcerHasSeenASlotTaken(t *testing.T) {
	checked := &report.State{Unsupplied: []report.Unsupplied{{Namespace: "shop", Policy: "web", Limit: "l", Value: report.Slot, Message: "write rate"}}}
	for taken, want := range map[string]callProblems{"shop/web/other": {slotless: []string{"write rate"}}, "shop/web/l": {}} {
		states := map[string]*report.State{"a": checked, "b": {SlotsTaken: []string{taken}}}
		got := callProblemsOf(states)[types.NamespacedName{Namespace: "shop", Name: "web"}]
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with slots taken of %s, got %+v, want %+v", taken, got, want)
		}
	}
}
