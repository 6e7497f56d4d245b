package policy

import (
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusHasTheSharesOfTheOwner(t *testing.T) {
	owner := report.Usage{Shares: &report.Shares{InFlight: true, Capacity: 20, Used: 19, Active: 3, HeldBack: 1}}
	facts := policyFacts{Usage: usageAt(owner, report.Usage{})}
	want := v1alpha1.SharesStatus{Capacity: "20 in flight", Utilization: "95%", ActiveClients: 3, HeldBackClients: 1}
	if got := facts.usageOf("l", nil).Shares; got == nil || *got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
