package main

import (
	"fmt"
	"net/http"
	"slices"
)

// reading is the part of a policy that reads a header or a claim.
type reading string

const (
	readsKey      reading = "key"
	readsOverride reading = "override"
	readsCost     reading = "cost"
	readsClaim    reading = "claim"
)

// routeCase is a route with its settings, a policy, and what the policy's author expects.
//
// Only the main setting can touch what the policy reads. With several, the author's intent would be a guess.
type routeCase struct {
	name      string
	reading   reading
	reads     string // the name of the header or the claim
	condition string // on the claim
	target    target

	setting string // describes the main setting
	touched bool
	filters []filter
	sibling *filter // of a second rule, which the policy does not target
	early   []edit
	auth    *auth // its own, or that of the Gateway

	expectations []expectation
	drawn        []string
}

func drawCase(d dice, name string, inherited *auth, allowsEarly bool) *routeCase {
	c := &routeCase{name: name, setting: "nothing touches it", auth: inherited}
	c.reading = pick(d, readsKey, readsKey, readsKey, readsOverride, readsOverride, readsCost, readsClaim)
	ownHeader := fmt.Sprintf("x-%s-%s", name, c.reading)
	c.reads = ownHeader
	if d.oneIn(4) {
		c.drawOwnAuth(d, pick(d, apiKeyAuth, basicAuth, jwtAuth))
	}
	switch c.reading {
	case readsKey:
		c.drawKey(d, allowsEarly)
	case readsOverride:
		c.drawOverride(d, allowsEarly)
	case readsCost:
		c.drawCost(d)
	case readsClaim:
		c.drawClaim(d)
	}

	// A policy of the Gateway also reads the requests of other routes, whose settings may touch a common header.
	c.target = pick(d, onRoute, onRule)
	if c.reads == ownHeader && d.oneIn(4) {
		c.target = onGateway
	}
	c.drawHarmlessSettings(d, allowsEarly)
	c.noteSettings()
	return c
}

func (c *routeCase) drawOwnAuth(d dice, kind string) {
	c.auth = drawAuth(d, kind, pick(d, onRoute, onRule))
}

func (c *routeCase) hasOwnAuth() bool { return c.auth != nil && c.auth.target != onGateway }

func (c *routeCase) drawKey(d dice, allowsEarly bool) {
	c.expectations = ownCounters(c.reads)
	switch kind := d.IntN(10); {
	case kind <= 1:
		e := c.drawEdit(d, "fixed")
		c.touchWithFilter(drawFilter(d, requestModifier, e))
		if e.operation == opSet {
			c.expectations = unforgeableCounters(c.reads)
		}
	case kind <= 3:
		if c.auth == nil && !d.oneIn(3) {
			c.reads = "authorization"
			c.expectations = ownCounters(c.reads)
		}
		c.touchWithFilter(drawInjection(d, c.reads))
	case kind <= 5:
		if c.auth == nil || c.auth.kind != apiKeyAuth {
			c.drawOwnAuth(d, apiKeyAuth)
		}
		c.reads = apiKeyHeader
		c.setting = fmt.Sprint("the API key, sanitize: ", c.auth.sanitizes)
		c.touched = c.auth.sanitizes
		c.expectations = authenticatedCounters()
	case kind == 6:
		c.touchWithAuth(d)
		c.expectations = unforgeableCounters(c.reads)
	case kind == 7 && allowsEarly:
		e := edit{pick(d, opSet, opRemove), c.reads, "fixed"}
		c.touchEarly(e)
		if e.operation == opSet {
			c.expectations = oneCounter(c.reads)
		}
	}
}

func (c *routeCase) drawOverride(d dice, allowsEarly bool) {
	c.expectations = chosenPlans(c.reads)
	plan := pick(d, freePlan, proPlan)
	switch kind := d.IntN(8); {
	case kind <= 2:
		e := c.drawEdit(d, plan)
		c.touchWithFilter(drawFilter(d, requestModifier, e))
		switch e.operation {
		case opSet:
			c.expectations = fixedPlan(c.reads, plan)
		case opAdd:
			c.expectations = addedPlan(plan)
		}
	case kind == 3:
		c.touchWithAuth(d)
		c.expectations = authenticatedPlans()
	case kind == 4 && allowsEarly:
		c.touchEarly(edit{opSet, c.reads, plan})
		c.expectations = fixedPlan(c.reads, plan)
	case kind == 5 && allowsEarly:
		// The remedy for a client that forges the header of a route.
		c.filters = append(c.filters, drawFilter(d, requestModifier, edit{opSet, c.reads, freePlan}))
		c.touchEarly(edit{opRemove, c.reads, ""})
		c.setting += ", then the route sets it"
		c.expectations = fixedPlan(c.reads, freePlan)
	}
}

func (c *routeCase) drawCost(d dice) {
	c.expectations = reportedCosts(c.reads)
	if !d.oneIn(3) {
		c.touchWithFilter(drawFilter(d, responseModifier, c.drawEdit(d, "1")))
	}
}

func (c *routeCase) drawClaim(d dice) {
	if c.auth == nil || c.auth.kind != jwtAuth {
		c.drawOwnAuth(d, jwtAuth)
	}
	c.reads = pick(d, "scope", "scp", "sub")
	form := pick(d, "'write' in %s.split(' ')", "'write' in %s.split(',')", "%s == 'read write'", "%s.contains('write')")
	c.condition = fmt.Sprintf(form, "jwt['"+c.reads+"']")
	c.setting = c.condition
	c.touched = c.reads != "sub" // Envoy Gateway turns the other two into lists
	c.expectations = explainedClaims(c.reads)
}

// drawEdit sometimes spells the header differently from the policy, because the case of its name has no meaning.
func (c *routeCase) drawEdit(d dice, value string) edit {
	header := pick(d, c.reads, http.CanonicalHeaderKey(c.reads))
	return edit{pick(d, opSet, opAdd, opRemove), header, value}
}

func (c *routeCase) touchWithFilter(f filter) {
	c.filters = append(c.filters, f)
	c.setting = f.String()
	c.touched = true
}

func (c *routeCase) touchEarly(e edit) {
	c.early = append(c.early, e)
	c.setting = "earlyRequestHeaders " + e.operation
	c.touched = true
}

func (c *routeCase) touchWithAuth(d dice) {
	if c.auth == nil || !c.auth.forwards {
		c.drawOwnAuth(d, pick(d, apiKeyAuth, basicAuth, jwtAuth))
		c.auth.forwards = true
	}
	c.reads = userHeader
	c.setting = c.auth.forwardField()
	c.touched = true
}

// drawHarmlessSettings adds settings that deserve no warning. Some have the name of the header that the policy
// reads, but in the other direction or on another rule.
func (c *routeCase) drawHarmlessSettings(d dice, allowsEarly bool) {
	const other = "x-unread"
	harmful := requestModifier
	opposite := responseModifier
	if c.reading == readsCost {
		harmful, opposite = opposite, harmful
	}
	candidates := []filter{
		drawFilter(d, harmful, edit{pick(d, opSet, opAdd, opRemove), other, "1"}),
		drawFilter(d, opposite, c.drawEdit(d, "1")),
		drawFilter(d, urlRewrite, edit{}),
		drawInjection(d, other),
	}
	for _, candidate := range candidates {
		repeats := slices.ContainsFunc(c.filters, func(f filter) bool { return f.kind == candidate.kind })
		if !repeats && d.oneIn(3) {
			c.filters = append(c.filters, candidate)
		}
	}
	if c.target == onRule && d.oneIn(2) {
		c.sibling = &filter{kind: harmful, edit: c.drawEdit(d, "1")}
	}
	if allowsEarly && d.oneIn(8) {
		c.early = append(c.early, edit{pick(d, opSet, opRemove), other + "-" + c.name, "1"})
	}
}

func (c *routeCase) noteSettings() {
	c.drawn = []string{"policy: " + string(c.reading), "policy: on the " + string(c.target)}
	for _, f := range c.filters {
		c.drawn = append(c.drawn, "filter: "+f.String())
	}
	if c.sibling != nil {
		c.drawn = append(c.drawn, "filter: on another rule")
	}
	for _, e := range c.early {
		c.drawn = append(c.drawn, "earlyRequestHeaders: "+e.operation)
	}
	if c.hasOwnAuth() {
		c.drawn = append(c.drawn, c.auth.labels()...)
	}
}

// kind groups the verdicts of similar cases.
func (c *routeCase) kind() string { return string(c.reading) + ": " + c.setting }
