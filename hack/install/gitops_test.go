package install

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// TestReferencesInTheGitOpsSamples checks the references between objects in the samples for
// GitOps tools, and that kubectl can build the folders that they name.
func TestReferencesInTheGitOpsSamples(t *testing.T) {
	flux, argo := gitops(t, "flux.yaml"), gitops(t, "argocd.yaml")
	paths := map[string]bool{}
	for name, o := range flux {
		if !strings.HasPrefix(name, "Kustomization ") {
			continue
		}
		paths[at(o, "spec.path").(string)] = true
		if source := "GitRepository flux-system/" + at(o, "spec.sourceRef.name").(string); flux[source] == nil {
			t.Errorf("%s: there is no %s", name, source)
		}
		if namespace, ok := at(o, "spec.targetNamespace").(string); ok && flux["Namespace /"+namespace] == nil {
			t.Errorf("%s: nothing creates the namespace %s", name, namespace)
		}
	}
	for _, o := range argo {
		paths[at(o, "spec.source.path").(string)] = true
	}
	if len(flux) != 5 || len(argo) != 2 || len(paths) != 4 {
		t.Errorf("%d objects for Flux, %d for Argo CD, paths %v", len(flux), len(argo), paths)
	}
	for path := range paths {
		if len(kustomize(t, path)) == 0 {
			t.Errorf("%s is empty", path)
		}
	}
}

func gitops(t *testing.T, file string) map[string]object {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "config", "gitops", file))
	if err != nil {
		t.Fatal(err)
	}
	return objects(t, string(text))
}

func TestFluxReachesARevertWithinAMinute(t *testing.T) {
	for name, o := range gitops(t, "flux.yaml") {
		if o["kind"] != "Kustomization" {
			continue
		}
		if delay := duration(t, o, "spec.timeout") + duration(t, o, "spec.retryInterval"); delay >= time.Minute {
			t.Errorf("%s: a bad commit can delay the next sync by %s", name, delay)
		}
		if at(o, "spec.dependsOn") != nil {
			t.Errorf("%s: a mistake in another Kustomization would block it", name)
		}
	}
}

func TestArgoPrunesLastAndFollowsARevert(t *testing.T) {
	for name, o := range gitops(t, "argocd.yaml") {
		if !slices.Contains(at(o, "spec.syncPolicy.syncOptions").([]any), "PruneLast=true") {
			t.Errorf("%s prunes an object before its replacement works", name)
		}
		if at(o, "spec.syncPolicy.retry.refresh") != true || duration(t, o, "spec.syncPolicy.retry.backoff.maxDuration") > 15*time.Second {
			t.Errorf("%s: retries of a bad commit hold up its revert", name)
		}
	}
}

func duration(t *testing.T, o object, path string) time.Duration {
	t.Helper()
	text, _ := at(o, path).(string)
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s of %s: %v", path, at(o, "metadata.name"), err)
	}
	return d
}

func TestTheChartAcceptsTheValuesOfTheHelmRelease(t *testing.T) {
	release := gitops(t, "flux-helm.yaml")["HelmRelease flux-system/sluice"]
	values, err := json.Marshal(at(release, "spec.values"))
	if err != nil {
		t.Fatal(err)
	}
	all := render(t, "edge", string(values))
	if at(all[hook], "metadata.annotations").(object)["helm.sh/hook-output-log-policy"] != nil {
		t.Error("a failed hook would crash Flux's helm-controller")
	}
	if at(release, "spec.chart.spec.reconcileStrategy") != "Revision" {
		t.Error("Flux would keep the old chart between two releases")
	}
}

func TestArgoHealth(t *testing.T) {
	var patch struct{ Data map[string]string }
	parse(t, root+"/config/gitops/argocd-health.yaml", &patch)
	const unseen = "Progressing: the manager has not seen this generation"
	for name, tc := range map[string]struct {
		observed   float64 // 0: no status
		conditions string
		want       string // the message of a condition is its type
	}{
		"no status":                  {0, "", unseen},
		"a new object":               {-1, "", unseen},
		"an older generation":        {3, "Ready=True", unseen},
		"a mistake that was fixed":   {3, "Stalled=True Ready=False", unseen},
		"ready":                      {4, "Accepted=True Ready=True", "Healthy: Ready"},
		"a rollout":                  {4, "Ready=False Reconciling=True", "Progressing: Reconciling"},
		"a pool that may still come": {4, "Accepted=False Reconciling=True Ready=False", "Progressing: Reconciling"},
		"a mistake":                  {4, "Stalled=True Ready=False", "Degraded: Stalled"},
		"the revert of a rename":     {4, "Stalled=True Ready=False:Superseded", "Healthy: Ready"},
		"not ready without a cause":  {4, "Accepted=True Ready=False", "Progressing: Ready"},
	} {
		status := object{"observedGeneration": tc.observed}
		var conditions []any
		for condition := range strings.FieldsSeq(tc.conditions) {
			kind, value, _ := strings.Cut(condition, "=")
			value, reason, _ := strings.Cut(value, ":")
			conditions = append(conditions, object{"type": kind, "status": value, "reason": reason, "message": kind})
			status["conditions"] = conditions
		}
		o := object{"metadata": object{"generation": 4.0}}
		if tc.observed != 0 {
			o["status"] = status
		}
		for _, kind := range []string{"RateLimitPolicy", "EnforcerPool"} {
			if got := runLua(t, patch.Data["resource.customizations.health.sluice.dev_"+kind], o); got != tc.want {
				t.Errorf("%s, %s: %q, want %q", kind, name, got, tc.want)
			}
		}
	}
}

// runLua runs a health script like Argo CD does, and returns "status: message".
func runLua(t *testing.T, script string, o object) string {
	t.Helper()
	state := lua.NewState()
	defer state.Close()
	state.SetGlobal("obj", luaOf(state, o))
	if err := state.DoString(script); err != nil {
		t.Fatal(err)
	}
	health := state.Get(-1).(*lua.LTable)
	return health.RawGetString("status").String() + ": " + health.RawGetString("message").String()
}

func luaOf(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case string:
		return lua.LString(value)
	case float64:
		return lua.LNumber(value)
	case []any:
		table := state.NewTable()
		for _, v := range value {
			table.Append(luaOf(state, v))
		}
		return table
	case object:
		table := state.NewTable()
		for name, v := range value {
			table.RawSetString(name, luaOf(state, v))
		}
		return table
	}
	return lua.LNil
}
