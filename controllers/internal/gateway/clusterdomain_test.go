package gateway

import (
	"testing"
)

func TestClusterDomain(t *testing.T) {
	for text, want := range map[string]string{
		"nameserver 10.0.0.10\nsearch a.svc.corp.example svc.corp.example corp.example\n": "corp.example",
		"search svc.svc.corp. svc.corp. corp.":                                            "corp",
		"# search a svc.b\nsearch home":                                                   "cluster.local",
		"":                                                                                "cluster.local",
	} {
		if got := clusterDomainIn(text); got != want {
			t.Errorf("%q has the domain %s, want %s", text, got, want)
		}
	}
}
