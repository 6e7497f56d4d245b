package integration

import (
	"context"
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// badQuantity matches the pattern of the CRD, but Go cannot decode it.
const badQuantity = "1e0.5"

func TestAnUnreadablePoolOfATeamAffectsNobodyElse(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	user := w.managerUser()
	options := controllers.Options{Discover: w.endpointSlices(user)}
	w.startManagerAs(user, false, options)
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{})

	trial := w.poolWithCPU(w.shop, "trial", badQuantity)
	w.poolWithCPU(w.shop, "slow", "1e-2000000000") // Go would compute all of its digits
	w.awaitUntyped(trial, v1alpha1.ConditionReady, "WrongNamespace: no enforcers run for this pool, because the manager reads only pools of namespace "+
		w.operator+": create it there, and delete it here")
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Replicas = new(int32(4)) })
	wait.For(w, "the pool follows its spec", func() error { return w.hasReplicas(4) })

	w.stop()
	w.startManagerAs(user, false, options)
	w.awaitPolicy(w.policy(w.shop, "storefront", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")
}

func TestAnUnreadablePoolKeepsItsEnforcersAndPolicies(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{})
	pool := w.poolWithCPU(w.operator, "default", "2")
	w.awaitUntyped(pool, v1alpha1.ConditionPublished, "Published: the document is in ConfigMap sluice-default")
	setCPU := func(cpu string) {
		patch := fmt.Appendf(nil, `{"spec": {"replicas": 4, "resources": {"requests": {"cpu": %q}}}}`, cpu)
		w.must(w.client.Patch(w.Context(), pool, client.RawPatch(types.MergePatchType, patch)))
	}
	before := w.deployment().Generation

	setCPU(badQuantity)
	w.awaitUntyped(pool, v1alpha1.ConditionReady, `BuildFailed: the manager cannot read spec.resources.requests.cpu: "1e0.5", `+
		"so the enforcers keep their settings: write a quantity such as 500m or 2Gi")
	w.awaitPolicy(w.policy(w.shop, "storefront", "", byKey), v1alpha1.ConditionAccepted, isTrue, "")
	if now := w.deployment().Generation; now != before {
		t.Errorf("the Deployment went from generation %d to %d", before, now)
	}

	setCPU("1")
	wait.For(w, "the repaired pool follows its spec", func() error { return w.hasReplicas(4) })
}

// poolWithCPU creates a pool without decoding it, and deletes it at the end of the test.
func (w *world) poolWithCPU(namespace, name, cpu string) *unstructured.Unstructured {
	w.Helper()
	pool := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"namespace": namespace, "name": name},
		"spec":     map[string]any{"resources": map[string]any{"requests": map[string]any{"cpu": cpu}}},
	}}
	pool.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("EnforcerPool"))
	w.create(pool)
	w.Cleanup(func() { w.must(w.client.Delete(context.Background(), pool)) })
	return pool
}

// awaitUntyped waits until a condition has exactly this "Reason: message".
func (w *world) awaitUntyped(o *unstructured.Unstructured, condition, text string) {
	w.Helper()
	wait.For(w, condition+" is "+text, func() error {
		w.read(o)
		conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
		for _, c := range conditions {
			if c := c.(map[string]any); c["type"] == condition && fmt.Sprint(c["reason"], ": ", c["message"]) == text {
				return nil
			}
		}
		return fmt.Errorf("the conditions are %v", conditions)
	})
}
