package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestHelmWaitsOnlyForAPoolThatCanStart(t *testing.T) {
	const off, secret = "waitForPools: {enabled: false}\n", "imagePullSecrets: [{name: registry}]\n"
	for values, want := range map[string]struct{ events, probe any }{
		"":                                       {"post-install,post-upgrade", "/readyz"},
		"defaultPool: false":                     {"post-install,post-upgrade", "/readyz"},
		secret:                                   {"post-upgrade", "/readyz"},
		secret + "defaultPoolSpec:\n  " + secret: {"post-install,post-upgrade", "/readyz"},
		off:                                      {nil, "/readyz?for=enforcers"},
		off + secret:                             {nil, "/readyz"},
		off + "defaultPool: false":               {nil, "/readyz"},
	} {
		all := render(t, "edge", values)
		annotations, _ := at(all[hook], "metadata.annotations").(object)
		events := annotations["helm.sh/hook"]
		probe := at(all[manager], container+"readinessProbe.httpGet.path")
		if events != want.events || probe != want.probe {
			t.Errorf("with %q the hook runs at %v, and the probe is %v; want %v", values, events, probe, want)
		}
	}
}

// A cluster that admits and starts the manager must do the same for the hook.
func TestTheHookRunsWhereTheManagerDoes(t *testing.T) {
	all := render(t, "edge", `
imagePullSecrets: [{name: registry}]
manager: {nodeSelector: {role: infra}, tolerations: [{operator: Exists}], affinity: {nodeAffinity: {}}}`)
	for _, field := range []string{
		"serviceAccountName", "securityContext", "imagePullSecrets", "nodeSelector", "tolerations", "affinity",
		"containers.0.image", "containers.0.imagePullPolicy", "containers.0.securityContext", "containers.0.resources",
	} {
		got, want := at(all[hook], "spec.template.spec."+field), at(all[manager], "spec.template.spec."+field)
		if got == nil || !cmp.Equal(got, want) {
			t.Errorf("%s of the hook is %v, want %v", field, got, want)
		}
	}
}

// Released managers know these flags. Without --version, they would run as a second manager.
func TestTheHookWorksWithAnOlderManager(t *testing.T) {
	want := []any{"--version", "--namespace=edge", "--default-pool", "--enforcer-image=$(ENFORCER_IMAGE)"}
	if diff := cmp.Diff(want, at(render(t, "edge", "")[hook], container+"args")); diff != "" {
		t.Errorf("args (-want +got):\n%s", diff)
	}
}
