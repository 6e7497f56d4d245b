package console

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// save writes a temporary file, and returns its path.
func save(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// firstExample returns the first block of YAML on a page of the manual.
func firstExample(t *testing.T, page string) string {
	t.Helper()
	return firstYAML(readFile(t, "../../docs/"+page))
}

// loginRecipe returns the guide's limit on logins.
func loginRecipe(t *testing.T) string {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, "../../docs/policies.md"), `<a id="limit-logins">`)
	return firstYAML(section)
}

func firstYAML(markdown string) string {
	_, rest, _ := strings.Cut(markdown, "```yaml\n")
	example, _, _ := strings.Cut(rest, "```")
	return example
}

func recipe(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, "../../config/cookbook/"+name)
}

var (
	ports      = loopback.OfProcess()
	targetRefs = regexp.MustCompile(`  targetRefs:\n.*\n`)
)

func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := ports.Free(t.Context())
	must(t, err)
	return address
}

// startServer runs a program until the test ends, and waits until it listens.
func startServer(t *testing.T, address string, env []string, path string, args ...string) {
	t.Helper()
	server, err := program.Start(filepath.Base(path), t.TempDir(), env, path, args...)
	must(t, err)
	t.Cleanup(server.KillGroup)
	wait.For(t, server.Name, func() error {
		must(t, server.Failed())
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// protect follows the manual to put nginx or Envoy and three enforcers in front of an application, and returns the site's URL.
// The test is the load balancer, so X-Forwarded-For names the client.
func protect(t *testing.T, proxy, policy, app string) string {
	t.Helper()
	policyFile := save(t, "policy.yaml", targetRefs.ReplaceAllString(policy, ""))
	enforcers := startPool(t, policyFile, 3).Each(func(e *program.Enforcer) string {
		if proxy == "envoy" {
			return e.RLS
		}
		return e.HTTP
	})
	at := proxytest.Site{Dir: t.TempDir(), V4: freeAddress(t)}
	config := exec.CommandContext(t.Context(), "../../bin/kubectl-sluice", "config", proxy, "-f", policyFile, "--app", app,
		"--enforcers", strings.Join(enforcers, ","), "--listen", at.V4, "--balancer", "127.0.0.1", "--fail-closed")
	config.Stderr = t.Output()
	printed, err := config.Output()
	must(t, err)
	file := save(t, "site.yaml", proxytest.Patient(string(printed)))
	args := proxytest.EnvoyCommand(at, file)
	if proxy == "nginx" {
		main, err := proxytest.NginxMain(at, file)
		must(t, err)
		args = proxytest.NginxCommand(at, save(t, "nginx.conf", main))
	}
	path := os.Getenv(strings.ToUpper(proxy))
	if path == "" {
		t.Fatalf("%s is not the path of a proxy: run make applications, which finds or fetches one", strings.ToUpper(proxy))
	}
	startServer(t, at.V4, at.Environment(path), path, args...)
	return "http://" + at.V4
}

// checkCount compares what an application has counted with the limit. A stall can explain too few requests, but never too many.
func checkCount(t *testing.T, meter *stall.Meter, what string, got, limit int) {
	t.Helper()
	switch {
	case got > limit:
		t.Errorf("%s: the application got %d, want %d", what, got, limit)
	case got < limit:
		meter.Missed(t, "%s: the application got only %d, want %d", what, got, limit)
	}
}

// statusOf sends a request without following redirects. It returns 0 if there is no response.
func statusOf(req *http.Request) int {
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // closing early would abort the request
	return resp.StatusCode
}

// abandon hangs up as soon as the application has counted a request.
func abandon(t *testing.T, req *http.Request, count func() int) {
	t.Helper()
	before := count()
	ctx, hangUp := context.WithCancel(req.Context())
	status := make(chan int, 1)
	go func() { status <- statusOf(req.WithContext(ctx)) }()
	wait.Until(t, "the request to arrive or be denied", func() bool { return count() > before || len(status) > 0 })
	hangUp()
	<-status
}
