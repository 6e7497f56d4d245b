package admin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// routeInspector answers with a limit of bank that denies, and one of shop that admits.
type routeInspector struct{ inspector }

func routeVerdicts() []inspect.Verdict {
	return []inspect.Verdict{{Name: inspect.Name{Namespace: "bank"}, Denied: true}, {Name: inspect.Name{Namespace: "shop", Policy: "own"}}}
}

func (*routeInspector) Explain(*inspect.Request) (*inspect.Explanation, error) {
	return &inspect.Explanation{Limits: []inspect.Finding{{Name: routeVerdicts()[0].Name}, {Name: routeVerdicts()[1].Name}}}, nil
}

func (*routeInspector) Try(*inspect.Request) (*inspect.Answer, error) {
	return &inspect.Answer{Outcome: "denied", Decided: &routeVerdicts()[0].Name, Limits: routeVerdicts()}, nil
}

func TestATeamSeesOnlyItsLimitsOfARoute(t *testing.T) {
	const cart = `{"domain": "gateway:edge/public:httproute/shop/cart"}`
	o := twoTeams(teamGuard{})
	o.Inspect = &routeInspector{}
	o.State = func([]string) report.State {
		return report.State{
			Traffic:    []report.Traffic{{Namespace: "bank"}, {Namespace: "shop", Name: "cart"}},
			Unsupplied: []report.Unsupplied{{Namespace: "bank"}, {Namespace: "shop", Value: "jwt"}},
			Tables:     []report.Table{{Namespace: "bank"}, {Namespace: "shop", Name: "customers"}},
		}
	}
	o.Requests = func(string, int) *inspect.Requests {
		all := &inspect.Requests{}
		for _, domain := range []string{"edge/a:httproute/shop/cart", "edge/a:httproute/bank/x", "edge/a:httproute/shop/cart:httproute/bank/x", "bank/a", "shop/a:httproute/guest/x"} {
			all.Requests = append(all.Requests, inspect.Seen{Request: inspect.Request{Domain: "gateway:" + domain}, KnownDomain: true, Limits: routeVerdicts()})
		}
		return all
	}
	h := admin.New(o)
	for _, c := range []struct{ route, body, want string }{
		{"GET /v1/state", "", `"cart" "jwt" "customers"`},
		{"GET /v1/requests", "", `shop/cart guest/x "own"`},
		{"POST /v1/explain", cart, `"own" "hidden":1`},
		{"POST /v1/explain", `{"domain": "gateway:shop/public"}`, `"own"`},
		{"POST /v1/try", cart, `"admitted" "own" "hidden":1`},
		{"POST /v1/try", `{"domain": "gateway:edge/public"}`, "404"},
		{"POST /v1/explain", `{"domain": "gateway:shop/public:httproute/other/x"}`, "404"},
	} {
		got := strings.ReplaceAll(serve(h, c.route, c.body).Body.String(), " ", "")
		for want := range strings.FieldsSeq(c.want) {
			if !strings.Contains(got, want) || strings.Contains(got, "bank") {
				t.Errorf("%s %s: %s\nwant %s, and nothing of bank", c.route, c.body, got, want)
			}
		}
	}
}
