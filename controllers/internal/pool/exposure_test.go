package pool

import (
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestWhenEveryPodMayChargeAPool(t *testing.T) {
	const edge = "[{namespaceSelector: {matchLabels: {name: edge}}}]"
	proxies := func(peer string) string { return "{allowedClients: {proxies: [{" + peer + "}]}}" }
	for _, c := range []struct {
		spec string
		want bool
	}{
		{"{}", true},
		{"{protection: Restricted}", false},
		{proxies("namespaceSelector: {matchLabels: {name: edge}}"), false},
		{proxies("podSelector: {}"), false},
		{proxies("namespaceSelector: {}"), true},
		{proxies("namespaceSelector: {}, podSelector: {matchLabels: {app: a}}"), false},
		{proxies("namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: Exists}]}"), true},
		{proxies("namespaceSelector: {matchExpressions: [{key: proxies, operator: Exists}]}"), false},
		{proxies("namespaceSelector: {matchExpressions: [{key: team, operator: NotIn, values: [a]}]}"), true},
		{proxies("ipBlock: {cidr: 10.0.0.0/8}"), true},
		{proxies("ipBlock: {cidr: 'fd00::/48'}"), true},
		{proxies("ipBlock: {cidr: 10.1.0.0/20}"), false},
		{"{protection: Open, allowedClients: {proxies: " + edge + "}}", true},
		{"{protection: Open, allowedClients: {proxies: " + edge + ", admin: " + edge + "}}", false},
	} {
		var pool v1alpha1.EnforcerPool
		if err := yaml.UnmarshalStrict([]byte(c.spec), &pool.Spec); err != nil {
			t.Fatal(err)
		}
		if got := isOpenToPods(&pool); got != c.want {
			t.Errorf("with %s, it is open: %v", c.spec, got)
		}
	}
}
