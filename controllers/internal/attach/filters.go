package attach

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/internal/format/hook"
)

// Traefik runs the filters of a rule in their order, so those before the hook decide what the enforcers see.

// Filter is a filter of a rule that changes the request, or refers to a Middleware.
type Filter struct {
	Type       string // as in the route; "" for a Middleware
	Middleware Key    // without a namespace if it is not in the cluster's API, such as auth@file
	Changes    Changes
}

// String returns the filter as messages name it.
func (f Filter) String() string {
	if f.Type != "" {
		return "the filter " + f.Type
	}
	return "Middleware " + f.Middleware.Name
}

// Changes are the parts of a request that a filter can change.
type Changes struct {
	Path    bool
	Headers []string // in lower case, including host; "" stands for any

	Authenticates bool // the headers describe a verified user
	Unknown       bool // nothing is known about the filter
}

func filtersOf(namespace string, from []gatewayv1.HTTPRouteFilter) (all []Filter) {
	for _, f := range from {
		out := Filter{Type: string(f.Type)}
		e := f.ExtensionRef
		m := f.RequestHeaderModifier
		u := f.URLRewrite
		switch {
		case e != nil && string(e.Group) == hook.MiddlewareKind.Group && string(e.Kind) == hook.MiddlewareKind.Kind:
			out = Filter{Middleware: middlewareKey(namespace, string(e.Name))}
		case m != nil:
			out.Changes.addHeaders(m.Remove...)
			for _, h := range slices.Concat(m.Set, m.Add) {
				out.Changes.addHeaders(string(h.Name))
			}
		case u != nil:
			out.Changes.Path = u.Path != nil
			if u.Hostname != nil {
				out.Changes.addHeaders("host")
			}
		default:
			continue
		}
		all = append(all, out)
	}
	return all
}

func (c *Changes) addHeaders(names ...string) {
	for _, name := range names {
		c.Headers = append(c.Headers, strings.ToLower(name))
	}
}

// readMiddleware sets the chain and the changes of a Middleware.
func (h *Hook) readMiddleware(spec map[string]any) {
	links, _, _ := unstructured.NestedSlice(spec, "chain", "middlewares")
	for _, link := range links {
		fields, _ := link.(map[string]any)
		name, _ := fields["name"].(string)
		namespace, _ := fields["namespace"].(string)
		if own, ok := strings.CutPrefix(name, h.Namespace+"-"); ok && strings.HasSuffix(name, "@kubernetescrd") {
			name = strings.TrimSuffix(own, "@kubernetescrd")
			namespace = ""
		}
		namespace = cmp.Or(namespace, h.Namespace)
		if strings.Contains(name, "@") {
			namespace = ""
		}
		h.Chain = append(h.Chain, middlewareKey(namespace, name))
	}
	for _, kind := range slices.Sorted(maps.Keys(spec)) {
		fields, _ := spec[kind].(map[string]any)
		h.Changes.addMiddleware(kind, fields)
	}
}

func (c *Changes) addMiddleware(kind string, fields map[string]any) {
	switch kind {
	case "addPrefix", "stripPrefix", "stripPrefixRegex", "replacePath", "replacePathRegex":
		c.Path = true
	case "headers":
		custom, _ := fields["customRequestHeaders"].(map[string]any)
		c.addHeaders(slices.Sorted(maps.Keys(custom))...)
	case "basicAuth", "digestAuth", "forwardAuth":
		c.Authenticates = true
		names, _, _ := unstructured.NestedStringSlice(fields, "authResponseHeaders")
		if name, _ := fields["headerField"].(string); name != "" {
			names = append(names, name)
		}
		if fields["removeHeader"] == true {
			names = append(names, "authorization")
		}
		if fields["authResponseHeadersRegex"] != nil {
			names = append(names, "")
		}
		c.addHeaders(names...)
	case "plugin":
		c.Unknown = true
	}
}

// expand replaces the chains of users by their Middlewares, and adds the changes of each Middleware.
func (p *pass) expand(filters []Filter) (all []Filter) {
	const maxSteps = 256 // chains can contain each other
	pending := slices.Clone(filters)
	for step := 0; len(pending) > 0 && step < maxSteps; step++ {
		f := pending[0]
		pending = pending[1:]
		switch h := p.Hooks[hook.MiddlewareKind.Kind].Items[f.Middleware.name()]; {
		case f.Type != "" || h != nil && h.Ours:
		case h == nil:
			f.Changes.Unknown = f.Middleware.Namespace == ""
		case len(h.Chain) > 0:
			links := make([]Filter, min(len(h.Chain), maxSteps))
			for i := range links {
				links[i].Middleware = h.Chain[i]
			}
			pending = append(links, pending...)
			continue
		default:
			f.Changes = h.Changes
		}
		all = append(all, f)
	}
	return all
}
