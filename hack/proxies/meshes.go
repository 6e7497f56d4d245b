package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"
)

// The files for Istio and Envoy Gateway patch Envoy's configuration. This file puts their patches into
// envoy-ext-authz.yaml, in place of its own filter and cluster.

type object = map[string]any

// find returns the object at a path of field names and indexes, or nil.
func find(v any, path ...any) object {
	for _, step := range path {
		fields, _ := v.(object)
		items, _ := v.([]any)
		v = nil
		if name, ok := step.(string); ok {
			v = fields[name]
		} else if i, ok := step.(int); ok && i < len(items) {
			v = items[i]
		}
	}
	found, _ := v.(object)
	return found
}

// firstDocument decodes the first document of a file.
func firstDocument(file string) (document object, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	first, _, _ := strings.Cut(string(text), "\n---\n")
	return document, yaml.Unmarshal([]byte(first), &document)
}

// istioMain returns Envoy's configuration with the filter of an EnvoyFilter. Istio makes the cluster from
// the Service, so that of envoy-ext-authz.yaml stands in for it.
func istioMain(at site, file string) (string, error) {
	patch, err := firstDocument(file)
	if err != nil {
		return "", err
	}
	return patched(at, find(patch, "spec", "configPatches", 0, "patch", "value"), func(cluster object) object {
		cluster["name"] = "outbound|8080||sluice.sluice-system.svc.cluster.local"
		return cluster
	})
}

// gatewayMain returns Envoy's configuration with the filter and the cluster of an EnvoyPatchPolicy.
func gatewayMain(at site, file string) (string, error) {
	patch, err := firstDocument(file)
	if err != nil {
		return "", err
	}
	cluster := find(patch, "spec", "jsonPatches", 1, "operation", "value")
	if cluster == nil {
		return "", fmt.Errorf("the second patch of %s is no cluster", file)
	}
	return patched(at, find(patch, "spec", "jsonPatches", 0, "operation", "value"), func(own object) object {
		cluster["load_assignment"] = own["load_assignment"] // in place of the headless Service
		return cluster
	})
}

// patched returns envoy-ext-authz.yaml with another filter, and another cluster for the enforcers.
func patched(at site, filter object, change func(cluster object) object) (string, error) {
	envoy, err := firstDocument(filepath.Join(at.Dir, "envoy-ext-authz.yaml"))
	if err != nil {
		return "", err
	}
	resources := find(envoy, "static_resources")
	filters, _ := find(resources, "listeners", 0, "filter_chains", 0, "filters", 0, "typed_config")["http_filters"].([]any)
	clusters, _ := resources["clusters"].([]any)
	if filter == nil || len(filters) != 2 || len(clusters) != 2 {
		return "", fmt.Errorf("the patch has no filter, or envoy-ext-authz.yaml has %d filters and %d clusters, not 2", len(filters), len(clusters))
	}
	filters[0] = filter
	clusters[1] = change(find(clusters, 1))
	text, err := json.Marshal(envoy)
	return string(text), err
}
