package main

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

func TestSettings(t *testing.T) {
	for _, test := range []struct {
		name, text string
		want       *settings
	}{
		{
			"the smallest one", `{"domain":"shop","peers":"dns:enforcers:7946"}`,
			&settings{routeSettings: routeSettings{Domain: "shop"}, processSettings: processSettings{Peers: "dns:enforcers:7946"}, OnFailure: "Admit"},
		},
		{
			"a cost in the response, with the name of the field in any case",
			`{"domain":"shop","policies":"/etc/limits","onFailure":"Deny","omitXRateLimit":true,"maxKeys":1000,"cost":{"responseHeader":"X-Cost","estimate":5,"timeout":"1m"}}`,
			&settings{
				routeSettings:   routeSettings{Domain: "shop", Cost: &cost{ResponseHeader: "x-cost", Estimate: 5, Timeout: "1m", timeout: time.Minute}},
				processSettings: processSettings{Policies: "/etc/limits", MaxKeys: 1000}, OnFailure: "Deny", OmitXRateLimit: true,
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := parseSettings([]byte(test.text))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(test.want, got, cmp.AllowUnexported(settings{}, cost{}), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("settings (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWrongSettings(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"empty", ``, "JSON"},
		{"unknown field", `{"domain":"shop","peer":"a"}`, `unknown field "peer"`},
		{"text for a number", `{"domain":"shop","peers":"a:1","maxKeys":"many"}`, "maxKeys"},
		{"no domain", `{"peers":"a:1"}`, "domain is empty"},
		{"long domain", `{"peers":"a:1","domain":"` + strings.Repeat("x", 10000) + `"}`, "domain has 10000 characters"},
		{"no policies", `{"domain":"shop"}`, "set peers"},
		{"unknown onFailure", `{"domain":"shop","peers":"a:1","onFailure":"deny"}`, `onFailure "deny": write Admit or Deny`},
		{"no place of the cost", `{"domain":"shop","peers":"a:1","cost":{"estimate":3}}`, "cost needs responseHeader or metadata"},
		{"two places of the cost", `{"domain":"shop","peers":"a:1","cost":{"responseHeader":"a","metadata":{"namespace":"n","key":"k"}}}`, "one of them"},
		{"half a place", `{"domain":"shop","peers":"a:1","cost":{"metadata":{"key":"k"}}}`, "cost.metadata needs namespace and key"},
		{"negative estimate", `{"domain":"shop","peers":"a:1","cost":{"responseHeader":"a","estimate":-1}}`, "cost.estimate -1"},
		{"timeout without a unit", `{"domain":"shop","peers":"a:1","cost":{"responseHeader":"a","timeout":"10"}}`, `cost.timeout "10"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			if _, err := parseSettings([]byte(test.text)); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want one with %q", err, test.want)
			}
		})
	}
	if _, err := parseRoute([]byte(`{}`)); err == nil || !strings.Contains(err.Error(), "neither domain nor cost") {
		t.Errorf("a route without settings gives the error %v", err)
	}
}

// binaryOf returns the settings of a route as Envoy 1.38 passes them.
func binaryOf(t testing.TB, text string) []byte {
	t.Helper()
	var s structpb.Struct
	if err := s.UnmarshalJSON([]byte(text)); err != nil {
		t.Fatal(err)
	}
	binary, err := proto.Marshal(&s)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

func TestARouteHasJSONOrProtobuf(t *testing.T) {
	const text = "\n" + `{"domain":"models","cost":{"responseHeader":"a","estimate":5000000}}` // both begin with this byte
	for _, config := range [][]byte{[]byte(text), binaryOf(t, text)} {
		if got, err := parseRoute(config); err != nil || got.Domain != "models" || got.Cost.Estimate != 5000000 {
			t.Errorf("%q gives %+v and the error %v", config, got, err)
		}
	}
	if _, err := parseRoute(binaryOf(t, `{"domian":"models"}`)); err == nil || !strings.Contains(err.Error(), `unknown field "domian"`) {
		t.Errorf("a wrong name gives the error %v", err)
	}
}

func FuzzSettings(f *testing.F) {
	f.Add(binaryOf(f, `{"domain":"models"}`))
	f.Add([]byte(`{"domain":"shop","peers":"a:1","cost":{"responseHeader":"a","estimate":1,"timeout":"10s"}}`))
	f.Add([]byte(`{"domain":"shop","cost":{"metadata":{"namespace":"n","key":"k"}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := parseSettings(text); err == nil && (s.Domain == "" || s.Cost != nil && s.Cost.timeout <= 0) {
			t.Errorf("%s is accepted as %+v", text, s)
		}
		if r, err := parseRoute(text); err == nil && r.Domain == "" && r.Cost == nil {
			t.Errorf("%s is accepted for a route, and changes nothing", text)
		}
	})
}
