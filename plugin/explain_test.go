package plugin_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/plugin"
)

const storefront = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: storefront, namespace: shop}
spec:
  domain: storefront
  limits:
  - name: per-client
    when: ["request.path.startsWith('/api/')", "request.method != 'OPTIONS'"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 1s}
    burst: 20
    firstBurst: Share
    cost: 1 + size(request.query['page'])
    overrides:
    - {key: [banned], deny: true}
    - {key: ["internal-*"], unlimited: true}
    - {key: ["acme"], rate: {requests: 100, per: 1m}}
  - name: writes
    when: ["request.method == 'POST'"]
    rate: {requests: 5, per: Day}
    sharing: Local
    algorithm: FixedWindow
    mode: Shadow
  - name: plan
    key: ["descriptor['plan']"]
    rate: {requests: 1, per: 1s}
    sharing: Exact
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exports, namespace: shop}
spec:
  domain: exports
  limits:
  - name: parallel
    key: ["descriptor['customer']"]
    inFlight: {requests: 20, timeout: 10m, slot: "descriptor['id']"}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: odd, namespace: other}
spec:
  domain: odd
  limits:
  - name: l
    when: ["int(request.path) > 1"]
    rate: {requests: 1, per: 1s}
`

// files writes policies to a file and returns its path.
func files(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// ask returns a question about a policy.
func ask(policy string, r requestjson.Request) plugin.Question {
	return plugin.Question{Policy: policy, Request: inspect.Request{Request: r}}
}

func headers(key string) map[string]string { return map[string]string{"X-Api-Key": key} }

func TestExplainShowsScopeAndKeyVisibility(t *testing.T) {
	const sample = "../config/samples/global.yaml"
	question := ask("plans", requestjson.Request{Path: "/", Headers: map[string]string{"X-Customer": "acme"}})
	shows(t, plugin.Options{}, plugin.Explain{Question: question, Files: sample}, `
shop/plans/per-month applies
  when           'x-customer' in request.headers  true
  key            request.headers['x-customer']    "acme"
  cost           1
  rate           1000000 per Month
  scope          Global
  keyVisibility  Plain
  counted        approximately, because it allows more than 100 at once or 20 a second
  records        yes, because it takes more than a minute to refill

shop/plans/per-second applies
  when     'x-customer' in request.headers  true
  key      request.headers['x-customer']    "acme"
  cost     1
  rate     100 per 1s
  counted  approximately, because it allows more than 100 at once or 20 a second
  records  no, because it refills within a minute

2 of 2 limits of domain plans apply.
`)
}

func TestExplainShowsWaitAndPriority(t *testing.T) {
	path := files(t, `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: search, namespace: shop}
spec:
  limits:
  - name: capacity
    algorithm: FairShare
    key: [request.path]
    inFlight: {requests: 8, timeout: 1m}
    wait: {upTo: 5s}
    overrides: [{key: [/reindex], priority: Low}]
  - {name: trial, mode: Shadow, inFlight: {requests: 1, timeout: 1s, perEndpointOf: {service: search}}, wait: {upTo: 1s}}
`)
	shows(t, plugin.Options{}, plugin.Explain{Question: ask("search", requestjson.Request{Path: "/reindex"}), Files: path}, `
shop/search/capacity applies
  key            request.path  "/reindex"
  override       overrides[0]  ["/reindex"]
  cost           1
  rate           a share of 8 in flight, for at most 1m
  wait           up to 5s, in a queue of at most 1000
  priority       Low
  onUnreachable  Deny
  counted        exactly, at the key's owner
  records        no, because it limits requests in flight

shop/search/trial applies, in mode Shadow: it counts, but denies nothing
  cost           1
  rate           1 in flight, for at most 1s
  perEndpointOf  search: the rate is that of one endpoint; to count them, ask the cluster without -f
  onUnreachable  Deny
  counted        exactly, at the key's owner
  records        no, because it limits requests in flight

2 of 2 limits of domain shop.search apply.
`)
}

func TestExplainShowsOnDenyAndTheBody(t *testing.T) {
	path := files(t, `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  limits:
  - {name: rate, key: ["request.json['model']"], rate: {requests: 5, per: 1s}, onDeny: {message: Slow down., format: OpenAI, quotaHeaders: Hide}}
`)
	shows(t, plugin.Options{}, plugin.Explain{Question: ask("models", requestjson.Request{Path: "/", JSON: []byte(`{"model": "small"}`)}), Files: path}, `
shop/models/rate applies
  key      request.json['model']  "small"
  cost     1
  rate     5 per 1s
  onDeny   status 429, format OpenAI, quota hidden, message "Slow down."
  counted  like a single limiter: it is small, so the key's owner approves each request
  records  no, because it refills within a minute

1 of 1 limits of domain shop.models apply.
`)
}

const burstAdvice = "  Advice: a bucket of one token denies a request that comes even slightly early, so a timer at this rate loses about a third " +
	"of its calls: write burst: 2 to allow for such jitter"

func TestAdviceDoesNotFailStrict(t *testing.T) {
	for burst, advised := range map[string]bool{"1": true, "2": false} {
		path := files(t, `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: timer, namespace: shop}
spec:
  domain: timer
  limits: [{name: l, rate: {requests: 1, per: 1s}, burst: `+burst+`}]
`)
		out, err := run(t, plugin.Options{}, plugin.Explain{Question: ask("timer", requestjson.Request{}), Files: path, Strict: true})
		if err != nil || strings.Contains(out, burstAdvice) != advised {
			t.Errorf("burst %s: output %q, error %v", burst, out, err)
		}
	}
}

// withoutNamespace begins a policy. Its limits follow.
const withoutNamespace = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: api}\nspec:\n  limits: "

func TestExplainSaysWhichRequestBeginsABan(t *testing.T) {
	for _, c := range []struct {
		fields, want string
		isTooShort   bool
	}{
		{"rate: {requests: 5, per: 1h}, ban: 23m", "from request 5 in a row", true},
		{"rate: {requests: 5, per: 1h}, ban: 25m", "from request 5 in a row", false},
		{"rate: {requests: 1, per: 1h}, ban: 10m", "first request that is denied", false},
	} {
		out, err := run(t, plugin.Options{}, plugin.Explain{Files: files(t, withoutNamespace+"[{name: l, "+c.fields+"}]"), Strict: true})
		if err != nil || !strings.Contains(out, c.want) || strings.Contains(out, "begins another ban") != c.isTooShort {
			t.Errorf("%s: output %q, error %v", c.fields, out, err)
		}
	}
}

func TestADomainFindsAPolicyWithoutANamespace(t *testing.T) {
	e := plugin.Explain{Files: files(t, withoutNamespace+"[{name: l, rate: {requests: 5, per: 1h}}]")}
	e.Request.Domain = "shop.api"
	mustPrint(t, plugin.Options{Namespace: "shop"}, e, "shop/api/l applies")
}

func TestExplainByFiles(t *testing.T) {
	path := files(t, storefront)
	for name, c := range map[string]struct {
		question plugin.Question
		want     string
	}{
		"limits that apply and that don't": {
			ask("storefront", requestjson.Request{Method: "GET", Path: "/api/x", Headers: headers("alice"), Query: map[string]string{"page": "12"}}), `
shop/storefront/per-client applies
  when        request.path.startsWith('/api/')  true
  when        request.method != 'OPTIONS'       true
  key         request.headers['x-api-key']      "alice"
  cost        1 + size(request.query['page'])   3
  rate        10 per 1s, burst 20
  firstBurst  Share
  counted     approximately, because it has firstBurst Share
  records     no, because it refills within a minute

shop/storefront/writes does not apply
  when  request.method == 'POST'  false

shop/storefront/plan does not apply
  reads  descriptor['plan']  which the request does not have
` + burstAdvice + `

1 of 3 limits of domain storefront apply.
`,
		},
		"overrides and Shadow": {
			ask("storefront", requestjson.Request{Method: "POST", Path: "/api/x", Headers: headers("banned"), Descriptors: []requestjson.Descriptor{
				{Entries: []requestjson.Entry{{Key: "plan", Value: "gold"}}},
			}}), `
shop/storefront/per-client applies, and denies this client
  when      request.path.startsWith('/api/')  true
  when      request.method != 'OPTIONS'       true
  key       request.headers['x-api-key']      "banned"
  override  overrides[0]                      ["banned"]
  cost      1 + size(request.query['page'])   1
  records   no, because it refills within a minute

shop/storefront/writes applies, in mode Shadow: it counts, but denies nothing
  when     request.method == 'POST'  true
  cost     1
  rate     5 per Day
  sharing  Local
  counted  separately at each enforcer
  records  no, because it has sharing Local

shop/storefront/plan applies (descriptor 0)
  key            descriptor['plan']  "gold"
  cost           1
  rate           1 per 1s
  sharing        Exact
  onUnreachable  LocalShare
  counted        exactly, at the key's owner
  records        no, because it refills within a minute
` + burstAdvice + `

3 of 3 limits of domain storefront apply.
`,
		},
		"a request in flight": {
			ask("exports", requestjson.Request{Descriptors: []requestjson.Descriptor{
				{Entries: []requestjson.Entry{{Key: "customer", Value: "acme"}, {Key: "id", Value: "r1"}}},
				{Entries: []requestjson.Entry{{Key: "customer", Value: "acme"}}},
			}}), `
shop/exports/parallel applies (descriptor 0)
  key            descriptor['customer']  "acme"
  slot           descriptor['id']        "r1"
  cost           1
  rate           20 in flight, for at most 10m
  onUnreachable  Deny
  counted        exactly, at the key's owner
  records        no, because it limits requests in flight

shop/exports/parallel applies (descriptor 1)
  key            descriptor['customer']  "acme"
  slot           descriptor['id']        no value, so the request takes no slot, unless it is a reservation
  cost           1
  rate           20 in flight, for at most 10m
  onUnreachable  Deny
  counted        exactly, at the key's owner
  records        no, because it limits requests in flight

2 of 2 limits of domain exports apply.
`,
		},
		"an expression that fails": {
			ask("odd", requestjson.Request{Method: "GET", Path: "/"}), `
other/odd/l applies
  when     int(request.path) > 1  true, because the expression failed: type conversion error from 'string' to 'int'
  cost     1
  rate     1 per 1s
  counted  like a single limiter: it is small, so the key's owner approves each request
  records  no, because it refills within a minute
` + burstAdvice + `

1 of 1 limits of domain odd apply.
`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			shows(t, plugin.Options{}, plugin.Explain{Question: c.question, Files: path}, c.want)
		})
	}

	whole := plugin.Explain{Question: ask("", requestjson.Request{Path: "/"}), Files: path}
	fails(t, plugin.Options{}, whole, "has the domains exports, odd, storefront: select one with --domain")
	fails(t, plugin.Options{}, plugin.Explain{Question: ask("web", requestjson.Request{}), Files: path}, "has no policy web: correct the name, or add the policy's namespace with -n")
	fails(t, plugin.Options{Namespace: "other"}, plugin.Explain{Question: ask("storefront", requestjson.Request{}), Files: path}, "has no policy storefront")
	fails(t, plugin.Options{}, plugin.Explain{Files: files(t, "kind: Nonsense")}, "this is not a Kubernetes object: add an apiVersion and a kind")
	fails(t, plugin.Options{Output: "yaml"}, whole, "-o yaml: write json, or remove it")
	whole.Request.Domain = "odd"
	if out, err := run(t, plugin.Options{Output: "json"}, whole); err != nil || !strings.Contains(out, `"applies": true`) {
		t.Errorf("%s, %v", out, err)
	}
}

func TestStrictFailsOnAWarning(t *testing.T) {
	explain := func(policies string, e plugin.Explain) (string, error) {
		e.Files = filepath.Join(t.TempDir(), "policies.yaml")
		if err := os.WriteFile(e.Files, []byte(policies), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := plugin.Run(t.Context(), plugin.Options{Out: &out, Err: &out}, e)
		return out.String(), err
	}
	wrong := strings.Replace(storefront, "'POST'", "'post'", 1)
	one := plugin.Question{Policy: "storefront"}
	if out, err := explain(wrong, plugin.Explain{Question: one}); err != nil || !strings.Contains(out, "Warning: spec.limits[1].when[0]: 1:16: 'post' never matches") {
		t.Errorf("without --strict: %v\n%s", err, out)
	}
	if _, err := explain(wrong, plugin.Explain{Strict: true}); err == nil || !strings.Contains(err.Error(), "1 warning:\nshop/storefront: spec.limits[1]") {
		t.Errorf("with --strict, the error is %v", err)
	}
	if _, err := explain(storefront, plugin.Explain{Strict: true}); err != nil {
		t.Errorf("without a warning, the error is %v", err)
	}
}

func TestStrictSaysThatPoliciesAreValid(t *testing.T) {
	const plain = withoutNamespace + "[{name: l, rate: {requests: 5, per: 1h}}]\n"
	other := "---\n" + strings.Replace(plain, "name: api", "name: web", 1)
	for name, c := range map[string]struct {
		policies, output string
		strict           bool
		want             string
	}{
		"one policy":       {plain, "", true, "1 policy is valid and has no warnings.\n"},
		"several domains":  {plain + other, "", true, "2 policies are valid and have no warnings.\n"},
		"JSON":             {plain, "json", true, "1 policy is valid and has no warnings.\n"},
		"without --strict": {plain, "", false, ""},
		"a warning":        {strings.Replace(storefront, "'POST'", "'post'", 1) + "\n" + other, "", true, ""},
		"an error":         {plain + strings.Replace(other, "1h", "soon", 1), "", true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var out, notes strings.Builder
			err := plugin.Run(t.Context(), plugin.Options{Out: &out, Err: &notes, Output: c.output}, plugin.Explain{Files: files(t, c.policies), Strict: c.strict})
			verdict, other := out.String(), notes.String()
			if c.output == "json" {
				verdict, other = other, verdict
			}
			if !strings.HasSuffix(verdict, c.want) || strings.Contains(verdict, " valid") != (c.want != "") || strings.Contains(other, " valid") {
				t.Errorf("output %q, notes %q and error %v, want %q", out.String(), notes.String(), err, c.want)
			}
		})
	}
}
