package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheOverlayFollowsImagesAndNamespace(t *testing.T) {
	all := customize(t, "config/gitops/base", `
namespace: edge
images: [{name: ghcr.io/sluice-dev/enforcer, newName: example.com/e, newTag: v2}]`)
	for name, o := range all {
		if o["kind"] != "CustomResourceDefinition" && strings.Contains(fmt.Sprint(o), "sluice-system") {
			t.Errorf("%s still names sluice-system", name)
		}
	}
	for _, want := range []struct {
		object, path string
		value        any
	}{
		{"EnforcerPool edge/default", "spec", object{"image": "example.com/e:v2"}},
		{manager, container + "args", []any{"--namespace=$(MANAGER_NAMESPACE)", "--leader-elect", "--enforcer-image=$(ENFORCER_IMAGE)"}},
		{manager, container + "env.0.value", "example.com/e:v2"},
		{manager, container + "env.1.name", "MANAGER_NAMESPACE"},
		{manager, container + "env.1.valueFrom.fieldRef.fieldPath", "metadata.namespace"},
		{"ClusterRoleBinding /sluice-manager", "subjects.0.namespace", "edge"},
		{"ClusterRoleBinding /sluice-admin-port-reader", "subjects.0.namespace", "edge"},
		{"ClusterRoleBinding /sluice-reviewer-default", "subjects.1", object{"kind": "ServiceAccount", "name": "default-enforcers", "namespace": "edge"}},
	} {
		if diff := cmp.Diff(want.value, at(all[want.object], want.path)); diff != "" {
			t.Errorf("%s of %s (-want +got):\n%s", want.path, want.object, diff)
		}
	}
}

func TestPruningTakesNoPoliciesOrCounts(t *testing.T) {
	for _, folder := range []string{"config/default", "config/gitops/base"} {
		for name, o := range kustomize(t, folder) {
			want := o["kind"] == "CustomResourceDefinition" || o["kind"] == "Namespace" || o["kind"] == "EnforcerPool"
			annotations, _ := at(o, "metadata.annotations").(object)
			flux := annotations["kustomize.toolkit.fluxcd.io/prune"] == "disabled"
			argo := annotations["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false"
			if flux != want || argo != want {
				t.Errorf("%s in %s: kept by Flux: %v, by Argo CD: %v, want %v", name, folder, flux, argo, want)
			}
		}
	}
}

// customize returns the objects of a user's kustomization that has a folder as its base.
func customize(t *testing.T, folder, settings string) map[string]object {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "config"), os.DirFS(root+"/config")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte("resources: ["+folder+"]"+settings), 0o644); err != nil {
		t.Fatal(err)
	}
	return build(t, dir)
}

func TestThePatchesOfTheManual(t *testing.T) {
	for _, tc := range []struct{ page, heading, folder, object, path, want string }{
		{"gitops.md", "Configure the pool", "config/gitops/base", "EnforcerPool sluice-system/default", "spec.storage.postgres.poolName", "eu-west"},
		{"gitops.md", "Patch one limit", "config/samples", "RateLimitPolicy shop/geocoding", "spec.limits.0.rate", "map[per:Day requests:5000]"},
	} {
		text, err := os.ReadFile(filepath.Join(root, "docs", tc.page))
		if err != nil {
			t.Fatal(err)
		}
		_, section, _ := strings.Cut(string(text), "## "+tc.heading)
		_, block, found := strings.Cut(section, "```yaml")
		if !found {
			t.Fatalf("%s has no patch below %q", tc.page, tc.heading)
		}
		patch, _, _ := strings.Cut(block, "```")
		if got := fmt.Sprint(at(customize(t, tc.folder, patch)[tc.object], tc.path)); got != tc.want {
			t.Errorf("%s: %s is %s, want %s", tc.heading, tc.path, got, tc.want)
		}
	}
}
