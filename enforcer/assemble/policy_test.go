package assemble

import (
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
