package files_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/source/files"
)

func TestAFolderWithoutPoliciesIsAnError(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"web.txt": "", "pool.yaml": "apiVersion: sluice.dev/v1alpha1\nkind: EnforcerPool\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := files.Load(t.Context(), dir)
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{"there is no RateLimitPolicy\n", "web.txt: policies must be in files with the extension", "pool.yaml, document 1: its kind is EnforcerPool"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %q does not say %q", err, want)
		}
	}
}

func TestAPolicyAboveABudgetIsAnError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "web.yaml")
	text := `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web},
  spec: {limits: [{name: l, rate: {requests: 1, per: 1s}, when: ["request.path.matches(r'^[\\pL\\pN]{1,200}$')"]}]}}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := files.Load(t.Context(), path); err == nil || !strings.Contains(err.Error(), "(default/web): BudgetExceeded: spec.limits[0].when[0] needs") {
		t.Errorf("error %v, want one with the budget", err)
	}
}
