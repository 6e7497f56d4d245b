package compat

// The steps of this file use testdata/credits.yaml.

func (c *comparison) credits() {
	const check, balance = "POST /v1/check/credits", "POST /v1/balance/credits"
	c.http("the quota pays before the credits", "200", check, client("alice", `"cost": 3`))
	c.http("credits pay after the quota", "200", check, client("alice", `"cost": 4`))
	c.http("too few credits", "429", check, client("alice", `"cost": 2`))
	c.http("a refund of credits", "403", check, client("alice", `"cost": -1`))
	c.http("a balance with credits", "200", balance, client("alice"))
	c.http("a customer without credits", "429", check, client("bob", `"cost": 4`))
	c.http("reserve credits", "200", "POST /v1/reserve/credits", client("carol", `"cost": 50`, `"timeout": "10m"`))
	c.http("settle credits", "200", "POST /v1/settle/$HOLD", `{"cost": 20}`)
	c.http("a balance with settled credits", "200", balance, client("carol"))
	c.admin("explain credits", "200", "POST /v1/explain", client("alice", `"domain": "credits"`))
	c.admin("try credits", "200", "POST /v1/try", client("alice", `"domain": "credits"`))
	c.admin("look at credits", "200", "POST /v1/keys", counter("credits", "acme"))
	c.admin("explain a rate from a row for a minute", "200", "POST /v1/explain", client("alice", `"domain": "minute"`))
}

func (c *comparison) prices() {
	const balance = "POST /v1/balance/prices"
	c.http("reserve a usage", "200", "POST /v1/reserve/prices", client("a", `"usage": {"model": "small", "input": 4000, "output": 500}`, `"timeout": "10m"`))
	c.http("a balance with the price of a reservation", "200", balance, client("a"))
	c.http("settle for the reserved model", "200", "POST /v1/settle/$HOLD", `{"usage": {"input": 1001, "output": 100}}`)
	c.http("a balance with the price of a settlement", "200", balance, client("a"))
	for _, model := range []string{"small-2026-08-07", "unlisted"} {
		c.process("prices the model "+model, "prices", requestHeaders("/v1/chat/completions", model), wholeBody("request_body", `{"model": "`+model+`"}`),
			responseHeaders("200", "application/json"), wholeBody("response_body", `{"usage": {"prompt_tokens": 1001, "completion_tokens": 100}}`))
		c.http("a balance with the price of "+model, "200", balance, client(model))
	}
}

func (c *comparison) refunds() {
	const check = "POST /v1/check/refunds"
	c.http("use up a limit that allows refunds", "200", check, `{"cost": 3}`)
	c.http("an allowed refund", "200", check, `{"cost": -2}`)
	c.http("a balance after a refund", "200", "POST /v1/balance/refunds", `{}`)
}

// readings sends requests that servers treat like the first one.
func (c *comparison) readings() {
	const auth, token = " /v1/auth/methods", "Authorization: Bearer abc"
	c.http("a GET with a token", "200", "GET"+auth, "", token)
	c.http("HEAD counts as GET", "429", "HEAD"+auth, "", token)
	c.http("POST does not count as GET", "200", "POST"+auth, "", token)
	c.http("an overridden method", "429", "POST"+auth, "", token, "X-HTTP-Method-Override: GET")
	c.http("another spelling of a token", "429", "GET"+auth, "", "Authorization: bearer  abc")
	c.http("auth behind a listed balancer", "200", "GET"+auth+"?balancers=192.0.2.0/24", "", "X-Forwarded-For: 198.51.100.1, 192.0.2.1")
}
