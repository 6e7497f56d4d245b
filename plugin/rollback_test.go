package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestBlockersOfARollback(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies": `{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {
			"limits": [{"name": "l", "key": ["request.path"], "inFlight": {"requests": 2, "timeout": "1m", "keepAbandoned": "30s"}}]}}]}`,
	})
	o := plugin.Options{Kubeconfig: s.kubeconfig(t)}
	for _, release := range []string{"0.9", "v0.9.0"} {
		shows(t, o, plugin.Blockers{Release: release}, "Nothing uses a field or function that release 0.9 lacks.\n")
	}
	for _, release := range []string{"0.8", "0.90"} {
		fails(t, o, plugin.Blockers{Release: release}, "write 0.9")
	}
	o.Namespace = "unknown"
	fails(t, o, plugin.Blockers{Release: "0.9"}, "list ratelimitpolicies")
}

func TestARateFromARowPerMinuteBlocksARollback(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /apis/sluice.dev/v1alpha1/ratelimitpolicies": `{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {
			"limits": [{"name": "l", "algorithm": "FixedWindow", "rate": {"requests": 2, "per": "1m", "from": {"requests": "int(row['n'])"}}}]}}]}`,
	})
	out, err := run(t, plugin.Options{Kubeconfig: s.kubeconfig(t)}, plugin.Blockers{Release: "0.9"})
	if err == nil || !strings.Contains(out, "web   spec.limits[0].rate.from with a period of a minute\n") {
		t.Errorf("the error is %v, and the output:\n%s", err, out)
	}
}
