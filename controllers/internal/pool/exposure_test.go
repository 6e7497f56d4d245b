package pool

import (
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestWhenEveryPodMayChargeAPool(t *testing.T) {
	const edge = "[{namespaceSelector: {matchLabels: {name: edge}}}]"
	for spec, want := range map[string]bool{
		"{}":                       true,
		"{protection: Restricted}": false,
		"{allowedClients: {proxies: " + edge + "}}":                                                    false,
		"{allowedClients: {proxies: [{podSelector: {}}]}}":                                             false,
		"{allowedClients: {proxies: [{namespaceSelector: {}}]}}":                                       true,
		"{allowedClients: {proxies: [{ipBlock: {cidr: 0.0.0.0/0}}]}}":                                  true,
		"{allowedClients: {proxies: [{ipBlock: {cidr: 10.1.0.0/20}}]}}":                                false,
		"{protection: Open, allowedClients: {proxies: " + edge + "}}":                                  true,
		"{protection: Open, allowedClients: {proxies: " + edge + ", admin: " + edge + "}}":             false,
		"{allowedClients: {proxies: [{namespaceSelector: {}, podSelector: {matchLabels: {app: a}}}]}}": false,
	} {
		var pool v1alpha1.EnforcerPool
		if err := yaml.UnmarshalStrict([]byte(spec), &pool.Spec); err != nil {
			t.Fatal(err)
		}
		if got := isOpenToPods(&pool); got != want {
			t.Errorf("with %s, it is open: %v", spec, got)
		}
	}
}
