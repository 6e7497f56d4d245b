package assemble

import (
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestDefaultsForSharingDoNotApplyToInFlight(t *testing.T) {
	defaults := &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingExact, OnUnreachable: v1alpha1.OnUnreachableAdmit}
	got := limitOf(&v1alpha1.Limit{InFlight: &v1alpha1.InFlight{Requests: 1, Timeout: "1s"}}, defaults)
	if got.Sharing != "" || got.OnUnreachable != "" {
		t.Errorf("sharing is %q and onUnreachable %q, want both empty", got.Sharing, got.OnUnreachable)
	}
}

func TestASharedRateWithAQueueTakesTheDefaultOfOnUnreachable(t *testing.T) {
	defaults := &v1alpha1.LimitDefaults{OnUnreachable: v1alpha1.OnUnreachableDeny}
	for wait, want := range map[*v1alpha1.Wait]string{nil: "", {UpTo: "5s"}: "Deny"} {
		got := limitOf(&v1alpha1.Limit{Algorithm: v1alpha1.AlgorithmFairShare, Rate: v1alpha1.Rate{Requests: 1, Per: "1s"}, Wait: wait}, defaults)
		if got.Sharing != "" || got.OnUnreachable != want {
			t.Errorf("with the wait %v, sharing is %q and onUnreachable %q, want none and %q", wait, got.Sharing, got.OnUnreachable, want)
		}
	}
}

func TestProtectionSetsTheDefaultOfRefunds(t *testing.T) {
	p := resource("a/x", 1, 0, "", good)
	allow, deny := p.Spec.Limits[0], p.Spec.Limits[0]
	allow.Name = "allow"
	allow.Refunds = v1alpha1.RefundsAllow
	deny.Name = "deny"
	deny.Refunds = v1alpha1.RefundsDeny
	p.Spec.Limits = append(p.Spec.Limits, allow, deny, v1alpha1.Limit{Name: "slots", InFlight: &v1alpha1.InFlight{Requests: 1, Timeout: "1m"}})
	cache := NewCache()
	for protection, unset := range map[v1alpha1.Protection]string{"": "Deny", "Open": "", "Baseline": "Deny", "Restricted": "Deny"} {
		result := Document(Input{Policies: []v1alpha1.RateLimitPolicy{p}, Protection: protection, Cache: cache})
		for i, want := range []string{unset, "", "Deny", ""} {
			if l := result.Document.Policies[0].Limits[i]; l.Refunds != want {
				t.Errorf("protection %q: limit %s has refunds %q, want %q", protection, l.Name, l.Refunds, want)
			}
		}
	}
}

func TestOnlyACostFromTheResponseKeepsWhenAdmitted(t *testing.T) {
	for cost, reason := range map[v1alpha1.Expression]string{
		"int(request.headers['x-usage.total'])":                  v1alpha1.ReasonAccepted,
		"request.path == '/a' && response.status == 401 ? 1 : 0": v1alpha1.ReasonInvalid,
	} {
		p := resource("shop/p", 1, 0, "", good)
		p.Spec.Limits[0].Cost = &cost
		p.Spec.Limits[0].Charge = v1alpha1.ChargeWhenAdmitted
		result := Document(Input{Policies: []v1alpha1.RateLimitPolicy{p}, Protection: v1alpha1.ProtectionOpen})
		for _, o := range result.Outcomes {
			if o.Reason != reason {
				t.Errorf("%s: %+v, want %s", cost, o, reason)
			}
		}
	}
}

func TestARejectedEditDoesNotKeepRefundsOpen(t *testing.T) {
	for refunds, want := range map[v1alpha1.Refunds]string{"": policy.RefundsDeny, v1alpha1.RefundsAllow: ""} {
		edited := resource("a/x", 2, 1, "", "no such variable")
		edited.Spec.Limits[0].Refunds = refunds
		previous := published(resource("a/x", 1, 1, "", good)) // by an Open pool
		kept := Document(Input{Pool: "default", Policies: resources{edited}, Previous: previous}).Document.Policies[0]
		if kept.Generation != 1 || kept.Limits[0].Refunds != want {
			t.Errorf("with refunds %q: generation %d has refunds %q, want generation 1 with %q", refunds, kept.Generation, kept.Limits[0].Refunds, want)
		}
	}
}
