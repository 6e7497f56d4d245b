package plugin_test

import (
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestBlockersOfARollback(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies": `{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {
			"limits": [{"name": "l", "key": ["request.path"], "inFlight": {"requests": 2, "timeout": "1m", "keepAbandoned": "30s"}}]}}]}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	for _, release := range []string{"0.10", "v0.10.0"} {
		shows(t, o, plugin.Blockers{Release: release}, "Nothing uses a field or function that release 0.10 lacks.\n")
	}
	for _, release := range []string{"0.9", "0.1", "0.100"} {
		fails(t, o, plugin.Blockers{Release: release}, "write 0.10")
	}
	o.Namespace = "unknown"
	fails(t, o, plugin.Blockers{Release: "0.10"}, "list ratelimitpolicies")
}
