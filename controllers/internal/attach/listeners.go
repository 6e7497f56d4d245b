package attach

import (
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

func servesHTTP(l gatewayv1.Listener) bool {
	return l.Protocol == gatewayv1.HTTPProtocolType || l.Protocol == gatewayv1.HTTPSProtocolType
}

// listenersOf returns the listeners that a route selects, by their names, ports and hostnames.
func (g *gateway) listenersOf(r *Route) (all []gatewayv1.Listener) {
	sections := r.Sections[g.Name]
	ports := r.Ports[g.Name]
	for _, l := range g.object.Spec.Listeners {
		ofSet := strings.Contains(string(l.Name), "/")
		hasName := slices.Contains(sections, string(l.Name)) || !ofSet && slices.Contains(sections, "")
		hasPort := ofSet || slices.Contains(ports, 0) || slices.Contains(ports, l.Port)
		hasHost := l.Hostname == nil || haveCommonHost(r.Hostnames, []string{string(*l.Hostname)})
		if servesHTTP(l) && hasName && hasPort && hasHost {
			all = append(all, l)
		}
	}
	return all
}

// haveCommonHost reports whether two lists of hostnames overlap. A name may begin with "*.", and an empty list has all hosts.
func haveCommonHost(a, b []string) bool {
	includes := func(pattern, host string) bool {
		suffix, isWildcard := strings.CutPrefix(pattern, "*")
		return pattern == host || isWildcard && strings.HasSuffix(host, suffix)
	}
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return includes(x, y) || includes(y, x) })
	})
}
