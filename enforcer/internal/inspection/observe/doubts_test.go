package observe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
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
