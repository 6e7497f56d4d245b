package console

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func hourly(requests, fields string) string {
	return policyOf("api", "name: hourly, sharing: Exact, keyVisibility: Plain, rate: {requests: "+requests+", per: 1h}, "+fields)
}

func TestATrialBeginsAtZero(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 3, hourly("5", "mode: Enforce"))
	o.send("api", "acme", 50)
	o.sees("#denied", "acme")

	o.apply(hourly("5", "mode: Shadow"))
	o.matches("#trials", `no requests yet\s+since .*`+zone+`\s*$`)
	o.lacks("#trials-section", "acme")
	o.send("api", "acme", 10)
	o.sees("#trials", "10 of 10 requests (100 %)")

	o.apply(hourly("4", "mode: Shadow"))
	o.sees("#trials", "4 per 1h", "no requests yet")
	o.isClean()
}

func TestEnforcingPutsNoFalseDenialsIntoThePlot(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 1, hourly("5", "mode: Shadow"))
	o.send("api", "acme", 200)
	o.apply(hourly("5", "mode: Enforce"))
	o.sees("#limits", "hourly")
	o.sees("#denying", "No limit has denied")
	wait.For(t, "the plot to have all requests of the trial", func() error {
		if value[float64](o.page, "(latest.limits[0].plot?.wouldDeny ?? []).reduce((a, b) => a + b, 0)") < 19 {
			return errors.New("it has not")
		}
		return nil
	})
	if value[bool](o.page, "'denied' in latest.limits[0].plot") {
		t.Error("the plot has real denials")
	}
	o.sees("#denying", "No limit has denied")
}

func TestATrialIsFoundAndMarked(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 1, policyOf("api",
		"name: generous, keyVisibility: Plain, rate: {requests: 1000, per: 1h}",
		"name: stricter, keyVisibility: Plain, rate: {requests: 5, per: 1h}, mode: Shadow",
	)+policyOf("other", "name: second-trial, rate: {requests: 5, per: 1h}, mode: Shadow"))
	o.send("api", "acme", 20)
	o.matches("#clients", `acme\s+\S+\s+generous\s+shop/api(?s:.*)acme\s+\S+\s+stricterShadow\s+shop/api`)
	o.matches("#would-deny", `acme(?s:.*)stricterShadow\s+shop/api\s+15\s+requests, if enforced`)
	o.lacks("#denied-section", "acme")
	o.looksEverywhere("trial")

	o.search("api stricter")
	o.matches("#found", `acme(?s:.*)stricterShadow`)
	o.sees("#trials", "stricterShadow")
	o.lacks("#figures", "generous", "second-trial", "No limit")
	o.isClean()
}

func TestATrialOfABudgetCountsRequestsAndShowsItsBans(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 1, hourly("80", "mode: Shadow, cost: '40', ban: 1h"))
	o.send("api", "acme", 5)
	o.sees("#trials", "3 of 5 requests (60 %)")
	o.matches("#would-deny", `acme(?s:.*)if enforced: banned until .*`+zone)
	o.lacks("#overview", "banned")
}
