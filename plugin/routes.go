package plugin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/request"
)

// attachment is the Gateway, route or rule that a command asks about.
type attachment struct {
	kind, namespace, name, rule string // the namespace may be unknown
	gateway                     string // of a route: NAMESPACE/NAME, or NAME in the route's namespace, or "" if unknown
	anyGateway                  bool   // the command needs no Gateway
	words                       *wording
}

// parseTarget reads KIND/NAME or KIND/NAME/RULE. Like kubectl, it accepts the kind in any case, in the plural and with its group.
func parseTarget(text, namespace, gateway string, words *wording) (*attachment, error) {
	parts := strings.Split(text, "/")
	kind, _, _ := strings.Cut(strings.ToLower(parts[0]), ".")
	a := &attachment{kind: request.RouteKind(strings.TrimSuffix(kind, "s")), namespace: namespace, gateway: gateway, words: words}
	if kind == "gateway" || kind == "gateways" || kind == "gtw" {
		a.kind = request.Gateway
	}
	switch {
	case a.kind == "" || len(parts) < 2 || len(parts) > 3 || slices.Contains(parts, "") || strings.Contains(text, ":"):
		return nil, fmt.Errorf("%s: write gateway/NAME, httproute/NAME, grpcroute/NAME or httproute/NAME/RULE%s", text, words.andNamespace)
	case a.kind == request.Gateway && (len(parts) == 3 || gateway != ""):
		return nil, fmt.Errorf("%s: a Gateway has no rules, and needs no %s: write gateway/NAME%s", text, words.gateway, words.andNamespace)
	case strings.Count(gateway, "/") > 1 || strings.Contains(gateway, ":"):
		return nil, fmt.Errorf("%s %s: write NAMESPACE/NAME", words.gateway, gateway)
	}
	a.name = parts[1]
	a.rule = strings.Join(parts[2:], "")
	return a, nil
}

// IsTarget reports whether a text names a Gateway, a route or a rule, as Question.Target does.
func IsTarget(text string) bool {
	_, err := parseTarget(text, "", "", ofFlags)
	return err == nil
}

// String returns KIND/NAME.
func (a *attachment) String() string { return strings.ToLower(a.kind) + "/" + a.name }

// route returns the route of the attachment's requests.
func (a *attachment) route() *request.Route {
	if a.kind == request.Gateway {
		return &request.Route{Gateway: a.namespace + "/" + a.name}
	}
	r := &request.Route{Gateway: a.gateway, Kind: a.kind, Namespace: a.namespace, Name: a.name, Rule: a.rule}
	if r.Gateway != "" && !strings.Contains(r.Gateway, "/") {
		r.Gateway = a.namespace + "/" + r.Gateway
	}
	return r
}

// lacksGateway reports whether the attachment is a route whose Gateway must be found.
func (a *attachment) lacksGateway() bool {
	return a.kind != request.Gateway && a.gateway == "" && !a.anyGateway
}

// complete finds the namespace and the Gateway without an API server, from the targets of policies. If only one Gateway has
// policies, it assumes that one.
func (a *attachment) complete(policies []report.Policy) error {
	var namespaces, gateways []string
	for i := range policies {
		p := &policies[i]
		for _, t := range p.Targets {
			if t == a.String() || strings.HasPrefix(t, a.String()+"/") {
				namespaces = append(namespaces, p.Namespace)
			}
			if name, ok := strings.CutPrefix(t, "gateway/"); ok {
				gateways = append(gateways, p.Namespace+"/"+name)
			}
		}
	}
	namespaces = distinct(namespaces)
	switch {
	case a.namespace != "":
	case len(namespaces) == 0:
		return fmt.Errorf("no policy targets %s: correct the name, or add its namespace %s", a, a.words.withNamespace)
	case len(namespaces) > 1:
		return fmt.Errorf("policies in the namespaces %s target %s: select one %s", strings.Join(namespaces, ", "), a, a.words.withNamespace)
	default:
		a.namespace = namespaces[0]
	}
	return a.selectGateway(gateways, "the Gateways %s have policies")
}

// selectGateway gives a route without a Gateway the only one of a list. The format describes a longer list.
func (a *attachment) selectGateway(gateways []string, format string) error {
	gateways = distinct(gateways)
	switch {
	case !a.lacksGateway():
	case len(gateways) > 1:
		return fmt.Errorf("%s: %s: select one %s", a, fmt.Sprintf(format, strings.Join(gateways, ", ")), a.words.withGateway)
	case len(gateways) == 1:
		a.gateway = gateways[0]
	}
	return nil
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

// attach implements pools.
func (d *direct) attach(ctx context.Context, a *attachment) ([]enforcer, error) {
	enforcers := d.all(true)
	state, err := askOne[report.State](ctx, enforcers, http.MethodGet, "/v1/state", nil)
	if err != nil {
		return nil, err
	}
	return enforcers, a.complete(state.Policies)
}

// attach implements pools. It reads the Gateway of a route from its parentRefs.
func (c *cluster) attach(ctx context.Context, a *attachment) ([]enforcer, error) {
	a.namespace = c.namespace
	if a.lacksGateway() {
		if err := c.findGateway(ctx, a); err != nil {
			return nil, err
		}
	}
	return c.enforcers(ctx, c.poolOf(ctx, a), true)
}

// findGateway reads a route, and sets its Gateway.
func (c *cluster) findGateway(ctx context.Context, a *attachment) error {
	var route struct { // the fields that both kinds have
		Spec struct {
			gatewayv1.CommonRouteSpec
			Rules []struct{ Name string }
		}
	}
	if err := c.get(ctx, &route, nil, "apis", gatewayv1.GroupName, "v1/namespaces", a.namespace, strings.ToLower(a.kind)+"s", a.name); err != nil {
		return fmt.Errorf("%s %s/%s: %w: correct its name or namespace, or name its Gateway with --gateway", a.kind, a.namespace, a.name, err)
	}
	if a.rule != "" && !slices.Contains(route.Spec.Rules, struct{ Name string }{a.rule}) {
		return fmt.Errorf("%s %s/%s has no rule with the name %s: write one of spec.rules[].name", a.kind, a.namespace, a.name, a.rule)
	}
	var gateways []string
	for _, p := range route.Spec.ParentRefs {
		if ptr.Deref(p.Kind, request.Gateway) == request.Gateway && ptr.Deref(p.Group, gatewayv1.GroupName) == gatewayv1.GroupName {
			gateways = append(gateways, cmp.Or(string(ptr.Deref(p.Namespace, "")), a.namespace)+"/"+string(p.Name))
		}
	}
	return a.selectGateway(gateways, "it belongs to the Gateways %s")
}

// poolOf returns the pool of --pool, or else the pool of the Gateway. A team may not read pools, so the pool of a policy with
// the target comes next. Errors are ignored, because the default pool remains.
func (c *cluster) poolOf(ctx context.Context, a *attachment) string {
	if c.defaultPool != v1alpha1.DefaultPool {
		return c.defaultPool
	}
	var pools v1alpha1.EnforcerPoolList
	_ = c.get(ctx, &pools, nil, apiPath, "namespaces", c.pools, "enforcerpools")
	for i := range pools.Items {
		for _, g := range pools.Items[i].Spec.Gateways {
			if g.Namespace+"/"+g.Name == a.route().Gateway {
				return pools.Items[i].Name
			}
		}
	}
	var policies v1alpha1.RateLimitPolicyList
	_ = c.get(ctx, &policies, nil, apiPath, "namespaces", c.namespace, "ratelimitpolicies")
	for i := range policies.Items {
		for _, t := range policies.Items[i].Spec.TargetRefs {
			if string(t.Kind) == a.kind && string(t.Name) == a.name {
				return policies.Items[i].Pool()
			}
		}
	}
	return c.defaultPool
}

// domainText describes a domain in a sentence.
func domainText(domain string) string {
	r, ok := request.ParseRoute(domain)
	switch {
	case !ok:
		return "domain " + domain
	case r.Kind == "":
		return "Gateway " + r.Gateway
	}
	text := fmt.Sprintf("%s %s/%s", r.Kind, r.Namespace, r.Name)
	if r.Rule != "" {
		text = fmt.Sprintf("rule %s of %s", r.Rule, text)
	}
	if r.Gateway != "" {
		text += " at Gateway " + r.Gateway
	}
	return text
}

// domainCell describes a domain in a table: for a route, as KIND/NAMESPACE/NAME and its rule.
func domainCell(domain string) string {
	if !request.IsRouteDomain(domain) {
		return domain
	}
	gateway, paths := request.SplitRouteDomain(domain)
	return cmp.Or(strings.ReplaceAll(paths, ":", " or "), "gateway/"+gateway)
}

// hiddenText says that an answer lacks the limits of other namespaces. With 0 hidden limits, it returns "".
func hiddenText(hidden int) string {
	if hidden == 0 {
		return ""
	}
	return fmt.Sprintf("Limits of other namespaces are left out (%d), and may deny the request. The Role %s shows them.\n", hidden, v1alpha1.ObserverAccount)
}
