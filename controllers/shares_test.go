package controllers

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestTheStatusHasTheSharesOfTheOwner(t *testing.T) {
	owner := limitCounters{shares: &report.Shares{InFlight: true, Capacity: 20, Used: 19, Active: 3, HeldBack: 1}}
	totals := addTotal(nil, "l", owner, limitCounters{}, time.Second)
	totals = addTotal(totals, "l", limitCounters{}, limitCounters{}, time.Second)
	facts := policyFacts{usage: policyUsage{totals[0].round()}}
	want := v1alpha1.SharesStatus{Capacity: "20 in flight", Utilization: "95%", ActiveClients: 3, HeldBackClients: 1}
	if got := facts.usageOf("l", nil).Shares; got == nil || *got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if !facts.usage.differs(policyUsage{{name: "l"}}) {
		t.Error("new shares do not change the status")
	}
}
