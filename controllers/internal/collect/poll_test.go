package collect

import (
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

func TestAnEditOvertakesOtherStatuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := priorityqueue.New[reconcile.Request]("")
		defer queue.ShutDown()
		p := (&collector{policyRequests: &kube.RequestSource{Queue: queue}}).newPoller("default")
		other := types.NamespacedName{Name: "other"}
		edited := types.NamespacedName{Name: "edited"}
		running := func(generation int64, names ...string) *observe.Observation {
			o := &observe.Observation{}
			for _, name := range names {
				o.Enforcers = append(o.Enforcers, observe.Enforcer{Name: name, Versions: observe.PolicyVersions{other: {Generation: 1}, edited: {Generation: generation}}})
			}
			return o
		}
		p.enqueuePolicies([]types.NamespacedName{other, edited}, running(1, "a"), running(1, "a", "b"))
		p.enqueuePolicies([]types.NamespacedName{edited}, running(1, "a", "b"), running(2, "a", "b"))
		synctest.Wait()
		for _, want := range []types.NamespacedName{edited, other} {
			if got, _ := queue.Get(); got.NamespacedName != want {
				t.Errorf("the next status is that of %s, want %s", got, want)
			}
		}
	})
}
