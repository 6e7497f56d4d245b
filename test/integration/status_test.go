package integration

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestATerminatingPoolSaysWhyNothingChanges(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.policy(w.shop, "storefront", "storefront", byKey)
	w.awaitReady(p)
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	setFinalizers := func(list string) {
		w.must(w.client.Patch(w.Context(), pool, client.RawPatch(types.MergePatchType, []byte(`{"metadata": {"finalizers": `+list+`}}`))))
	}
	setFinalizers(`["example.com/backup"]`)
	w.delete(pool)
	wait.Until(w, "the pool is Terminating", func() bool {
		w.read(pool)
		c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady)
		return c != nil && c.Status == isFalse && c.Reason == v1alpha1.ReasonTerminating
	})
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests++ })
	w.awaitPolicy(p, v1alpha1.ConditionReady, isFalse, v1alpha1.ReasonTerminating)

	setFinalizers("null")
	w.awaitPolicy(p, v1alpha1.ConditionReady, isFalse, v1alpha1.ReasonPoolNotFound)
	w.createPool("default")
	w.awaitReady(p)
}
