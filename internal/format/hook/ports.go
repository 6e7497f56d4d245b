package hook

import (
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// These bound the names of a port. Smaller: the port loses its hook sooner if listeners change while the manager is down.
// Larger: each name adds about 3 KB to a Patch.
const (
	// maxNames is the number of listeners that a Gateway can have without ListenerSets.
	maxNames = 64

	// enoughValid is the number of valid listeners after which younger merged Gateways are left out.
	enoughValid = 8
)

// Port is a port on which a Gateway of Envoy Gateway serves HTTP or HTTPS, or soon may.
type Port struct {
	Number gatewayv1.PortNumber

	// Serves means that the Gateway has a valid listener for the port.
	Serves bool

	// HasTLS means that its protocol is HTTPS.
	HasTLS bool

	// Names are those that Envoy's listener for the port can have. With the runtime flag XDSNameSchemeV2, Envoy Gateway names it
	// after the port, and otherwise after the port's first valid listener.
	Names []string

	// QUICNames are the same for HTTP/3. A ClientTrafficPolicy can turn that on without a change of the Gateway.
	QUICNames []string
}

// sharedListener is a listener of one of the Gateways that share some proxies.
type sharedListener struct {
	gatewayv1.Listener
	gateway *gatewayv1.Gateway
}

func (l sharedListener) servesHTTP() bool {
	return l.Protocol == gatewayv1.HTTPProtocolType || l.Protocol == gatewayv1.HTTPSProtocolType
}

func (l sharedListener) isValid() bool {
	return !slices.ContainsFunc(l.gateway.Status.Listeners, func(s gatewayv1.ListenerStatus) bool {
		return s.Name == l.Name && meta.IsStatusConditionFalse(s.Conditions, string(gatewayv1.ListenerConditionProgrammed))
	})
}

// Ports returns the ports of the Gateway's listeners for HTTP and HTTPS, in ascending order. It adds 80 and 443 if they are free.
func (g EnvoyGateway) Ports() (all []Port) {
	const httpPort, httpsPort = 80, 443
	gateways := g.Merged
	if gateways == nil {
		gateways = []*gatewayv1.Gateway{g.Gateway}
	}
	byPort := map[gatewayv1.PortNumber][]sharedListener{httpPort: nil, httpsPort: nil}
	for _, gateway := range gateways {
		for _, l := range gateway.Spec.Listeners {
			byPort[l.Port] = append(byPort[l.Port], sharedListener{l, gateway})
		}
	}
	isOwn := func(l sharedListener) bool { return l.servesHTTP() && gatewayID(l.gateway) == gatewayID(g.Gateway) }
	isOwnHTTPS := func(l sharedListener) bool { return isOwn(l) && l.Protocol == gatewayv1.HTTPSProtocolType }
	isUDP := func(l sharedListener) bool { return l.Protocol == gatewayv1.UDPProtocolType }
	for _, number := range slices.Sorted(maps.Keys(byPort)) {
		listeners := byPort[number]
		if listeners != nil && !slices.ContainsFunc(listeners, isOwn) {
			continue
		}
		port := Port{
			Number:    number,
			Serves:    slices.ContainsFunc(listeners, func(l sharedListener) bool { return isOwn(l) && l.isValid() }),
			HasTLS:    slices.ContainsFunc(listeners, isOwnHTTPS) || listeners == nil && number == httpsPort,
			Names:     []string{fmt.Sprintf("tcp-%d", number)},
			QUICNames: []string{fmt.Sprintf("udp-%d", number)},
		}
		for _, l := range mayComeFirst(listeners) {
			name := fmt.Sprintf("%s/%s", gatewayID(l.gateway), l.Name)
			port.Names = append(port.Names, name)
			port.QUICNames = append(port.QUICNames, name+"-quic")
		}
		if !port.HasTLS || slices.ContainsFunc(listeners, isUDP) {
			port.QUICNames = nil
		}
		all = append(all, port)
	}
	return all
}

// mayComeFirst returns the listeners of a port that are the first valid one, or become that after a few changes.
func mayComeFirst(listeners []sharedListener) (first []sharedListener) {
	valid := 0
	for _, l := range listeners {
		if !l.servesHTTP() {
			continue
		}
		if valid >= enoughValid && l.gateway != first[len(first)-1].gateway {
			break
		}
		if len(first) < maxNames || valid == 0 && l.isValid() {
			first = append(first, l)
		}
		if l.isValid() {
			valid++
		}
	}
	return first
}
