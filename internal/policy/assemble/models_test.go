package assemble

import (
	"testing"

	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheDocumentHasOnDeny(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	p.Spec.Limits[0].OnDeny = &v1alpha1.OnDeny{Status: ptr.To[int32](402), Message: "Pay.", Format: v1alpha1.ErrorFormatOpenAI, QuotaHeaders: v1alpha1.QuotaHeadersHide}
	d, _ := only(Input{}, p)
	if got := d.Policies[0].Limits[0].OnDeny; *got != (policy.OnDeny{Status: 402, Message: "Pay.", Format: policy.OpenAI, QuotaHeaders: policy.QuotaHide}) {
		t.Errorf("the document has %+v", got)
	}
}

func TestTheDocumentHasPrices(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	p.Spec.Limits[0].Cost = new(v1alpha1.Expression("usage.price"))
	p.Spec.Usage = &v1alpha1.UsageSource{
		Format: v1alpha1.UsageFormatAuto, Prices: []v1alpha1.ModelPrice{{Model: "*", Input: "1", CachedInput: "2", CacheWrite: "3", Output: "4"}},
	}
	d, _ := only(Input{}, p)
	want := policy.Price{Model: "*", Input: "1", CachedInput: "2", CacheWrite: "3", Output: "4"}
	if got := d.Policies[0].Prices; len(got) != 1 || got[0] != want {
		t.Errorf("the document has %+v", got)
	}
}
