package attach

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// warnings makes a plan, and returns a line for each warning of the policy.
func (w *world) warnings() string {
	var lines []string
	for _, a := range w.plan().Policies[types.NamespacedName{Namespace: "shop", Name: "p"}].Ancestors {
		for _, warning := range a.Warnings {
			lines = append(lines, warning.Reason+": "+warning.Message)
		}
	}
	return strings.Join(lines, "\n")
}

// setting adds an object that is given as "KIND FIELDS-OF-SPEC".
func (w *world) setting(text string) {
	kind, spec, _ := strings.Cut(text, " ")
	w.Settings[kind] = with(w, w.Settings[kind], SettingOf, fmt.Sprintf(`{kind: %s, metadata: {namespace: shop, name: s%d}, spec: {%s}}`, kind, len(w.Settings[kind].Items), spec))
}

func TestWhatAPolicyReadsIsComparedWithTheGateway(t *testing.T) {
	const (
		plan, key, token = "request.headers['x-plan']", "request.headers['x-api-key']", "request.headers['authorization']"
		cost             = "int(response.headers['x-cost'])"

		setsPlan  = "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-Plan, value: free}]}}]"
		hidesCost = "filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {remove: [X-Cost]}}]"
		injects   = "filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: s0}}]"

		ofRoute, ofRule = "targetRefs: [{kind: HTTPRoute, name: cart}], ", "targetRefs: [{kind: HTTPRoute, name: cart, sectionName: pay}], "
		ofGateway       = "targetRefs: [{kind: Gateway, name: envoy}], "
		ofHTTPS         = "targetRefs: [{kind: Gateway, name: envoy, sectionName: https}], "
		sanitizes       = "apiKeyAuth: {sanitize: true, extractFrom: [{headers: [X-API-Key]}, {params: [key]}]}"
		claimsPlan      = "jwt: {providers: [{claimToHeaders: [{header: x-plan, claim: plan}]}]}"
		removesEarly    = "ClientTrafficPolicy " + ofGateway + "headers: {earlyRequestHeaders: {remove: [x-plan]}}"
	)
	verifies := []string{"SecurityPolicy " + ofGateway + claimsPlan}
	for name, tc := range map[string]struct {
		gateway, target string // the defaults are envoy and the route cart
		reads           string // an expression
		rule            string // fields of the second rule, pay
		settings        []string
		want            string // a regular expression for a part of the only warning; "" for none
	}{
		"a header that the route sets":    {reads: plan, rule: setsPlan, want: `ValueChanged: limit l reads request.headers..x-plan.., but .*rules.1. of HTTPRoute shop/cart.*earlyRequestHeaders`},
		"the same at Istio":               {gateway: "istio", reads: plan, rule: setsPlan, want: "or a claim instead$"},
		"a policy of the Gateway":         {target: "Gateway/envoy", reads: plan, rule: setsPlan, want: "x-plan"},
		"a policy of another rule":        {target: "HTTPRoute/cart/browse", reads: plan, rule: setsPlan},
		"a filter of a backend":           {reads: plan, rule: "backendRefs: [{name: app, " + setsPlan + "}]", want: "x-plan"},
		"another header":                  {reads: key, rule: setsPlan},
		"a header that the route removes": {reads: plan, rule: strings.Replace(setsPlan, "set: [{name: X-Plan, value: free}]", "remove: [x-plan]", 1)},
		"a key for the backend":           {reads: token, rule: strings.Replace(setsPlan, "X-Plan", "Authorization", 1)},
		"the remedy for a forged header":  {reads: plan, rule: setsPlan, settings: []string{removesEarly}},
		"a header that is only removed":   {reads: plan, settings: []string{removesEarly}, want: "always empty"},
		"removed, and set by a claim":     {reads: plan, settings: []string{removesEarly, "SecurityPolicy " + ofRule + claimsPlan}},
		"removed, and perhaps set by Lua": {reads: plan, settings: []string{removesEarly, "EnvoyExtensionPolicy " + ofRoute}},
		"set by a claim in all rules":     {reads: plan, settings: []string{"SecurityPolicy " + ofRoute + claimsPlan}},
		"set by a claim in one rule":      {reads: plan, settings: []string{"SecurityPolicy " + ofRule + claimsPlan}, want: `does not set it for spec.rules.0.`},

		"removed at one listener":                   {reads: plan, rule: setsPlan, settings: []string{strings.Replace(removesEarly, ofGateway, ofHTTPS, 1)}, want: "at the listener http sets it"},
		"set by a claim at one listener":            {reads: plan, settings: []string{"SecurityPolicy " + ofHTTPS + claimsPlan}, want: "does not set it for .* at the listener http through"},
		"the route's policy replaces the Gateway's": {reads: plan, settings: append(verifies, "SecurityPolicy "+ofRoute+"cors: {}"), want: "shop/s0 does not set it"},
		"removed by a prefix": {
			reads: key, want: "always empty",
			settings: []string{"ClientTrafficPolicy " + ofGateway + "headers: {earlyRequestHeaders: {removeOnMatch: [{type: Prefix, value: X-API-}]}}"},
		},
		"dropped for its underscore": {
			reads: "request.headers['api_key']", want: "always empty",
			settings: []string{"ClientTrafficPolicy " + ofGateway + "headers: {withUnderscoresAction: DropHeader}"},
		},
		"set by a claim in another rule": {
			target: "HTTPRoute/cart/browse", reads: plan, want: "shop/s1 sets it from a claim for other routes",
			settings: []string{"SecurityPolicy " + ofRoute + "basicAuth: {forwardUsernameHeader: x-plan}", "SecurityPolicy " + ofRule + claimsPlan},
		},
		"set for only one of two issuers": {
			gateway: "istio", reads: plan, want: "shop/s1 accepts tokens of an issuer",
			settings: []string{"RequestAuthentication jwtRules: [{outputClaimToHeaders: [{header: x-plan}]}]", "RequestAuthentication jwtRules: [{}]"},
		},

		"a hidden cost":          {reads: cost, rule: hidesCost, want: "response.headers..x-cost.*lateResponseHeaders"},
		"an injected credential": {reads: token, rule: injects, settings: []string{"HTTPRouteFilter credentialInjection: {overwrite: true}"}, want: "HTTPRouteFilter shop/s0 replaces it"},
		"without overwrite":      {reads: token, rule: injects, settings: []string{"HTTPRouteFilter credentialInjection: {}"}},
		"injected at a backend":  {reads: token, rule: "backendRefs: [{name: app, " + injects + "}]", settings: []string{"HTTPRouteFilter credentialInjection: {overwrite: true}"}},

		"a sanitized key":            {reads: key, settings: []string{"SecurityPolicy " + ofGateway + sanitizes}, want: "SecurityPolicy shop/s0 .*forwardClientIDHeader"},
		"a sanitized parameter":      {reads: "request.query['key']", settings: []string{"SecurityPolicy " + ofRoute + sanitizes}, want: "request.query"},
		"selected by a label":        {reads: key, settings: []string{"SecurityPolicy targetSelectors: [{kind: HTTPRoute, matchLabels: {team: a}}], " + sanitizes}, want: "sanitize"},
		"not selected":               {reads: key, settings: []string{"SecurityPolicy targetSelectors: [{kind: HTTPRoute, matchLabels: {team: b}}], " + sanitizes}},
		"replaced by the route's":    {reads: key, settings: []string{"SecurityPolicy " + ofGateway + sanitizes, "SecurityPolicy " + ofRoute + claimsPlan}},
		"merged with the route's":    {reads: key, settings: []string{"SecurityPolicy " + ofGateway + sanitizes, "SecurityPolicy " + ofRoute + "mergeType: JSONMerge"}, want: "sanitize"},
		"not for Istio":              {gateway: "istio", reads: key, settings: []string{"SecurityPolicy " + ofRoute + sanitizes}},
		"a token that Istio removes": {gateway: "istio", reads: token, settings: []string{"RequestAuthentication jwtRules: [{}]"}, want: "forwardOriginalToken"},
		"a token that it forwards":   {gateway: "istio", reads: token, settings: []string{"RequestAuthentication jwtRules: [{forwardOriginalToken: true}]"}},
		"for other pods":             {gateway: "istio", reads: token, settings: []string{"RequestAuthentication selector: {matchLabels: {app: a}}, jwtRules: [{}]"}},

		"spaces in a scope":         {reads: "jwt['scope'].split(' ')[0]", settings: verifies, want: "looks for spaces in jwt..scope.., but Envoy Gateway"},
		"the remedy for spaces":     {reads: "jwt['scope'].split(',')[0]", settings: verifies},
		"a claim that Istio leaves": {gateway: "istio", reads: "jwt['scp'].split(' ')[0]", settings: []string{"RequestAuthentication jwtRules: [{}]"}},
		"claims without tokens":     {reads: "jwt['sub']", want: "Unsupported: at Gateway shop/envoy, limit l reads jwt.*add a SecurityPolicy with jwt"},
		"tokens in one rule":        {reads: "jwt['sub']", settings: []string{"SecurityPolicy " + ofRule + claimsPlan}},
		"a claim that it splits": {
			gateway: "istio", reads: "jwt['scp'].split(' ')[0]", settings: []string{"RequestAuthentication jwtRules: [{spaceDelimitedClaims: [scp]}]"}, want: "Istio puts commas",
		},
		"a rule at Traefik": {gateway: "traefik", reads: "route.rule", want: "Unsupported: limit l reads route.rule"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.Routes[KindHTTPRoute] = with(w, w.Routes[KindHTTPRoute], RouteOf, fmt.Sprintf(`{kind: HTTPRoute, metadata: {namespace: shop, name: cart, labels: {team: a}},
				spec: {parentRefs: [{name: %s}], rules: [{name: browse, backendRefs: [{name: app}]}, {name: pay, %s}]},
				status: {parents: [{parentRef: {name: %[1]s}, conditions: [{type: Accepted, status: "True"}]}]}}`, cmp.Or(tc.gateway, "envoy"), tc.rule))
			for _, text := range tc.settings {
				w.setting(text)
			}
			l := &w.policy(cmp.Or(tc.target, "HTTPRoute/cart")).Spec.Limits[0]
			if tc.reads == cost {
				l.Cost = new(v1alpha1.Expression(cost))
			} else {
				l.Key = []v1alpha1.Expression{v1alpha1.Expression(tc.reads)}
			}
			if readsOf(l, nil).lookups == nil {
				t.Fatalf("%s does not compile", tc.reads)
			}
			got := w.warnings()
			if (got == "") != (tc.want == "") || strings.Contains(got, "\n") || !regexp.MustCompile(tc.want).MatchString(got) {
				t.Errorf("the warnings are %q, want %q", got, tc.want)
			}
		})
	}
}

func TestAHeaderThatOnlyOneGatewayOfARouteSets(t *testing.T) {
	w := newWorld(t)
	w.rawRoute("cart", `spec: {parentRefs: [{name: envoy}, {name: istio}], rules: [{backendRefs: [{name: app}]}]}, status: {parents: [
		{parentRef: {name: envoy}, conditions: [{type: Accepted, status: "True"}]}, {parentRef: {name: istio}, conditions: [{type: Accepted, status: "True"}]}]}`)
	w.setting("SecurityPolicy targetRefs: [{kind: Gateway, name: envoy}], basicAuth: {forwardUsernameHeader: x-user}")
	w.policy("HTTPRoute/cart").Spec.Limits[0].Key = []v1alpha1.Expression{"request.headers['x-user']"}
	if got := w.warnings(); strings.Count(got, "does not set it") != 1 {
		t.Errorf("the warnings are %q", got)
	}
}

func TestTheSettingsOfAListenerSet(t *testing.T) {
	const ofSet = "targetRefs: [{kind: ListenerSet, name: site}], "
	w := newWorld(t)
	w.listenerSet("site", "envoy", 8080, "True")
	w.route("cart", false, "kind: ListenerSet, name: site")
	w.setting("SecurityPolicy targetRefs: [{kind: Gateway, name: envoy}], basicAuth: {forwardUsernameHeader: x-user}")
	w.setting("SecurityPolicy " + ofSet + "jwt: {providers: [{}]}")
	w.policy("HTTPRoute/cart").Spec.Limits[0].Key = []v1alpha1.Expression{"request.headers['x-user']", "jwt['sub']"}
	if got := w.warnings(); !strings.Contains(got, "at the listener shop/site/web") || strings.Contains(got, "\n") {
		t.Errorf("the warnings are %q, want only one about the header", got)
	}
}

func TestGatewaysThatAreDeployedByHand(t *testing.T) {
	w := newWorld(t)
	deploy := func(name string) {
		w.Gateways = with(w, w.Gateways, GatewayOf, `{kind: Gateway, metadata: {namespace: shop, name: `+name+`}, spec: {gatewayClassName: istio,
			addresses: [{type: Hostname, value: ingress.shop.svc.cluster.local}], listeners: [{name: http, port: 80, protocol: HTTP}]}}`)
	}
	deploy("istio")
	w.route("cart", false, "name: istio")
	w.setting("RequestAuthentication selector: {matchLabels: {istio: ingress}}, jwtRules: [{}]")
	w.policy("HTTPRoute/cart").Spec.Limits[0].Key = []v1alpha1.Expression{"jwt['sub']"}
	if got := w.warnings(); got != "" {
		t.Errorf("with a selector that may match its pods, the warnings are %q", got)
	}
	deploy("second")
	if got := w.warnings(); !strings.Contains(got, "has the same pods as Gateway shop/second") {
		t.Errorf("with shared pods, the warnings are %q", got)
	}
}

func TestUnreadableSettingsAreReported(t *testing.T) {
	w := newWorld(t)
	w.Settings[KindSecurityPolicy] = Objects[Setting]{Problem: forbidden}
	for target, want := range map[string]bool{"Gateway/envoy": true, "Gateway/istio": false} {
		w.policy(target)
		if got := w.warnings(); strings.Contains(got, "no permission") != want {
			t.Errorf("%s has the warnings %q", target, got)
		}
	}
}

func TestALimitWithWaitNeedsMaxWait(t *testing.T) {
	w := newWorld(t)
	w.policy("Gateway/envoy").Spec.Limits[0].Wait = &v1alpha1.Wait{}
	if got := w.warnings(); !strings.HasPrefix(got, "CannotWait: limit l has wait") {
		t.Errorf("without maxWait, the warnings are %q", got)
	}
	w.Pools[0].Spec.Gateways[0].MaxWait = "5s"
	if got := w.warnings(); got != "" {
		t.Errorf("with maxWait, the warnings are %q", got)
	}
}

func TestAWrittenDenyNeedsAGatewayThatFailsClosed(t *testing.T) {
	const deny, exact = v1alpha1.OnUnreachableDeny, v1alpha1.SharingExact
	written := v1alpha1.Limit{Sharing: exact, OnUnreachable: deny}
	for name, c := range map[string]struct {
		gateway   string
		limit     v1alpha1.Limit
		defaults  v1alpha1.LimitDefaults
		onFailure v1alpha1.OnFailure
		warns     bool
	}{
		"Envoy Gateway":          {gateway: "envoy", limit: written, warns: true},
		"Istio":                  {gateway: "istio", limit: written, onFailure: v1alpha1.OnFailureAdmit, warns: true},
		"the pool's default":     {gateway: "envoy", limit: v1alpha1.Limit{Sharing: exact}, defaults: v1alpha1.LimitDefaults{OnUnreachable: deny}, warns: true},
		"a closed Gateway":       {gateway: "envoy", limit: written, onFailure: v1alpha1.OnFailureDeny},
		"Traefik":                {gateway: "traefik", limit: written},
		"a trial":                {gateway: "envoy", limit: v1alpha1.Limit{Sharing: exact, OnUnreachable: deny, Mode: v1alpha1.ModeShadow}},
		"a trial by default":     {gateway: "envoy", limit: written, defaults: v1alpha1.LimitDefaults{Mode: v1alpha1.ModeShadow}},
		"the default with slots": {gateway: "envoy", limit: v1alpha1.Limit{InFlight: &v1alpha1.InFlight{}}},
	} {
		w := newWorld(t)
		w.Pools[0].Spec.Defaults = &c.defaults
		for i := range w.Pools[0].Spec.Gateways {
			w.Pools[0].Spec.Gateways[i].OnFailure = c.onFailure
		}
		c.limit.Name = "paid"
		w.route("cart", true, "name: "+c.gateway)
		w.policy("HTTPRoute/cart").Spec.Limits[0] = c.limit
		want := "FailsOpen: limit paid has onUnreachable: Deny, but Gateway shop/" + c.gateway +
			" admits all requests while no enforcer answers: set onFailure: Deny for it in spec.gateways of EnforcerPool default"
		if got := w.warnings(); c.warns && got != want || !c.warns && got != "" {
			t.Errorf("%s has the warnings %q", name, got)
		}
	}
}
