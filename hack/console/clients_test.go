package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const monthly = "name: monthly, algorithm: FixedWindow, sharing: Exact, rate: {requests: 3, per: Month}"

func TestTheSearchFindsACustomerWhoIsShutOut(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 3, policyOf("api", monthly+", keyVisibility: Plain")+policyOf("keys", monthly)+
		policyOf("login", "name: attempts, rate: {requests: 3, per: 1m}, ban: 1h"))
	for i := range 12 {
		o.send("api", fmt.Sprint("noisy-", i), 20)
	}
	o.send("api", "Müller GmbH", 4)
	o.send("keys", "secret-key", 4)
	o.send("login", "secret-key", 9)
	o.sees("#denied-section", "noisy-", "This list is cut.", "kubectl sluice top -A -o json")
	o.lacks("#denied", "Müller")

	until := `quota used up until \d+ \w+ 20\d\d, ` + zone + `\s+3 of 3 requests used`
	o.search("gmbh")
	o.matches("#found", `Müller GmbH(?s:.*)monthly\s+shop/api(?s:.*)`+until)
	o.looksEverywhere("search")
	o.search("secret-key")
	o.matches("#found", `found by the value that you typed\s+monthly\s+shop/keys(?s:.*)`+until)
	o.matches("#found", `attempts\s+shop/login(?s:.*)banned until .*`+zone)
	o.lacks("#figures", "secret-key", "Müller")
	o.search("secret")
	o.sees("#found-section", "No limit and no client was found.")
	o.isClean()
}

func TestThePageHidesNoGap(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 3, policyOf("api", monthly+", keyVisibility: Plain"))
	o.send("api", "acme", 93)
	o.matches("#denied", `shop/api\s+90\s+requests`)

	o.restart(1)
	o.matches("#denied", `shop/api\s+at least 60\s+requests`)
	o.matches("#denied-more", `The counts lack the part of enforcer-2, which stopped or restarted by `+zone)

	o.pool[2].Kill()
	o.restart(0)
	o.sees("#figures", "No enforcer remembers") // so these are the figures of the new process
	o.sees("#summary", "Figures of 2 of 3 enforcers")
	o.sees("#problems", "The figures lack")
	o.sees("#overview", "This lacks the denials of an enforcer that does not answer.")
}

func TestEachRateNamesItsUnit(t *testing.T) {
	suite.Only(t, suite.Console)
	o := newOperator(t, 1, policyOf("api", "name: calls, rate: {requests: 100, per: 1h}", "name: budget, cost: '40', rate: {requests: 100, per: 1h}"))
	o.send("api", "acme", 5)
	o.matches("#limits", `calls\s+shop/api[^/]*(/s[^/]*)?requests/s\s+\S+\s+requests/s`)
	o.matches("#limits", `budget\s+shop/api[^/]*(/s[^/]*)?tokens/s\s+\S+\s+tokens/s`)
	o.matches("#denied", `budget\s+shop/api\s+3\s+requests`)
}

func TestThePhoneShowsWhatIsDeniedAtOnce(t *testing.T) {
	suite.Only(t, suite.Console)
	var policies strings.Builder
	for i := range 60 {
		policies.WriteString(policyOf(fmt.Sprint("api-", i), monthly))
	}
	o := newOperator(t, 1, policies.String())
	o.do(chromedp.EmulateViewport(390, 664))
	for i := range 60 {
		o.send(fmt.Sprint("api-", i), "acme", 1)
	}
	o.send("api-42", "acme", 30)
	o.sees("#overview", "Denying in the last minute: shop/api-42/monthly", "At least 1 client is")
	isOnScreen := func(selector string) bool {
		return value[bool](o.page, fmt.Sprintf("{ const box = document.querySelector(%q).getBoundingClientRect(); box.top >= 0 && box.bottom <= innerHeight }", selector))
	}
	if !isOnScreen("#overview") || isOnScreen("#denied-title") {
		t.Error("the first screen does not have the overview")
	}
	value[bool](o.page, `document.querySelector("a[href='#denied-section']").click(), true`)
	if !isOnScreen("#denied-title") {
		t.Error("the link does not lead to the denied clients")
	}

	// A plot keeps the focus while its row moves down, and up again.
	o.matches("#limits tbody tr", "now")
	const move = `{
		document.querySelector("#limits .area").focus();
		const focused = document.activeElement;
		const stays = () => { latest.limits.reverse(); showLimits(latest); return document.activeElement === focused; };
		stays() && stays() && focused !== document.body;
	}`
	if !value[bool](o.page, move) {
		t.Error("the focus is lost when rows change their order")
	}
	value[bool](o.page, "document.querySelector('#pause').click(), true")
	o.matches("#status", `Paused. The figures are from `+zone)
	o.isClean()
}
