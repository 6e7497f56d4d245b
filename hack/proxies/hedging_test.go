package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// tryTimeout matches the header after whose time Envoy asks a second enforcer.
var tryTimeout = regexp.MustCompile(`x-envoy-upstream-rq-per-try-timeout-ms, value: "\d+"`)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readConfig(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(config, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Envoy also uses max_interval as the timeout of a try, which is a bug. With a long one, the files behave the same with and
// without that bug.
func TestAFileThatHedgesSetsTheTimeoutOfATry(t *testing.T) {
	files, err := os.ReadDir(config)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		text := readConfig(t, f.Name())
		if !strings.Contains(text, "x-envoy-hedge-on-per-try-timeout") {
			continue
		}
		if !tryTimeout.MatchString(text) || !strings.Contains(text, "max_interval: 10s") {
			t.Errorf("%s hedges, so it needs x-envoy-upstream-rq-per-try-timeout-ms and max_interval: 10s", f.Name())
		}
		if strings.Contains(text, "ExternalProcessor") {
			t.Errorf("%s hedges, although its filter takes slots", f.Name())
		}
	}
}

func TestTheFilterForSlotsDoesNotHedge(t *testing.T) {
	var envoy, route object
	must(t, yaml.Unmarshal([]byte(readConfig(t, "envoy.yaml")), &envoy))
	must(t, yaml.Unmarshal([]byte(readConfig(t, "envoy-in-flight.yaml")), &route))
	filters := items(find(envoy, "static_resources", "listeners", 0, "filter_chains", 0, "filters", 0, "typed_config")["http_filters"])
	at := slices.IndexFunc(filters, func(f any) bool { return find(route, "typed_per_filter_config", find(f)["name"]) != nil })
	if at < 0 {
		t.Fatal("envoy-in-flight.yaml names no filter of envoy.yaml")
	}
	if filter := fmt.Sprint(filters[at]); strings.Contains(filter, "hedge") || strings.Contains(filter, "per-try-timeout") {
		t.Errorf("the filter of envoy-in-flight.yaml repeats slow calls, so it leaks slots: %s", filter)
	}
}
