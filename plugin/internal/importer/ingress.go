package importer

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

const (
	ingressPrefix = "nginx.ingress.kubernetes.io/"

	// burstMultiplier is the default of limit-burst-multiplier.
	burstMultiplier = 5

	// keySetting sets the key of all limits of a controller, not only of those for connections.
	keySetting = "limit-conn-zone-variable"

	inFlightHint = "forward auth does not see the end of a request: keep it in the proxy"
)

// ingresses has the Ingresses with limits, and the settings of their controller, which may be read in any order.
type ingresses struct {
	all       []ingress
	conflicts []conflict
	keys      map[string]*definitions // by the value of keySetting
}

type ingress struct {
	source, namespace, name string
	annotations             map[string]string
}

// mayLimit reports whether an annotation of any controller looks like a limit.
func mayLimit(name, value string) bool {
	return strings.Contains(name, "/limit-") || strings.Contains(strings.ReplaceAll(name, "-", ""), "ratelimit") ||
		strings.Contains(name, "snippet") && nginxLimit.MatchString(value)
}

func (r *Result) addIngress(i ingress) {
	for name, value := range i.annotations {
		if mayLimit(name, value) {
			r.ingress.all = append(r.ingress.all, i)
			r.findings++
			return
		}
	}
}

// addControllerSettings reads a ConfigMap that may be that of ingress-nginx.
func (r *Result) addControllerSettings(source string, data map[string]string) {
	conflicts := controllerConflicts(source, data)
	r.ingress.conflicts = append(r.ingress.conflicts, conflicts...)
	r.findings += len(conflicts)
	key := strings.TrimSpace(data[keySetting])
	if key == "" {
		return
	}
	r.findings++
	defs := newDefinitions()
	snippet, _ := nginxconf.Parse(textfile.File{Text: []byte(data["http-snippet"])}) // without it, its variables are unknown
	defs.collect(snippet)
	defs.underscores = defs.underscores || data["enable-underscores-in-headers"] == "true" || data["ignore-invalid-headers"] == "false"
	defs.realIP = data["use-forwarded-headers"] == "true" || data["enable-real-ip"] == "true"
	if r.ingress.keys == nil {
		r.ingress.keys = map[string]*definitions{}
	}
	r.ingress.keys[strings.Trim(key, `"'`)] = defs
}

// translateIngress translates the annotations of ingress-nginx.
func (r *Result) translateIngress(i ingress) {
	rest := maps.Clone(i.annotations)
	take := func(name string) string {
		defer delete(rest, ingressPrefix+name)
		return rest[ingressPrefix+name]
	}
	number := func(name string) int64 {
		text := take(name)
		n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		if err != nil && text != "" {
			r.note(leftOut, i.source, "%s is %q: write a whole number", name, text)
			return 0
		}
		return int64(n)
	}
	allowed := r.allowlist(i.source, cmp.Or(take("limit-allowlist"), take("limit-whitelist")))
	var limits []v1alpha1.Limit
	multiplier := cmp.Or(number("limit-burst-multiplier"), burstMultiplier)
	for _, unit := range []string{"s", "m"} {
		if n := number("limit-rp" + unit); n > 0 {
			for _, l := range r.withControllerKey(i.source, bucket("rp"+unit, nil, n, "1"+unit, n*multiplier+1)) {
				limits = append(limits, restrict(l, [][]condition{{allowed.not()}}))
			}
		}
	}
	if domain := r.add(i.source, i.namespace, i.name, "", limits); domain != "" {
		r.noteNginx("ingress-nginx")
		r.note(toDo, "ingress-nginx", "the controller's global-auth-url and %s concern every Ingress: import its ConfigMap too", keySetting)
		r.adviseIngress(i, domain)
	}
	for _, name := range slices.Sorted(maps.Keys(rest)) {
		switch {
		case name == ingressPrefix+"limit-connections":
			r.note(leftOut, i.source, "%s: %s", name, inFlightHint)
		case mayLimit(name, rest[name]):
			r.note(leftOut, i.source, "the import cannot translate %s: keep it, or write its limit by hand", name)
		}
	}
}

func (r *Result) allowlist(source, list string) (c condition) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		if network, ok := parseNetwork(text); ok {
			c.networks = append(c.networks, network)
		} else {
			r.note(leftOut, source, "%q in its allowlist: write an address, or a network such as 10.0.0.0/8", text)
		}
	}
	return c
}

// withControllerKey gives a limit the key that the controller uses. It returns nothing if that has no translation.
func (r *Result) withControllerKey(source string, l v1alpha1.Limit) []v1alpha1.Limit {
	key := "$binary_remote_addr"
	defs := newDefinitions()
	if len(r.ingress.keys) > 1 {
		r.note(leftOut, source, "several ConfigMaps set %s differently: import each controller with its own Ingresses", keySetting)
		return nil
	}
	for set, its := range r.ingress.keys {
		key = set
		defs = its
	}
	if defs.readsServerName(key, map[string]bool{}) {
		r.note(leftOut, source, "%s has $server_name: write a limit for each host by hand", keySetting)
		return nil
	}
	limits, err := r.withKey(l, defs, keySetting, key, "")
	if err != nil {
		r.note(leftOut, source, "%s: %v", keySetting, err)
	}
	return limits
}

func (r *Result) noteNginx(product string) {
	r.noteGlobal(product)
	r.note(differs, product, "a denied request gets 429; the default of nginx is 503")
}
