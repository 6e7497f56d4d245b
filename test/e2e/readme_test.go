package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// The test pushes to registry. The nodes pull the same names from registryForNodes
// (hack/cluster/templates/hosts.toml).
const (
	registry         = "localhost:15000"
	registryForNodes = "198.18.255.1:15000"
)

// background runs a program until the test ends, and waits until it is ready.
func background(t *testing.T, ready func(*program.Program) error, path string, args ...string) {
	t.Helper()
	s, err := program.NewStageIn(t.Context(), t.TempDir(), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	p, err := s.Start(filepath.Base(path), nil, path, args...)
	if err == nil {
		err = s.Eventually(p.Name, func() error { return ready(p) })
	}
	if err != nil {
		t.Fatal(err)
	}
}

func startRegistry(t *testing.T) {
	background(t, func(p *program.Program) error { return p.Ready("http://" + registry + "/v2/") },
		root+"/bin/local/registry", registry, registryForNodes)
}

// followReadme starts an empty registry, and runs the commands of the README's section "Install
// it" as they are written. The last one must show admitted and denied requests.
func followReadme(t *testing.T) {
	startRegistry(t)
	t.Setenv("REGISTRY", registry+"/sluice")

	text, err := os.ReadFile(root + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Install it\n")
	section, _, _ = strings.Cut(section, "\n#")
	var last string
	for line := range strings.Lines(strings.ReplaceAll(section, "\\\n", "")) {
		line, isCommand := strings.CutPrefix(line, "    ")
		switch {
		case !isCommand:
		case strings.HasPrefix(line, "kubectl port-forward"): // the reader continues in another terminal
			background(t, forwards, "bash", "-c", "exec "+line)
		default:
			last = shell(t, line)
		}
	}
	if !regexp.MustCompile(`^\s*\d\d 200\s+\d+ 429\s*$`).MatchString(last) {
		t.Fatalf("the README ends with %q, want at least 10 times 200, and otherwise 429", last)
	}
}

// forwards returns nil once kubectl port-forward listens.
func forwards(p *program.Program) error {
	text, err := os.ReadFile(p.Log)
	if !strings.Contains(string(text), "Forwarding from") {
		return errors.Join(errors.New("kubectl does not forward the port"), err, p.Failed())
	}
	return nil
}

// shell runs a command line that must succeed, and returns its output.
func shell(t *testing.T, line string) string {
	t.Helper()
	out, err := command(t.Context(), "", "bash", "-o", "pipefail", "-c", line)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("$ %s\n%s", strings.TrimSpace(line), out)
	return out
}

// kind stands in for kind. Like kind, it imports an archive with ctr on each node.
const kind = `#!/bin/sh
case "$*" in
  "get clusters") echo e2e ;;
  "load image-archive $3 --name e2e") hack/cluster/cluster.sh load "$3" ;;
  *) exit 2 ;;
esac
`

// deployToKind replaces the installation by images that no registry has. make must not return
// before all pods run them. Then it returns to the current release.
func (c *cluster) deployToKind(t *testing.T, current release) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "kind"), []byte(kind), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Setenv("REGISTRY", "")
	shell(t, "kubectl config set-context kind-e2e --cluster=sluice --user=admin")
	shell(t, "make deploy KIND=e2e IMAGES=--out="+dir)
	loaded := releaseOf(t, dir)
	if err := errors.Join(c.runImages(t.Context(), loaded.manager, loaded.enforcer), c.awaitDenied(t.Context(), "storefront", t.Name())); err != nil {
		t.Error(err)
	}
	if err := errors.Join(current.apply(t.Context()), c.awaitImages(t.Context(), current.manager, current.enforcer)); err != nil {
		t.Fatal(err)
	}
}
