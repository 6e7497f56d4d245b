package gatewayapi

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

var (
	seed   = flag.Uint64("seed", 1, "seed of the generated routes")
	amount = flag.Int("routes", 48, "number of generated routes")
)

// gateways are those of testdata/gateways.yaml. A load balancer is in front of the last one.
var gateways = []string{"direct", "inner", "balanced"}

// route is a generated HTTPRoute with a policy: each address may call PATH/buy at the host shop.example twice.
type route struct {
	name, path string
	parents    []string
	filters    []string // names of Middlewares, or YAML
	chains     string   // YAML
	cause      string   // the reason if its policy cannot be Ready
	renamed    bool
}

// The filters that routes can have beside their hook. The first ones change what its policy reads.
var (
	changing = []string{
		"{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}", "{type: URLRewrite, urlRewrite: {hostname: app.example}}", "prefix",
	}
	harmless = []string{"{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-Other, value: a}]}}", "allow", "compress"}
)

func generate(r *rand.Rand, number int) *route {
	out := &route{name: fmt.Sprint("r", number), path: fmt.Sprint("/r", number), renamed: r.IntN(4) == 0}
	for _, i := range r.Perm(len(gateways))[:1+r.IntN(len(gateways))] {
		out.parents = append(out.parents, gateways[i])
	}
	hook := "sluice-" + out.name
	out.filters = []string{hook, changing[r.IntN(len(changing))], harmless[0], harmless[1+r.IntN(2)]}
	if r.IntN(10) == 0 {
		out.filters = out.filters[1:]
		out.cause = v1alpha1.ReasonFilterMissing
	}
	r.Shuffle(len(out.filters), func(i, j int) { out.filters[i], out.filters[j] = out.filters[j], out.filters[i] })
	if slices.IndexFunc(out.filters, func(f string) bool { return slices.Contains(changing, f) }) < slices.Index(out.filters, hook) {
		out.cause = v1alpha1.ReasonFilterOrder
	}
	for depth := range r.IntN(3) {
		out.chain(r, fmt.Sprint(out.name, "-chain-", depth))
	}
	return out
}

// chain replaces some adjacent Middlewares among the filters by a chain of them.
func (r *route) chain(random *rand.Rand, name string) {
	isFilter := func(f string) bool { return f[0] == '{' }
	from := slices.IndexFunc(r.filters, func(f string) bool { return !isFilter(f) })
	to := from + 1
	for to < len(r.filters) && !isFilter(r.filters[to]) && random.IntN(4) > 0 {
		to++
	}
	r.chains += fmt.Sprintf("---\n{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {name: %s, namespace: shop}, spec: {chain: {middlewares: [{name: %s}]}}}\n",
		name, strings.Join(r.filters[from:to], "}, {name: "))
	r.filters = slices.Replace(r.filters, from, to, name)
}

func (r *route) manifest() string {
	filters := slices.Clone(r.filters)
	for i, f := range filters {
		if f[0] != '{' {
			filters[i] = "{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: " + f + "}}"
		}
	}
	return r.chains + fmt.Sprintf(`---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s, namespace: shop}, spec: {parentRefs: [{name: %s}], rules: [
  {matches: [{path: {value: %s}}], filters: [%s], backendRefs: [{group: traefik.io, kind: TraefikService, name: app@file}]}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: %[1]s, namespace: shop}, spec: {
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}], limits: [{name: orders, key: [source.address], rate: {requests: 2, per: 24h},
  when: ["request.path == '%[3]s/buy'", "request.host == 'shop.example'", "request.method == 'GET'"]}]}}
`, r.name, strings.Join(r.parents, "}, {name: "), r.path, strings.Join(filters, ", "))
}

// generatedRoutes checks that each route is limited as its policies say, unless their status names the cause.
func (w *world) generatedRoutes() {
	random := rand.New(rand.NewPCG(*seed, 0))
	var sound, faulty []*route
	for i := range *amount {
		if r := generate(random, i); r.cause == "" {
			sound = append(sound, r)
		} else {
			faulty = append(faulty, r)
		}
	}
	w.stage.Say("seed %d: %d sound routes, and then %d with a fault", *seed, len(sound), len(faulty))
	w.applyRoutes(sound)
	w.checkRoutes(sound, true)

	w.stage.Say("routes are renamed, and keep their filters")
	renamed := slices.DeleteFunc(slices.Clone(sound), func(r *route) bool { return !r.renamed })
	deletion := []string{"delete", "-n", "shop", "--wait=false"}
	for _, r := range renamed {
		deletion = append(deletion, "httproute/"+r.name, "rlp/"+r.name)
		r.name += "-new"
	}
	w.applyRoutes(renamed)
	w.kubectl(deletion...)
	w.checkRoutes(renamed, true)

	w.applyRoutes(faulty)
	w.checkRoutes(faulty, false)
	for _, r := range faulty {
		for _, gateway := range r.parents {
			if r.cause == v1alpha1.ReasonFilterMissing {
				w.ready(gateway, v1alpha1.ReasonFilterMissing)
			}
		}
	}
}

func (w *world) applyRoutes(routes []*route) {
	var text strings.Builder
	for _, r := range routes {
		text.WriteString(r.manifest())
	}
	w.applyText("routes.yaml", text.String())
}

func (w *world) checkRoutes(routes []*route, sound bool) {
	for _, r := range routes {
		if !sound {
			w.ready(r.name, r.cause)
			continue
		}
		w.ready(r.name, v1alpha1.ReasonReady)
		for _, gateway := range r.parents {
			w.ready(gateway, v1alpha1.ReasonReady)
			w.expectLimit(gateway, r.path+"/buy", "X-Limit: none")
			w.expectLimit(gateway, r.path+"/other", "X-Limit: "+gateway)
		}
	}
}

// expectLimit checks that each address gets two requests, whatever it forges. Traefik may not have the latest hook yet, so
// it first waits for a denial.
func (w *world) expectLimit(gateway, path, header string) {
	w.t.Helper()
	send := func(from net.IP, forged int) int {
		status, _ := w.send(from, w.entrances[gateway], path, "Host: shop.example", header, fmt.Sprint("X-Forwarded-For: 192.0.2.", forged),
			"X-Forwarded-Uri: /forged", "X-Forwarded-Host: forged.example", "X-Forwarded-Method: PUT")
		return status
	}
	probe := w.newClient()
	w.must(w.stage.Eventually("a 429 at "+gateway+path, func() error {
		if got := []int{send(probe, 1), send(probe, 2), send(probe, 3)}; got[2] != http.StatusTooManyRequests {
			return fmt.Errorf("the statuses are %v", got)
		}
		return nil
	}))
	first, second := w.newClient(), w.newClient()
	if got, want := []int{send(first, 1), send(first, 2), send(second, 1), send(first, 3), send(second, 2)}, []int{200, 200, 200, 429, 200}; !slices.Equal(got, want) {
		w.t.Errorf("%s%s with %s: got %v, want %v", gateway, path, header, got, want)
	}
}

// ready waits until the condition Ready of a policy has a reason.
func (w *world) ready(policy, reason string) *metav1.Condition {
	w.t.Helper()
	return w.policyCondition(policy, v1alpha1.ConditionReady, reason)
}

func (w *world) policyCondition(policy, kind, reason string) (found *metav1.Condition) {
	w.t.Helper()
	w.must(w.stage.Eventually(fmt.Sprintf("%s of %s with the reason %s", kind, policy, reason), func() error {
		var p v1alpha1.RateLimitPolicy
		if err := w.api.Get(w.t.Context(), client.ObjectKey{Namespace: "shop", Name: policy}, &p); err != nil {
			return err
		}
		found = meta.FindStatusCondition(p.Status.Conditions, kind)
		if found == nil || found.Reason != reason || found.ObservedGeneration != p.Generation {
			return fmt.Errorf("the conditions are %+v", p.Status.Conditions)
		}
		return nil
	}))
	return found
}
