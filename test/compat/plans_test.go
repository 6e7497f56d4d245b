package compat

// The steps of this file use testdata/plans.yaml.

func (c *comparison) plans() {
	const check = "POST /v1/check/plans"
	c.http("a quota from a table", "200", check, client("alice", `"cost": 2`))
	c.http("a quota from a table is used up", "429", check, client("alice"))
	c.http("a quota from a table has a balance", "200", "POST /v1/balance/plans", client("alice"))
	c.http("an unlimited plan", "200", check, client("bob", `"cost": 100`))
	c.http("a customer without a row", "429", check, client("mallory"))
	c.http("a quota with decimals, and a Unix time as the billing day", "200", "POST /v1/check/monthly", client("carol", `"cost": 1500`))
	c.admin("explain a plan", "200", "POST /v1/explain", client("alice", `"domain": "plans"`))
}

func (c *comparison) queue() {
	const reserve = "POST /v1/reserve/queue"
	c.http("a request that need not wait", "200", reserve, `{"wait": "1s"}`)
	c.http("a request that may not wait", "429", reserve, `{}`)
	c.step("HTTP a request whose wait times out", "429", func(s *side) answer { // its answer says how long it has waited
		return s.send(s.HTTP, reserve, `{"wait": "50ms"}`).shape("body").shape("header")
	})
	c.http("a wait that is no duration", "400", reserve, `{"wait": "soon"}`)
	c.step("HTTP a request that may wait for a fair share", "200", func(s *side) answer {
		return s.send(s.HTTP, "POST /v1/check/fair-queue", client("a", `"wait": "5s"`)).shape("body").shape("header")
	})
	c.http("a slot and all tokens", "200", "POST /v1/reserve/jobs", `{"cost": 3}`)
	c.http("cancel a hold", "200", "POST /v1/settle/$HOLD", `{"cancel": true}`)
	c.http("the slot and the tokens have returned", "200", "POST /v1/reserve/jobs", `{"cost": 3}`)
}

func (c *comparison) denials() {
	for _, name := range []string{"admits a field of the body", "denies in the format of the limit"} {
		c.process(name, "models", requestHeaders("/v1/chat/completions", "a"), wholeBody("request_body", `{"model": "large"}`))
	}
	for _, name := range []string{"admits a call of JSON-RPC", "denies with the id of the call"} {
		c.process(name, "tools", requestHeaders("/mcp", "a"), wholeBody("request_body", `{"jsonrpc": "2.0", "id": 7, "method": "tools/call"}`))
	}
	c.process("denies a call of gRPC-Web", "queue",
		`{"request_headers": {`+headerList(":method", "POST", ":path", "/shop.Cart/Add", "content-type", "application/grpc-web")+`}}`)
}

func (c *comparison) bodies() {
	c.process("charges both readings of a query that contradicts the body", "models", requestHeaders("/?model=small", "a"), wholeBody("request_body", `{"model": "medium"}`))
	c.process("refuses a negative cost", "batches", requestHeaders("/", "a"), wholeBody("request_body", `{"n": -1}`))
	c.process("charges 1 for a cost of 0", "batches", requestHeaders("/", "a"), wholeBody("request_body", `{"n": 0}`))
	c.process("reads the query without a body", "batches",
		`{"request_headers": {`+headerList(":method", "GET", ":path", "/?n=5")+`, "end_of_stream": true}}`)
	c.http("a balance with the costs from body and query", "200", "POST /v1/balance/batches", `{}`)
	c.http("a cost from a header", "200", "POST /v1/check/rows", client("50.0"))
	c.http("an invalid cost from a header", "400", "POST /v1/check/rows", client("5e1"))
	c.process("leaves the options of a stream unchanged", "streams", requestHeaders("/v1/chat/completions", "a"), wholeBody("request_body", `{"stream": true}`))
}

func (c *comparison) overrides() {
	const check, reserve = "POST /v1/check/renamed", "POST /v1/reserve/reserved"
	c.http("a raise", "200", check, client("raised", `"cost": 2`))
	c.http("a raise that has ended", "429", check, client("ended", `"cost": 2`))
	c.http("a client that is blocked by its hash", "429", check, client("alice"))
	c.admin("look at a renamed limit", "200", "POST /v1/keys", counter("renamed", "raised"))
	c.http("a reserved slot", "200", reserve, client("checkout"))
	c.http("the reserved slot returns", "200", "POST /v1/settle/$HOLD", `{"cancel": true}`)
	c.http("a slot that is not reserved", "200", reserve, client("a"))
	c.http("only the reserved slot is free", "429", reserve, client("b"))
}

func (c *comparison) abandonedSlots() {
	const reserve, settle = "POST /v1/reserve/abandoned", "POST /v1/settle/$HOLD"
	c.http("a slot with keepAbandoned", "200", reserve, client("a"))
	c.http("settle a failed request", "200", settle, `{"response": {"status": 500}}`)
	c.http("a failed request returns its slot", "200", reserve, client("a"))
	c.http("settle an abandoned request", "200", settle, `{"response": {"aborted": true}}`)
	c.http("an abandoned request keeps its slot", "429", reserve, client("a"))
	c.admin("explain keepAbandoned", "200", "POST /v1/explain", client("b", `"domain": "abandoned"`))
}

func (c *comparison) spellings() {
	const check = "POST /v1/check/phones"
	c.http("a condition with replace()", "200", check, client("555-0100"))
	c.http("another spelling matches the same condition", "429", check, client("5550100"))
	c.http("another spelling of a header", "400", check, `{"headers": {"x_api_key": "5550100"}}`)
	c.http("the same value in both spellings", "200", check, `{"headers": {"x-api-key": "a", "x_api_key": "a"}}`)
}

// why searches the log of the last release, which its enforcer completes when it stops.
func (c *comparison) why() {
	c.plugin("finds a denial", "0", "why --key acme "+c.old.Log)
	c.plugin("searches a missing log", "1", "why --key acme testdata/nothing.txt")
}
