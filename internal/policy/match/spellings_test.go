package match_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// requestOf returns the request for a text such as "POST /orders x-http-method DELETE". The header is optional.
func requestOf(text string) *request.Request {
	parts := strings.SplitN(text, " ", 4)
	req := requestFor(parts[1])
	req.HTTP.Method = parts[0]
	if len(parts) > 2 {
		req.HTTP.Headers = request.Values{parts[2]: parts[3]}
	}
	return req
}

func TestALimitSeesEachSpellingOfTheMethodAndTheCredentials(t *testing.T) {
	const credentials = "request.headers['authorization']"
	type answers = map[string]string
	gets := answers{
		"GET /": "1", "HEAD /": "1", "POST /": "", "OPTIONS /": "", "POST / x-http-method-override get": "1", "POST / x-http-method HEAD": "1",
		"PUT / x-method-override GET": "1", "POST / x-http-method-override PUT, GET": "1", "POST / x-http-method-override PUT": "", "GET / x-http-method PUT": "1",
		"POST /?_method=get": "1", "POST /?_method=PUT&_%6Dethod=HEAD": "1", "POST /?payment_method=GET&a=%20": "",
	}
	tokens := answers{
		"GET / authorization Bearer a": "Bearer a:1", "GET / authorization bEARER \t a": "Bearer a:1", "GET / authorization Bearer \xa0a\x85": "Bearer a:1",
		"GET / authorization Bearer A": "Bearer A:1", "GET / authorization APIKEY a": "ApiKey a:1", "GET / authorization myOwn  a b": "myOwn a b:1",
		"GET / authorization bearer": "bearer:1",
	}
	for _, c := range []struct {
		limit policy.Limit
		want  answers
	}{
		{policy.Limit{When: []string{"request.method == 'GET'"}}, gets},                // in the index
		{policy.Limit{When: []string{"['GET'].exists(m, m == request.method)"}}, gets}, // in the interpreter
		{policy.Limit{When: []string{"!(request.method in ['GET', 'HEAD'])"}}, answers{"HEAD /a.css": "", "GET / x-http-method POST": "1"}},
		{policy.Limit{When: []string{"request.method == 'GET'", login}}, answers{"HEAD //x/login": "1", "HEAD /x//login": ""}},
		{policy.Limit{Cost: "request.method == 'DELETE' ? 5 : 1"}, answers{"POST / x-http-method DELETE": "5", "HEAD /": "1"}},
		{policy.Limit{Key: []string{"request.method"}}, answers{"GET /": "GET:1", "HEAD /": "HEAD:1, GET:1", "POST / x-http-method post": "POST:1"}},
		{policy.Limit{Key: []string{"request.path"}}, answers{"HEAD /a": "/a:1", "GET //a/b": "/a/b:1"}},
		{policy.Limit{Overrides: []policy.Override{{When: []string{"request.method == 'GET'"}, Unlimited: true}}}, answers{"GET /": "unlimited", "GET / x-http-method PUT": "1"}},
		{policy.Limit{Key: []string{credentials}}, tokens},
		{policy.Limit{Key: []string{"request.headers[['authorization'].map(name, name)[0]]"}}, tokens},
	} {
		domain := compile(t, c.limit).Domain("web")
		for sent, want := range c.want {
			matched := chargesText(match.Applied(domain, requestOf(sent)))
			explained := chargesText(match.Explain(domain, requestOf(sent)))
			if matched != want || explained != want {
				t.Errorf("%v %v %s with %q: matched %q, explained %q, want %q", c.limit.When, c.limit.Key, c.limit.Cost, sent, matched, explained, want)
			}
		}
	}
}

func TestAnExplanationNamesTheReadingOfTheMethod(t *testing.T) {
	domain := compile(t, policy.Limit{When: []string{"request.method in ['GET', 'PUT']"}}).Domain("web")
	for sent, want := range map[string]string{"GET /": "", "HEAD /": "GET", "PUT / x-http-method GET": "", "POST / x-http-method DELETE": ""} {
		if f := match.Explain(domain, requestOf(sent))[0]; f.Method != want {
			t.Errorf("%s: the method is %q, want %q", sent, f.Method, want)
		}
	}
}

func TestAResponseCostHasTheReadingsOfTheMethod(t *testing.T) {
	l := compile(t, policy.Limit{Cost: "request.method == 'GET' && response.status == 401 ? 5 : 0"}).Domain("web").Limits[0]
	for sent, want := range map[string]int64{"HEAD /": 5, "POST /": 0} {
		in := expression.Input{HTTP: requestOf(sent).HTTP, Response: &request.Response{Status: 401}}
		if got, err := match.ResponseCost(l, &in); got != want || err != nil {
			t.Errorf("%s costs %d (%v), want %d", sent, got, err, want)
		}
	}
}

// Otherwise a caller would not send these headers, or a second line could hide the method.
func TestALimitOnTheMethodReadsTheHeadersThatReplaceIt(t *testing.T) {
	const name = "x-http-method-override"
	for when, want := range map[string]bool{"request.method == 'GET'": true, "request.path == '/'": false} {
		domain := compile(t, policy.Limit{When: []string{when}}).Domain("web")
		respelled := domain.RespelledHeaders(request.Values{"x_http_method_override": "GET"}, nil)
		refuses := match.ConflictOf(domain.Limits[0], []string{name}) != nil
		if (domain.HeaderReader(name) != nil) != want || (len(respelled) > 0) != want || refuses != want {
			t.Errorf("%s reads %v", when, domain.Lookups())
		}
	}
}
