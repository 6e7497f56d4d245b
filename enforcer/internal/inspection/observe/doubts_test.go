package observe

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestEachUnreadableRequestIsCounted(t *testing.T) {
	for _, c := range []struct {
		mode             string
		denies           bool
		outcome, warning string
	}{
		{policy.Enforce, false, charged, "set onInvalidCost: Deny"},
		{policy.Shadow, true, wouldRefuse, "would refuse some requests in mode Enforce, with \"request.query['n']"},
		{policy.Enforce, true, refused, "[]"},
	} {
		p := shopPolicy("p", "'a'", "int(request.query['n'])")
		p.Limits[0].Mode = c.mode
		p.Limits[0].DeniesInvalidCost = c.denies
		o := observed(t, p)
		for _, n := range []string{"5", "-1", "0", "all"} {
			frontend(o, "http").Decide(&request.Request{Domain: "p", Cost: 1, HTTP: &request.HTTP{Query: request.Values{"n": n}}}, &request.Answer{})
		}
		if got := fmt.Sprint(o.unreadable()); got != "[{shop p l invalid_cost "+c.outcome+" 2}]" {
			t.Errorf("%+v: the counts are %s", c, got)
		}
		if got := fmt.Sprint(o.Unsupplied()); !strings.Contains(got, c.warning) {
			t.Errorf("%+v: the warnings are %s", c, got)
		}
	}
}

func TestAModelWithoutAPriceGivesAWarningUntilTheCostChanges(t *testing.T) {
	o := observed(t, shopPolicy("p", "'a'", "usage.output * {'small': 2}[usage.model]"))
	f := frontend(o, "http")
	reserve := func(model string) string {
		handle, _ := f.Reserve(&request.Request{Domain: "p", Cost: 1, Usage: &request.Usage{Output: 1, Model: model}}, &request.Answer{}, time.Minute)
		return handle
	}
	reserve("other")
	response := &request.Response{Usage: request.Usage{Output: 1, Model: "small-2", Seen: true, Final: true}}
	if err := f.SettleItemized(t.Context(), reserve("small"), &request.Settlement{Response: response}); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(o.unreadable(), o.Unsupplied())
	for _, want := range []string{"no_price refused 1", "no_price charged 1", "refuses some requests", `the model "small-2"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
	load(t, o, policy.New("default", []policy.Policy{shopPolicy("p", "'a'", "usage.output")}))
	if got := fmt.Sprint(o.Unsupplied()); strings.Contains(got, "price") {
		t.Errorf("the warnings stay: %s", got)
	}
}
