package main

import "fmt"

const (
	gatewayGroup = "gateway.networking.k8s.io"
	envoyGroup   = "gateway.envoyproxy.io"
	className    = "eg"
	ruleName     = "main"
	nameLabel    = "name" // for targetSelectors

	// probeLimit is above 2, so that a request that counts twice changes the answers.
	probeLimit = 3

	probeHeader  = "x-probe"  // the key of a probe policy
	caseHeader   = "x-case"   // selects the limit of one case, also in a policy of the whole Gateway
	clientHeader = "x-client" // the key, unless the case is about the key
	earlyMark    = "x-early"  // shows at the backend that the ClientTrafficPolicy is in force
)

type (
	fields = map[string]any
	list   = []any
)

// object is a Kubernetes object, without the fields that follow from its kind.
type object struct {
	kind      string
	namespace string
	name      string
	body      fields
}

func newObject(kind, namespace, name string, spec fields) object {
	return object{kind, namespace, name, fields{"spec": spec}}
}

func secret(namespace, name string, data fields) object {
	return object{"Secret", namespace, name, fields{"stringData": data}}
}

func targetRef(t target, name string) fields {
	ref := fields{"group": gatewayGroup, "kind": "HTTPRoute", "name": name}
	switch t {
	case onGateway:
		ref["kind"] = "Gateway"
	case onRule:
		ref["sectionName"] = ruleName
	}
	return ref
}

// classObjects returns the class and its parameters.
func (p *plan) classObjects(merged bool) []object {
	const namespace, name = "envoy-gateway-system", "parameters"
	var ref any // null removes the field
	if merged || p.keepsParameters {
		ref = fields{"group": envoyGroup, "kind": "EnvoyProxy", "namespace": namespace, "name": name}
	}
	return []object{
		newObject("EnvoyProxy", namespace, name, fields{"mergeGateways": merged || !p.keepsParameters}),
		newObject("GatewayClass", "", className, fields{"parametersRef": ref}),
	}
}

func (l layout) pool() object {
	var connected list
	for _, g := range l.gateways {
		if g.connected {
			connected = append(connected, fields{"namespace": g.namespace, "name": g.name})
		}
	}
	return newObject("EnforcerPool", "sluice-system", "default", fields{"gateways": connected})
}

func (g gateway) object() object {
	var listeners list
	for _, l := range g.listeners {
		entry := fields{"name": l.name, "hostname": l.hostname, "port": l.port, "protocol": "HTTP"}
		if l.secret != "" {
			entry["protocol"] = "HTTPS"
			entry["tls"] = fields{"certificateRefs": list{fields{"name": l.secret}}}
		}
		listeners = append(listeners, entry)
	}
	return newObject("Gateway", g.namespace, g.name, fields{"gatewayClassName": className, "listeners": listeners})
}

// probeObjects returns a plain route and its policy, and the Gateway's SecurityPolicy.
// All Gateways use the same path and rule, so only the Gateway and the route tell their requests apart.
func (g gateway) probeObjects() []object {
	limit := fields{
		"name":    "probe",
		"when":    list{header(probeHeader) + " != ''"},
		"key":     list{header(probeHeader)},
		"rate":    daily(probeLimit),
		"sharing": "Exact",
	}
	all := []object{g.route(g.probe, rule(ruleName, "/probe")), g.policy(g.probe, g.target, limit)}
	if g.auth != nil {
		all = append(all, g.auth.objects(g.namespace, g.probe+"-auth", g.name)...)
	}
	return all
}

func (g gateway) route(name string, rules ...any) object {
	return newObject("HTTPRoute", g.namespace, name, fields{"parentRefs": list{fields{"name": g.name}}, "rules": rules})
}

// policy returns a policy for the Gateway, or for the route of the same name.
func (g gateway) policy(name string, t target, limits ...any) object {
	ref := targetRef(t, name)
	if t == onGateway {
		ref = targetRef(t, g.name)
	}
	return newObject("RateLimitPolicy", g.namespace, name, fields{"targetRefs": list{ref}, "limits": limits})
}

func rule(name, path string) fields {
	return fields{
		"name":        name,
		"matches":     list{fields{"path": fields{"value": path}}},
		"backendRefs": list{backendRef()},
	}
}

func backendRef() fields { return fields{"group": envoyGroup, "kind": "Backend", "name": "app"} }

func header(name string) string { return fmt.Sprintf("request.headers['%s']", name) }

// daily returns a rate that refills nothing while a seed runs.
func daily(requests int) fields { return fields{"requests": requests, "per": "24h"} }

// earlyPolicy returns the ClientTrafficPolicy that the cases share, if one of them needs it.
func (p *plan) earlyPolicy() []object {
	var edits []edit
	for _, c := range p.cases {
		edits = append(edits, c.early...)
	}
	if len(edits) == 0 {
		return nil
	}
	edits = append(edits, edit{opSet, earlyMark, p.name("early")})
	return []object{newObject("ClientTrafficPolicy", p.subject.namespace, p.name("early"), fields{
		"targetRefs": list{targetRef(onGateway, p.subject.name)},
		"headers":    fields{"earlyRequestHeaders": modifier(edits...)},
	})}
}

func (c *routeCase) objects(g gateway) []object {
	var all []object
	ruleFilters := list{}
	backendFilters := list{}
	for _, f := range c.filters {
		if f.kind == injection {
			all = append(all, f.injectionObjects(g.namespace, c.name)...)
		}
		if f.onBackend {
			backendFilters = append(backendFilters, f.spec(c.name))
		} else {
			ruleFilters = append(ruleFilters, f.spec(c.name))
		}
	}
	if c.hasOwnAuth() {
		all = append(all, c.auth.objects(g.namespace, c.name, c.name)...)
	}

	backend := backendRef()
	backend["filters"] = backendFilters
	main := rule(ruleName, "/"+c.name)
	main["filters"] = ruleFilters
	main["backendRefs"] = list{backend}
	rules := list{main}
	if c.sibling != nil {
		sibling := rule("sibling", "/sibling/"+c.name)
		sibling["filters"] = list{c.sibling.spec(c.name)}
		rules = list{sibling, main}
	}
	return append(all, g.route(c.name, rules...), g.policy(c.name, c.target, c.limit(), c.canaryLimit()))
}

func (c *routeCase) limit() fields {
	when := list{fmt.Sprintf("%s == '%s'", header(caseHeader), c.name)}
	limit := fields{"name": "tested", "key": list{header(clientHeader)}, "rate": daily(freeLimit), "sharing": "Exact"}
	switch c.reading {
	case readsKey:
		limit["key"] = list{header(c.reads)}
	case readsOverride:
		isPro := fmt.Sprintf("%s == '%s'", header(c.reads), proPlan)
		limit["overrides"] = list{fields{"when": list{isPro}, "rate": daily(proLimit)}}
	case readsCost:
		limit["cost"] = fmt.Sprintf("int(response.headers['%s'])", c.reads)
		limit["rate"] = daily(costBudget)
	case readsClaim:
		when = append(when, c.condition)
	}
	limit["when"] = when
	return limit
}

// canaryLimit shows that the policy is in force, and leaves the counters of the tested limit alone.
func (c *routeCase) canaryLimit() fields {
	when := fmt.Sprintf("%s == '%s'", header(caseHeader), c.canary())
	return fields{"name": "canary", "when": list{when}, "rate": daily(1), "sharing": "Exact"}
}

func (c *routeCase) canary() string { return c.name + "-canary" }
