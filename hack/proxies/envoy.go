package main

import (
	"fmt"
	"strings"
)

// placeEnvoy replaces the addresses in the files for Envoy.
func placeEnvoy(at site) []string {
	listen := "- address: {socket_address: " + socketAddress(at.v4) + "}"
	if at.v6 != "" {
		listen += "\n    additional_addresses: [{address: {socket_address: " + socketAddress(at.v6) + "}}]"
	}
	pairs := []string{
		`- address: {socket_address: {address: "::", port_value: 80, ipv4_compat: true}}`, listen,
		"{address: app, port_value: 8080}", socketAddress(at.app),
		"domain: shop", "domain: " + descriptorDomain,
	}
	var gossip []string
	for i, e := range at.enforcers {
		gossip = append(gossip, e.Gossip)
		pairs = append(pairs,
			fmt.Sprintf("{address: enforcer-%d, port_value: 8080}", i+1), socketAddress(e.HTTP),
			fmt.Sprintf("{address: enforcer-%d, port_value: 8081}", i+1), socketAddress(e.RLS))
	}
	return append(pairs, // of envoy-module.yaml
		"dns:default-enforcers.sluice-system:7946", strings.Join(gossip, ","),
		"gossipKeyFile: /etc/sluice/gossip/keys", "gossipListen: 127.0.0.1:0")
}

// socketAddress writes an address as Envoy does.
func socketAddress(address string) string {
	host, port := split(address)
	return fmt.Sprintf("{address: %q, port_value: %s}", host, port)
}

func envoyCommand(_ site, file string) []string {
	return []string{"--config-path", file, "--concurrency", "1", "--disable-hot-restart", "--log-level", "warning"}
}
