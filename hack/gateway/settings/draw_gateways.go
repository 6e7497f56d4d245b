package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const routesPerSeed = 6

// plan is all that a seed determines.
type plan struct {
	seed    uint64
	start   layout
	subject gateway // has the routes of the cases
	cases   []*routeCase
	changes []change

	// keepsParameters says how the class is switched: by the field of its EnvoyProxy, or else by its parametersRef.
	keepsParameters bool

	drawn []string // for the tally
}

// layout is the class and its Gateways at one time. The first Gateway is always shop/edge.
type layout struct {
	merged   bool
	gateways []gateway
}

type gateway struct {
	namespace string
	name      string
	connected bool
	listeners []listener
	auth      *auth  // of its SecurityPolicy, if it has one
	probe     string // the name of the route and the policy that show whether its requests are counted
	target    target // of that policy
}

type listener struct {
	name        string
	hostname    string
	port        int
	secret      string // empty for HTTP
	lacksSecret bool
}

// target is the level to which a policy attaches.
type target string

const (
	onGateway target = "Gateway"
	onRoute   target = "route"
	onRule    target = "rule"
)

// dice makes the choices of one seed.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func drawPlan(seed uint64) *plan {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	p := &plan{seed: seed, keepsParameters: d.oneIn(2)}
	p.start.gateways = []gateway{p.drawGateway(d, "shop", "edge", 8000)}
	sharesPorts := false
	switch d.IntN(5) {
	case 0, 1:
		p.note("class: plain")
	case 2:
		p.start.merged = true
		p.note("class: merged, one Gateway")
	default:
		p.start.merged = true
		sharesPorts = p.drawNeighbor(d)
	}

	subject := &p.start.gateways[0]
	if !subject.connected {
		subject = &p.start.gateways[1]
	}
	if d.oneIn(3) {
		subject.auth = drawAuth(d, pick(d, apiKeyAuth, basicAuth, jwtAuth), onGateway)
		p.note(subject.auth.labels()...)
	}
	p.subject = *subject
	for i := range routesPerSeed {
		// Envoy Gateway rejects a ClientTrafficPolicy for an HTTP port that two Gateways share.
		c := drawCase(d, p.name(fmt.Sprint("route-", i)), subject.auth, !sharesPorts)
		p.cases = append(p.cases, c)
		p.note(c.drawn...)
	}
	p.markContestedHeaders()
	p.drawChanges(d)
	return p
}

// markContestedHeaders gives their own row in the tally to cases whose header is also in the claimToHeaders of another
// route. Envoy's JWT filter removes such a header on all routes of the listener, after other authentication has set it.
func (p *plan) markContestedHeaders() {
	contested := slices.ContainsFunc(p.cases, func(c *routeCase) bool { return c.auth.forwardsClaims() })
	if !contested && !p.subject.auth.forwardsClaims() {
		return
	}
	for _, c := range p.cases {
		if c.reads == userHeader && !c.auth.forwardsClaims() {
			c.setting += ", also in claimToHeaders of another route"
		}
	}
}

// drawNeighbor adds a second Gateway to the merged class, and returns whether it uses the ports of the first.
func (p *plan) drawNeighbor(d dice) bool {
	sharesPorts := !d.oneIn(3)
	ports := 8000
	if sharesPorts {
		p.note("class: merged, two Gateways on the same ports")
	} else {
		ports = 7000
		p.note("class: merged, two Gateways on different ports")
	}
	namespace := pick(d, "shop", "team")
	p.note("second Gateway: in the namespace " + namespace)
	p.start.gateways = append(p.start.gateways, p.drawGateway(d, namespace, p.name("side"), ports))

	connected := pick(d, "both", "both", "only the first", "only the second")
	p.note("in the pool: " + connected)
	p.start.gateways[0].connected = connected != "only the second"
	p.start.gateways[1].connected = connected != "only the first"
	return sharesPorts
}

// drawGateway returns a Gateway with at least three listeners, so that two changes leave one that works.
func (p *plan) drawGateway(d dice, namespace, name string, portBase int) gateway {
	g := gateway{namespace: namespace, name: name, connected: true}
	g.probe = p.name(fmt.Sprint("probe-", len(p.start.gateways)))
	g.target = pick(d, onGateway, onRoute, onRule)
	p.note("probe policy: on the " + string(g.target))

	ports := []int{80, 443, 443}
	for range d.IntN(3) {
		ports = append(ports, pick(d, 80, 80, 81, 444))
	}
	for i, j := range d.Perm(len(ports)) {
		l := newListener(fmt.Sprintf("%s-%d", g.probe, i), portBase+ports[j], ports[j] >= 443)
		g.listeners = append(g.listeners, l)
	}
	return g
}

func newListener(name string, port int, https bool) listener {
	l := listener{name: name, hostname: name + ".example", port: port}
	if https {
		l.secret = name
	}
	return l
}

// name returns a name that no other seed uses, so that a seed never finds the counters or routes of another.
func (p *plan) name(suffix string) string { return fmt.Sprintf("s%d-%s", p.seed, suffix) }

func (p *plan) owns(o object) bool { return strings.HasPrefix(o.name, p.name("")) }

func (p *plan) note(labels ...string) { p.drawn = append(p.drawn, labels...) }

func (p *plan) summary() string {
	parts := []string{p.start.class()}
	for _, c := range p.changes {
		parts = append(parts, c.label)
	}
	return strings.Join(parts, "; ")
}

func (l layout) class() string {
	switch {
	case !l.merged:
		return "plain class"
	case len(l.gateways) == 1:
		return "merged class"
	default:
		return "merged class with two Gateways"
	}
}

func (l layout) clone() layout {
	l.gateways = slices.Clone(l.gateways)
	for i := range l.gateways {
		l.gateways[i].listeners = slices.Clone(l.gateways[i].listeners)
	}
	return l
}

// served returns the Gateways that have an Envoy in the bed.
func (l layout) served() []gateway {
	if l.merged {
		return l.gateways
	}
	return l.gateways[:1]
}

// working returns the listeners that accept requests.
func (g gateway) working() []listener {
	return slices.DeleteFunc(slices.Clone(g.listeners), func(l listener) bool { return l.lacksSecret })
}
