package compat

// The steps of this file use testdata/plans.yaml.

func (c *comparison) plans() {
	const check = "POST /v1/check/plans"
	c.http("a quota from a table", "200", check, client("alice", `"cost": 2`))
	c.http("a quota from a table is used up", "429", check, client("alice"))
	c.http("a quota from a table has a balance", "200", "POST /v1/balance/plans", client("alice"))
	c.http("an unlimited plan", "200", check, client("bob", `"cost": 100`))
	c.http("a customer without a row", "429", check, client("mallory"))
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
}

func (c *comparison) denials() {
	for _, name := range []string{"admits a field of the body", "denies in the format of the limit"} {
		c.process(name, "models", requestHeaders("/v1/chat/completions", "a"), wholeBody("request_body", `{"model": "large"}`))
	}
}

// why searches the log of the last release, which its enforcer completes when it stops.
func (c *comparison) why() {
	c.plugin("finds a denial", "0", "why --key acme "+c.old.Log)
	c.plugin("searches a missing log", "1", "why --key acme testdata/nothing.txt")
}
