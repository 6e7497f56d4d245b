package assemble

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestDefaultsForSharingDoNotApplyToInFlight(t *testing.T) {
	defaults := &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingExact, OnUnreachable: v1alpha1.OnUnreachableAdmit}
	got := limitOf(&v1alpha1.Limit{InFlight: &v1alpha1.InFlight{Requests: 1, Timeout: "1s"}}, defaults)
	if got.Sharing != "" || got.OnUnreachable != "" {
		t.Errorf("sharing is %q and onUnreachable %q, want both empty", got.Sharing, got.OnUnreachable)
	}
}

func TestProtectionSetsTheDefaultOfRefunds(t *testing.T) {
	p := resource("a/x", 1, 0, "", good)
	allow, deny := p.Spec.Limits[0], p.Spec.Limits[0]
	allow.Name, allow.Refunds, deny.Name, deny.Refunds = "allow", v1alpha1.RefundsAllow, "deny", v1alpha1.RefundsDeny
	p.Spec.Limits = append(p.Spec.Limits, allow, deny, v1alpha1.Limit{Name: "slots", InFlight: &v1alpha1.InFlight{Requests: 1, Timeout: "1m"}})
	cache := NewCache()
	for protection, unset := range map[v1alpha1.Protection]string{"": "", "Open": "", "Baseline": "Deny", "Restricted": "Deny"} {
		result := Document(Input{Policies: []v1alpha1.RateLimitPolicy{p}, Protection: protection, Cache: cache})
		for i, want := range []string{unset, "", "Deny", ""} {
			if l := result.Document.Policies[0].Limits[i]; l.Refunds != want {
				t.Errorf("protection %q: limit %s has refunds %q, want %q", protection, l.Name, l.Refunds, want)
			}
		}
		for _, o := range result.Outcomes {
			if strings.Contains(o.Message, "refunds Deny") != (unset != "") {
				t.Errorf("protection %q: the message is %q", protection, o.Message)
			}
		}
	}
}
