package proxytest

import (
	"fmt"
	"net"
	"strings"
)

// PlaceEnvoy replaces the addresses in the files for Envoy.
func PlaceEnvoy(at Site) []string {
	listen := "- address: {socket_address: " + socketAddress(at.V4) + "}"
	if at.V6 != "" {
		listen += "\n    additional_addresses: [{address: {socket_address: " + socketAddress(at.V6) + "}}]"
	}
	pairs := []string{
		`- address: {socket_address: {address: "::", port_value: 80, ipv4_compat: true}}`, listen,
		"{address: app, port_value: 8080}", socketAddress(at.App),
	}
	var gossip []string
	for i, e := range at.Enforcers {
		gossip = append(gossip, e.Gossip)
		pairs = append(pairs,
			fmt.Sprintf("{address: enforcer-%d, port_value: 8080}", i+1), socketAddress(e.HTTP),
			fmt.Sprintf("{address: enforcer-%d, port_value: 8081}", i+1), socketAddress(e.RLS))
	}
	for _, spaces := range []int{18, 14} { // as in envoy-module.yaml, and as in the module's files for gateways
		newLine := "\n" + strings.Repeat(" ", spaces)
		pairs = append(pairs, newLine+"gossipKeyFile: /etc/sluice/gossip/keys",
			fmt.Sprintf("%sgossipKeyFile: %q%sgossipListen: %s:0", newLine, at.GossipKeyFile, newLine, at.Host()))
	}
	return append(pairs, "dns:default-enforcers.sluice-system:7946", strings.Join(gossip, ","))
}

// socketAddress writes an address as Envoy does.
func socketAddress(address string) string {
	host, port, _ := net.SplitHostPort(address) // Envoy rejects a wrong one
	return fmt.Sprintf("{address: %q, port_value: %s}", host, port)
}

// EnvoyCommand returns the arguments that start Envoy with a file.
func EnvoyCommand(_ Site, file string) []string {
	return []string{"--config-path", file, "--concurrency", "1", "--disable-hot-restart", "--log-level", "warning"}
}
