package compat

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// kinds are the domains of testdata/policies.yaml whose limits have 3 tokens, each with the status of a fourth request.
var kinds = []struct{ domain, fourth string }{
	{"bucket", "429"},
	{"local", "429"},
	{"exact", "429"},
	{"fixed", "429"},
	{"calendar", "429"},
	{"sliding", "429"},
	{"strict", "429"},
	{"ban", "429"},
	{"budget", "429"},
	{"shadow", "200"},
}

// send sends a request, whose line is a method and a path. Headers are written "Name: value".
func (s *side) send(address, line, body string, headers ...string) answer {
	a, text := s.fetch(address, line, body, headers...)
	a.addText("body", text)
	s.noteHold(a["body.hold"])
	return a
}

// fetch is send, but returns the body as it is.
func (s *side) fetch(address, line, body string, headers ...string) (answer, []byte) {
	method, path, _ := strings.Cut(s.expand(line), " ")
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+address+path, strings.NewReader(s.expand(body)))
	must(s.t, err)
	req.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	resp, err := http.DefaultTransport.RoundTrip(req) // follows no redirect
	must(s.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(s.t, err)
	a := answer{"status": strconv.Itoa(resp.StatusCode)}
	for name, values := range resp.Header {
		if name != "Date" && name != "Content-Length" && name != "Etag" {
			a["header."+name] = strings.Join(values, ", ")
		}
	}
	return a, text
}

func (s *side) noteHold(quoted string) {
	hold, _ := strconv.Unquote(quoted) // empty without a hold
	s.hold = cmp.Or(hold, s.hold)
}

// http is a step at the port for proxies and applications.
func (c *comparison) http(name, want, line, body string, headers ...string) {
	c.t.Helper()
	c.step("HTTP "+name, want, func(s *side) answer { return s.send(s.HTTP, line, body, headers...) })
}

// client returns the JSON of a request with an API key, and with further fields.
func client(key string, fields ...string) string {
	return fmt.Sprintf(`{%s}`, strings.Join(append(fields, fmt.Sprintf(`"headers": {"x-api-key": %q}`, key)), ", "))
}

func (c *comparison) httpLimits() {
	for _, k := range kinds {
		check := "POST /v1/check/" + k.domain
		c.http(k.domain+" admits", "200", check, client("a"))
		c.http(k.domain+" admits the rest", "200", check, client("a", `"cost": 2`))
		c.http(k.domain+" is used up", k.fourth, check, client("a"))
		c.http(k.domain+" with a cost of 0", k.fourth, check, client("a", `"cost": 0`))
		c.http(k.domain+" has a balance", "200", "POST /v1/balance/"+k.domain, client("a"))
		c.http(k.domain+" reserves", "200", "POST /v1/reserve/"+k.domain, client("b", `"cost": 2`, `"timeout": "10m"`))
		c.http(k.domain+" settles", "200", "POST /v1/settle/$HOLD", `{"cost": 1}`)
		c.http(k.domain+" has the real cost", "200", "POST /v1/balance/"+k.domain, client("b"))
	}
	for _, domain := range []string{"short", "short-exact"} {
		c.http(domain+" admits", "200", "POST /v1/check/"+domain, client("a"))
		c.http(domain+" denies", "429", "POST /v1/check/"+domain, client("a"))
	}
	c.http("a large amount", "200", "POST /v1/check/large", client("a", `"cost": 4000000000`))
	c.http("a large amount is used up", "429", "POST /v1/check/large", client("a", `"cost": 4000000000`))
	for _, tc := range [][2]string{{"1", "200"}, {"1000000", "429"}} { // shares depend on timing
		c.step("HTTP a fair share with a cost of "+tc[0], tc[1], func(s *side) answer {
			return s.send(s.HTTP, "POST /v1/check/fair", client(tc[0], `"cost": `+tc[0])).shape("body").shape("header")
		})
	}
	c.http("an override with a rate", "200", "POST /v1/check/bucket", client("gold"))
	c.http("an unlimited override", "200", "POST /v1/check/bucket", client("internal-1"))
	c.http("an override that denies", "429", "POST /v1/check/bucket", client("blocked"))
	c.http("a cost above the burst", "429", "POST /v1/check/bucket", client("c", `"cost": 4`))
	c.http("a refund", "200", "POST /v1/check/bucket", client("a", `"cost": -1`))
	c.http("a refused refund", "403", "POST /v1/check/exact", client("a", `"cost": -1`))
}

func (c *comparison) httpCalls() {
	const check, write = "POST /v1/check/expressions", `"method": "POST", "path": "//api/x?page=2", "host": "shop.example", "source": {"address": "2001:db8::1"}`
	c.http("expressions", "200", check, `{`+write+`, "headers": {"x-cost": "7", "cookie": "session=1"}}`)
	c.http("an expression that fails", "200", check, `{`+write+`, "headers": {"x-cost": "seven", "cookie": "session=1"}}`)
	c.http("no limit applies", "200", check, `{"method": "GET"}`)
	c.http("a claim with dots", "200", check, `{"path": "/account", "jwt": {"kubernetes.io": {"namespace": "a"}}}`)
	c.http("another claim with dots", "200", check, `{"path": "/account", "jwt": {"kubernetes.io": {"namespace": "b"}}}`)
	c.http("descriptors", "200", "POST /v1/check/bucket", `{"descriptors": [{"entries": [{"key": "user", "value": "http"}], "cost": 2}]}`)
	c.http("an invalid address", "200", check, `{"method": "POST", "path": "/api/x", "source": {"address": "here"}}`)
	c.http("an empty body", "200", "POST /v1/check/bucket", "")
	c.http("an unknown domain", "200", "POST /v1/check/nothing", client("a"))
	for _, call := range []string{"check", "reserve", "balance"} {
		path := " /v1/" + call + "/bucket"
		c.http(call+" with broken JSON", "400", "POST"+path, `{"cost":`)
		c.http(call+" with an unknown field", "400", "POST"+path, `{"price": 1}`)
		c.http(call+" with a wrong type", "400", "POST"+path, `{"headers": []}`)
		c.http(call+" with a large body", "413", "POST"+path, client(strings.Repeat("x", 70_000)))
		c.http(call+" with GET", "405", "GET"+path, "")
	}
	c.http("an unknown path", "404", "GET /v2/check/bucket", "")
	c.step("HTTP the description", "200", func(s *side) answer {
		a := s.send(s.HTTP, "GET /v1/openapi.json", "").shape("body")
		for path := range a {
			if strings.Contains(path, ".example") || strings.Contains(path, ".description ") || strings.Contains(path, ".summary ") {
				delete(a, path)
			}
		}
		return a
	})
}

func (c *comparison) httpHolds() {
	c.http("a slot", "200", "POST /v1/reserve/slots", client("a"))
	c.http("no slot is free", "429", "POST /v1/reserve/slots", client("a"))
	c.http("a check without a free slot", "429", "POST /v1/check/slots", client("a"))
	c.http("renew", "200", "POST /v1/renew/$HOLD", `{"timeout": "5m"}`)
	c.http("renew with a wrong timeout", "400", "POST /v1/renew/$HOLD", `{"timeout": "soon"}`)
	c.http("return a slot", "200", "POST /v1/settle/$HOLD", `{"cost": 1}`)
	c.http("settle twice", "200", "POST /v1/settle/$HOLD", `{"cost": 1}`)
	c.http("renew after the settlement", "410", "POST /v1/renew/$HOLD", `{"timeout": "5m"}`)
	c.http("the slot is free again", "200", "POST /v1/check/slots", client("a"))
	c.http("settle an unknown hold", "404", "POST /v1/settle/nothing", `{"cost": 1}`)
	c.http("settle with GET", "405", "GET /v1/settle/$HOLD", "")
	c.http("reserve a negative cost", "400", "POST /v1/reserve/budget", client("c", `"cost": -1`))
	c.http("reserve with an estimate that stays", "200", "POST /v1/reserve/budget", client("c", `"cost": 2`, `"keepEstimate": true`, `"timeout": "10m"`))
	c.http("a balance with a hold", "200", "POST /v1/balance/budget", client("c"))
	c.http("settle a negative cost", "400", "POST /v1/settle/$HOLD", `{"cost": -1}`)
	c.http("settle a debt", "200", "POST /v1/settle/$HOLD", `{"costs": {"budget/main": 5}}`)
	c.http("a balance with a debt", "200", "POST /v1/balance/budget", client("c"))
	c.http("reserve for a model", "200", "POST /v1/reserve/openai", client("http"))
	c.http("settle with usage", "200", "POST /v1/settle/$HOLD", `{"response": {"status": 200}, "usage": {"input": 30, "cachedInput": 5, "output": 7}}`)
	c.http("a balance with usage", "200", "POST /v1/balance/openai", client("http"))
}

func (c *comparison) forwardAuth() {
	const key = "X-Api-Key: proxy"
	c.http("auth admits", "200", "GET /v1/auth/short", "", key)
	c.http("auth denies", "429", "GET /v1/auth/short", "", key)
	c.http("auth denies with 403", "403", "GET /v1/auth/short?deny=403", "", key)
	c.http("auth with a path", "200", "POST /v1/auth/expressions/api/x", "", "X-Cost: 2")
	c.http("auth with X-Forwarded", "200", "GET /v1/auth/expressions?headers=x-forwarded&hops=1", "",
		"X-Forwarded-Method: POST", "X-Forwarded-Uri: /api/x", "X-Forwarded-Host: shop.example", "X-Forwarded-For: 192.0.2.1", "X-Cost: 3")
	c.http("auth with X-Original", "200", "GET /v1/auth/expressions?headers=x-original&hops=1", "",
		"X-Original-Method: POST", "X-Original-Url: http://shop.example/api/x", "X-Forwarded-For: 192.0.2.1", "X-Cost: 3")
	c.http("auth with headers that disagree", "400", "GET /v1/auth/expressions", "", "X-Forwarded-Method: GET", "X-Original-Method: POST")
	c.http("auth with two values of a header", "400", "GET /v1/auth/bucket", "", key, "X-Api-Key: other")
	c.http("auth with a wrong setting", "400", "GET /v1/auth/bucket?hops=many", "", key)
	c.http("auth in an unknown domain", "200", "GET /v1/auth/nothing", "", key)
	c.http("a route", "200", "GET /v1/route/httproute/shop/cart?gateway=shop/public", "", "X-Forwarded-Host: shop.example")
	c.http("a route without policies", "200", "GET /v1/route/httproute/shop/cart?gateway=shop/other", "", "X-Forwarded-Host: shop.example")
	c.http("a route of an unknown kind", "400", "GET /v1/route/tcproute/shop/cart?gateway=shop/public", "")
}

// minority asks an enforcer that reaches none of its peers.
func (c *comparison) minority() {
	c.http("a check without the owner", "503", "POST /v1/check/exact", client("a"))
	c.http("a reservation without the owner", "503", "POST /v1/reserve/exact", client("a"))
	c.http("auth without the owner", "429", "GET /v1/auth/short-exact", "", "X-Api-Key: a")
	c.grpc("a descriptor without the owner", "OK", shouldRateLimit, descriptor("exact", "a", ""))
	c.grpc("a check without the owner", "OK", limitsCheck, `{"requests": [`+client("a", `"domain": "exact"`, `"with_http": true`)+`]}`)
	c.process("without the owner", "exact", requestHeaders("/", "a"))
}

func (c *comparison) dropIn() {
	c.http("drop-in admits", "200", "POST /json", descriptor("web", "a", ""))
	c.grpc("drop-in admits", "OK", shouldRateLimit, descriptor("web", "a", ""))
	c.http("drop-in denies", "429", "POST /json", descriptor("web", "a", ""))
	c.grpc("drop-in denies", "OK", shouldRateLimit, descriptor("web", "a", ""))
	c.grpc("drop-in with an unlimited rule", "OK", shouldRateLimit, descriptor("web", "admin", ""))
	c.grpc("drop-in with a trial", "OK", shouldRateLimit, `{"domain": "web", "hits_addend": 5, "descriptors": [{"entries": [{"key": "trial", "value": "a"}]}]}`)
	c.grpc("drop-in with a large limit", "OK", shouldRateLimit, descriptor("web", "b", `, "limit": {"requests_per_unit": 2000000000, "unit": "YEAR"}`))
	c.grpc("drop-in without a domain", "InvalidArgument", shouldRateLimit, `{}`)
	c.http("drop-in with broken JSON", "400", "POST /json", `{`)
	c.http("drop-in is healthy", "200", "GET /healthcheck", "")
	c.step("the debug port", "200", func(s *side) answer {
		a, text := s.fetch(s.debug, "GET /rlconfig", "")
		a["body"] = string(text)
		return a
	})
	c.plugin("compare", "0", "compare --old http://"+c.old.HTTP+" --new http://"+c.new.HTTP+" --calls testdata/calls.json --charge -o json")
}
