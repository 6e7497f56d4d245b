package assemble

import (
	"testing"

	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheDocumentHasWait(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	p.Spec.Limits[0] = v1alpha1.Limit{
		Name: "capacity", Algorithm: v1alpha1.AlgorithmFairShare, Key: []v1alpha1.Expression{good},
		InFlight:  &v1alpha1.InFlight{Requests: 8, Timeout: "1m"},
		Wait:      &v1alpha1.Wait{UpTo: "5s", Requests: ptr.To[int64](7)},
		Overrides: []v1alpha1.Override{{Key: []v1alpha1.KeyPattern{"batch"}, Priority: v1alpha1.PriorityLow}},
	}
	d, o := only(Input{}, p)
	if !o.Accepted() {
		t.Fatalf("the outcome is %+v", o)
	}
	if l := d.Policies[0].Limits[0]; *l.Wait != (policy.Wait{UpTo: "5s", Requests: 7}) || l.Overrides[0].Priority != policy.PriorityLow {
		t.Errorf("the document has wait %+v and overrides %+v", l.Wait, l.Overrides)
	}
}
