package layers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// TestProjectNamesTheKinds checks that PROJECT, the file of kubebuilder, lists exactly the
// kinds that have a CRD.
func TestProjectNamesTheKinds(t *testing.T) {
	read := func(path string, into any) {
		t.Helper()
		text, err := os.ReadFile(path)
		if err == nil {
			err = yaml.Unmarshal(text, into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var project struct {
		Repo      string
		Resources []struct{ Domain, Group, Version, Kind, Path string }
	}
	read("../../PROJECT", &project)
	var got, want []string
	for _, r := range project.Resources {
		got = append(got, r.Domain+r.Group+" "+r.Version+" "+r.Kind+" "+r.Path)
	}
	bases, err := filepath.Glob("../../config/crd/bases/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, base := range bases {
		var crd struct {
			Spec struct {
				Group    string
				Names    struct{ Kind string }
				Versions []struct{ Name string }
			}
		}
		read(base, &crd)
		for _, v := range crd.Spec.Versions {
			want = append(want, crd.Spec.Group+" "+v.Name+" "+crd.Spec.Names.Kind+" "+project.Repo+"/api/"+v.Name)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("PROJECT (-want +got):\n%s", diff)
	}
}

// Tests create and delete folders in bin while others list the module's packages. Go would take a folder that vanishes
// for a broken package.
func TestGoIgnoresTheFolderBin(t *testing.T) {
	const source = "test/layers/project_test.go"
	// An overlay shows Go a file that does not exist.
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{"bin/stray/stray_test.go": source}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(path, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	listed, err := exec.CommandContext(t.Context(), "go", "-C", "../..", "list", "-find", "-overlay", path, module+"...").CombinedOutput()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, listed)
	}
	if strings.Contains(string(listed), module+"bin/") {
		t.Error("Go looks for packages in bin: add the line `ignore ./bin` to go.mod")
	}
}
