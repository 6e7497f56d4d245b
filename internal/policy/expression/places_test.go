package expression_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// tokens has the claims of each issuer.
type tokens map[string]map[string]string

func (t tokens) Claim(issuer, name string) string { return t[issuer][name] }

// bothForms returns an expression as it is, and in a form that only the interpreter can run.
func bothForms(source string) []string { return []string{source, "[" + source + "][0]"} }

func TestClaimsBelongToTheIssuerOfTheExpression(t *testing.T) {
	in := &expression.Input{HTTP: &request.HTTP{JWT: tokens{"a": {"sub": "alice"}, "b": {"sub": "bob"}}}}
	for _, tc := range []struct{ issuer, want string }{{"a", "alice"}, {"b", "bob"}, {"c", ""}} {
		c := expression.Compiler{Issuer: tc.issuer}
		for _, source := range bothForms("'sub' in jwt ? jwt['sub'] : ''") {
			e, err := c.String(source)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := e.Eval(in); got != tc.want || err != nil {
				t.Errorf("%s of issuer %s is %q, %v", source, tc.issuer, got, err)
			}
		}
		when, _ := c.Bool("jwt.sub == 'alice'")
		if got := when.Requires()[0].Holds(in); got != (tc.want == "alice") {
			t.Errorf("the requirement for issuer %s is %t", tc.issuer, got)
		}
	}
}

func TestIdentity(t *testing.T) {
	var c expression.Compiler
	for principal, parts := range map[request.Principal]string{
		"spiffe://cluster.local/ns/shop/sa/cart": "shop/cart",
		"spiffe://ns/ns/sa/sa/ns":                "sa/ns",
		"spiffe://a/ns/shop/sa/cart/more":        "/",
		"spiffe://a/team/ns/shop/sa/cart":        "/",
		"spiffe://a/ns//sa/cart":                 "/",
		"spiffe://a/ns/shop/sa/":                 "/",
		"https://a/ns/shop/sa/cart":              "/",
		"":                                       "/",
	} {
		for _, source := range bothForms("source.principal + ' ' + source.namespace + '/' + source.serviceAccount") {
			e, err := c.String(source)
			if err != nil {
				t.Fatal(err)
			}
			got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Principal: principal}})
			if want := string(principal) + " " + parts; got != want || err != nil {
				t.Errorf("%s is %q, want %q; %v", source, got, want, err)
			}
		}
	}
}

func TestCookies(t *testing.T) {
	var c expression.Compiler
	for _, tc := range []struct {
		header, want string
		err          error
	}{
		{"", "", nil},
		{"id; xid=1; idx=2; a=id=3", "", nil},
		{"a=1;id=k=; b=2", "k=", nil},
		{` ID = "%61b" ; id=ab`, "ab", nil},
		{"id=100%", "100%", nil},
		{"id=random; id=real", "", expression.ErrAmbiguousCookie},
		{"id=; Id=real", "", expression.ErrAmbiguousCookie},
		{"a=1; a=2; id=real", "real", nil},
		{"id=1" + strings.Repeat(";", expression.MaxCallCost/4), "", expression.ErrBudget},
	} {
		for _, source := range bothForms("request.cookies['id']") {
			e, err := c.String(source)
			if err != nil {
				t.Fatal(err)
			}
			in := &expression.Input{HTTP: &request.HTTP{Headers: request.Values{"cookie": tc.header}}, Budget: new(expression.Budget)}
			if got, err := e.Eval(in); got != tc.want || !errors.Is(err, tc.err) {
				t.Errorf("%s of %.40q is %q, %v", source, tc.header, got, err)
			}
			if !e.Lookups().Has(expression.Lookup{From: expression.Header, Name: "cookie"}) {
				t.Fatal("a client would not send the Cookie header")
			}
		}
	}
}

func TestCosts(t *testing.T) {
	in := sample()
	in.HTTP.Route = &request.Route{Namespace: "shop", Name: "cart", Rule: "checkout"}
	in.Response = &request.Response{
		Status: 401, Headers: request.Values{"x-cost": "12", "grpc-status": "16"}, Trailers: request.Values{"x-rows": "7"},
		Usage: request.Usage{Input: 1, CachedInput: 20, CacheWrite: 300, Output: 4000, Model: "small"},
	}
	var c expression.Compiler
	for source, want := range map[string]int64{
		"response.status in [401, 403] ? 1 : 0":                                                1,
		"response.status == 200 ? 1 : 0":                                                       0,
		"int(response.headers['x-cost']) + int(response.trailers['x-rows'])":                   19,
		"response.trailers['grpc-status'] == '16' && !('x-cost' in response.trailers) ? 1 : 0": 1,
		"usage.input*3 + usage.cachedInput + usage.cacheWrite*2 + usage.output*15":             60623,
		"usage.total * (usage.model == 'small' && request.method == 'GET' ? 2 : 10)":           8642,
		"size(route.namespace + '/' + route.name + '/' + route.rule)":                          18,
		"usage.input - usage.output":                                                           0,
		"usage.output * 1000000000000000 / 1000000":                                            4e12,
		"usage.output * 9000000000000000 / 1000000":                                            math.MaxInt64,
		"int(response.headers['x-cost']) * 9000000000000000000 - 1":                            math.MaxInt64,
		"int(double(usage.output) * 1e30)":                                                     math.MaxInt64,
		"int(uint(usage.output) * 9000000000000000000u)":                                       math.MaxInt64,
	} {
		e, err := c.Int(source)
		if err != nil {
			t.Errorf("%s: %v", source, err)
		} else if got, err := e.Tokens(in); got != want || err != nil {
			t.Errorf("%s is %d, %v, want %d", source, got, err, want)
		}
	}
}

func TestACostThatTheRequestAloneDecides(t *testing.T) {
	const unknown = -1
	var c expression.Compiler
	in := sample()
	for source, want := range map[string]int64{
		"request.path == '/login' && response.status == 401 ? 1 : 0": 0,
		"request.method == 'GET' ? 2 : usage.total":                  2,
		"request.method == 'GET' && response.status == 401 ? 1 : 0":  unknown,
		"response.status == 401 && request.path == '/login' ? 1 : 0": unknown,
		"'x-cached' in response.headers ? 0 : 1":                     unknown,
		"usage.model == 'small' ? 1 : 2":                             unknown,
		"request.method == 'GET' ? 1 / 0 : usage.total":              unknown,
	} {
		for _, source := range bothForms(source) {
			e, err := c.Int(source)
			if err != nil {
				t.Fatal(err)
			}
			if got, known := e.BeforeResponse(in); known != (want != unknown) || got != max(0, want) {
				t.Errorf("%s is %d, known: %t", source, got, known)
			}
		}
	}
}

func TestNativeArithmeticIsCEL(t *testing.T) {
	numbers := rapid.OneOf(rapid.Int64Range(-2, 2), rapid.Int64(), rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt64}))
	var sum func(t *rapid.T, depth int) string
	sum = func(t *rapid.T, depth int) string {
		if depth == 0 {
			return rapid.SampledFrom([]string{"usage.input", "usage.output", "usage.total", "response.status", fmt.Sprint(numbers.Draw(t, "n"))}).Draw(t, "operand")
		}
		form := rapid.SampledFrom([]string{"(%s) + (%s)", "(%s) - (%s)", "(%s) * (%s)", "(%s) / (%s)", "usage.input in [0, 1] ? (%s) : (%s)"}).Draw(t, "form")
		return fmt.Sprintf(form, sum(t, depth-1), sum(t, rapid.IntRange(0, depth-1).Draw(t, "depth")))
	}
	var c expression.Compiler
	rapid.Check(t, func(t *rapid.T) {
		source := sum(t, rapid.IntRange(1, 3).Draw(t, "depth"))
		fast, err := c.Int(source)
		proper, native, err2 := c.ProperInt(source)
		if err != nil || err2 != nil || !native {
			t.Fatalf("%s: native %t, %v, %v", source, native, err, err2)
		}
		for range 10 {
			in := &expression.Input{Response: &request.Response{Usage: request.Usage{Input: numbers.Draw(t, "input"), Output: numbers.Draw(t, "output")}}}
			got, err := fast.Eval(in)
			if want, wantErr := proper.Eval(in); got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("%s is %d, %v, and in CEL %d, %v", source, got, err, want, wantErr)
			}
		}
	})
}

func TestReadsOfClaimsRoutesAndResponses(t *testing.T) {
	var c expression.Compiler
	for source, want := range map[string]expression.Reads{
		"size(jwt.sub)":                         {HTTP: true, JWT: true},
		"size(route.rule)":                      {HTTP: true, Route: true},
		"size(request.cookies.a)":               {HTTP: true},
		"size(response.trailers.a)":             {Response: true},
		"usage.output":                          {Usage: true},
		"size(['a'].filter(jwt, jwt == 'a'))":   {}, // policies may have used these names before
		"size(['a'].filter(usage, usage > ''))": {},
	} {
		e, err := c.Int(source)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		if diff := cmp.Diff(want, e.Reads()); diff != "" {
			t.Errorf("%s: the reads differ (-want +got):\n%s", source, diff)
		}
	}
}

func TestWrongUsesOfClaimsAndResponses(t *testing.T) {
	var c expression.Compiler
	_, when := c.Bool("true && response.status == 401")
	_, key := c.String("usage.model")
	_, header := c.Int("int(response.headers['X-Cost'])")
	_, field := c.Int("usage.prompt_tokens")
	_, all := c.Int("size(jwt)")
	for want, err := range map[string]error{
		"1:9: response.status is known only after the request, so only a cost can read it: write a cost such as": when,
		"usage.model is known only after the request":                                                            key,
		"header names are lower case: write 'x-cost'":                                                            header,
		"undeclared reference to 'usage.prompt_tokens'":                                                          field,
		"write jwt['name']": all,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}
