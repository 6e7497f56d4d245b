package kube

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestSlimKeepsAllUsedFields(t *testing.T) {
	p := fixture.PolicyAt(3)
	p.Spec.Limits[0] = v1alpha1.Limit{
		Name: "a", When: []v1alpha1.Expression{"true"}, Key: []v1alpha1.Expression{"request.path"},
		Algorithm: v1alpha1.AlgorithmTokenBucket, Mode: v1alpha1.ModeShadow, Sharing: v1alpha1.SharingExact, OnUnreachable: v1alpha1.OnUnreachableDeny, Rate: v1alpha1.Rate{Requests: 1, Per: "1s"},
		Overrides: []v1alpha1.Override{{Key: []v1alpha1.KeyPattern{"*"}, Rate: &v1alpha1.Rate{Requests: 2, Per: "1m"}}, {Key: []v1alpha1.KeyPattern{"b"}}},
	}
	p.Status = v1alpha1.RateLimitPolicyStatus{
		ObservedGeneration: 3, Conditions: []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Message: "accepted"}},
		Limits: []v1alpha1.LimitStatus{{Name: "a", Matched: new(true)}},
	}
	want := p.DeepCopy()

	p.Annotations = map[string]string{"kubectl.kubernetes.io/last-applied-configuration": "{}"}
	p.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "kubectl"}}
	slim(p)
	if diff := cmp.Diff(want, p); diff != "" {
		t.Errorf("policy (-want +got):\n%s", diff)
	}
}
