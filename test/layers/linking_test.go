package layers

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestTheEnforcerImportsNoClientset(t *testing.T) {
	for _, name := range []string{"cmd/enforcer", "enforcer/module", "hack/local/standalone"} {
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", module+name)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=1")
		imports, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(imports), "k8s.io/client-go/kubernetes") {
			t.Errorf("%s imports the types of all Kubernetes resources: use package kubeclient", name)
		}
	}
}

// It needs the flags of the Makefile.
func TestTheLinkerDropsUnusedMethods(t *testing.T) {
	suite.Only(t, suite.Integration)
	path, err := program.Build(t.Context(), "../..", t.TempDir(), "enforcer")
	if err != nil {
		t.Fatal(err)
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	hasMethod := func(name string) bool { return bytes.Contains(binary, []byte("net/http.(*Server)."+name)) }
	if !hasMethod("Shutdown") || hasMethod("ListenAndServeTLS") {
		t.Error("something calls methods by reflection, as a template does: look for ReflectMethod in the output of go build -ldflags=-dumpdep")
	}
}
