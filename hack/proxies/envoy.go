package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

// extAuthz has the settings of the filter ext_authz in the files for Istio and Envoy Gateway.
type extAuthz struct {
	path, timeout string
	failOpen      bool
	status        int
	retry         object            // retry_policy; nil means that no call is repeated
	allowed       []string          // the client's header fields that are sent to the enforcer
	added         map[string]string // further fields for the enforcer
	onAllow       []string          // fields of the enforcer's answer for admitted clients; nil means none
	onDeny        []string          // the same for denied clients; nil means all
}

// extAuthzFilter is the filter in config/proxies/envoy-ext-authz.yaml, up to the next one.
var extAuthzFilter = regexp.MustCompile(`(?s)- name: envoy\.filters\.http\.ext_authz\n.*?(- name: envoy\.filters\.http\.router\n)`)

// main returns the file for Envoy's ext_authz, with the filter that a control plane generates.
func (x extAuthz) main(at site) (string, error) {
	envoy, err := os.ReadFile(filepath.Join(at.dir, "envoy-ext-authz.yaml"))
	if err != nil {
		return "", err
	}
	place := extAuthzFilter.FindSubmatchIndex(envoy)
	if place == nil {
		return "", errors.New("envoy-ext-authz.yaml has no filter ext_authz before the router")
	}
	filter, err := json.Marshal(x.filter())
	return string(envoy[:place[0]]) + "- " + string(filter) + "\n          " + string(envoy[place[2]:]), err
}

type object = map[string]any

// filter returns Envoy's filter.
func (x extAuthz) filter() object {
	var add []object
	for _, name := range slices.Sorted(maps.Keys(x.added)) {
		add = append(add, object{"key": name, "value": x.added[name]})
	}
	response := object{}
	if x.onAllow != nil {
		response["allowed_client_headers_on_success"] = exactly(x.onAllow)
	}
	if x.onDeny != nil {
		response["allowed_client_headers"] = exactly(x.onDeny)
	}
	service := object{
		"server_uri":             object{"uri": "http://sluice", "cluster": "sluice", "timeout": x.timeout},
		"path_prefix":            x.path,
		"authorization_request":  object{"headers_to_add": add},
		"authorization_response": response,
	}
	if x.retry != nil {
		service["retry_policy"] = x.retry
	}
	return object{"name": "envoy.filters.http.ext_authz", "typed_config": object{
		"@type":                 "type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz",
		"transport_api_version": "V3",
		"failure_mode_allow":    x.failOpen,
		"status_on_error":       object{"code": x.status},
		"allowed_headers":       exactly(x.allowed),
		"http_service":          service,
	}}
}

// exactly returns a list of matchers for header names.
func exactly(names []string) object {
	var patterns []object
	for _, name := range names {
		patterns = append(patterns, object{"exact": strings.ToLower(name), "ignore_case": true})
	}
	return object{"patterns": patterns}
}
