package observe

import (
	"reflect"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestCallersThatCannotWaitAreNotReportedAsAMissingValue(t *testing.T) {
	s := &report.State{Unsupplied: []report.Unsupplied{{Namespace: "shop", Policy: "web", Value: report.MaxWait, Message: "set maxWait"}}}
	got := callProblemsOf(map[string]*report.State{"a": s, "b": s})[types.NamespacedName{Namespace: "shop", Name: "web"}]
	if !reflect.DeepEqual(got, callProblems{Impatient: []string{"set maxWait"}}) {
		t.Errorf("got %+v", got)
	}
}

func TestALimitIsSlotlessOnlyIfNoEnforcerHasSeenASlotTaken(t *testing.T) {
	checked := &report.State{Unsupplied: []report.Unsupplied{{Namespace: "shop", Policy: "web", Limit: "l", Value: report.Slot, Message: "write rate"}}}
	for taken, want := range map[string]callProblems{"shop/web/other": {Slotless: []string{"write rate"}}, "shop/web/l": {}} {
		states := map[string]*report.State{"a": checked, "b": {SlotsTaken: []string{taken}}}
		got := callProblemsOf(states)[types.NamespacedName{Namespace: "shop", Name: "web"}]
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with slots taken of %s, got %+v, want %+v", taken, got, want)
		}
	}
}
