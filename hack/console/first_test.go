package console

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// startStandalone runs what make standalone runs. It returns the address of the console, and the commands that the user should try.
func startStandalone(t *testing.T) (console, commands string) {
	t.Helper()
	bin := t.TempDir()
	enforcer, _ := filepath.Abs("../../bin/enforcer")
	if err := os.Symlink(enforcer, filepath.Join(bin, "enforcer")); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-o", filepath.Join(bin, "launcher"), "./hack/local/standalone")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "launcher"), "--bin", bin, "--base-port", "0")
	cmd.Dir = "../.."
	cmd.Stderr = t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if address, ok := strings.CutPrefix(line, "Console: "); ok {
			console = address + "/"
		} else if commands != "" || strings.HasPrefix(line, "for ") {
			commands += line + "\n"
			if strings.HasPrefix(line, "done") {
				return console, commands
			}
		}
	}
	t.Fatal("standalone has printed no commands")
	return "", ""
}

// limits returns the names in the table of limits.
func (p *page) limits() []string {
	return value[[]string](p, "[...document.querySelectorAll('#limits .name')].map((e) => e.textContent)")
}

func TestTheFirstViewOfStandalone(t *testing.T) {
	suite.Only(t, suite.Console)
	console, commands := startStandalone(t)
	if out, err := exec.CommandContext(t.Context(), "bash", "-c", commands).CombinedOutput(); err != nil || !strings.Contains(string(out), "200 from") {
		t.Fatalf("%s: %v: %s", commands, err, out)
	}
	p := open(t, console)
	p.sees("#summary", "Figures of all 3 enforcers")
	p.looks("standalone-first", 1280, "light")
	if got := value[string](p, "document.querySelector('#problems').innerText"); got != "" {
		t.Errorf("the page warns: %s", got)
	}
	if got := p.limits(); !slices.Equal(got, []string{"per-client"}) {
		t.Fatalf("the page shows the limits %q, want only the one with requests", got)
	}

	wait.For(t, "the plot to show the requests", func() error {
		if got := value[string](p, "document.querySelector('#limits .area')?.ariaLabel ?? ''"); got == "" || strings.Contains(got, "value is 0/s") {
			return fmt.Errorf("it says %q", got)
		}
		return nil
	})
	if value[bool](p, "document.querySelector('.area .lacking') !== null || !document.querySelector('#lacking').hidden") {
		t.Error("the plot shows the time before the pool has started")
	}
	p.looksEverywhere("standalone")

	value[bool](p, "document.querySelector('#unused').click(), true")
	if got := p.limits(); len(got) < 10 || got[0] != "per-client" {
		t.Errorf("all limits are %q, want the one with requests first", got)
	}
	p.looks("standalone-all", 1280, "light")
	p.isClean()
}

// The first answer of an enforcer has neither rates nor clients, because it only starts to measure them.
func TestTheFirstViewDoesNotDenyTheTraffic(t *testing.T) {
	suite.Only(t, suite.Console)
	pool := startPool(t, "testdata/policies", 1)
	ask(t.Context(), pool[0], "storefront", "/", "acme")
	load(t, pool)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: pool[0].Admin})
	once := make(chan bool, 1)
	once <- true
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/figures" {
			select {
			case <-once:
			case <-r.Context().Done():
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	p := open(t, server.URL+"/")
	defer p.close()
	p.sees("#limits", "per-customer")
	if got := value[string](p, "document.querySelector('#figures').innerText"); strings.Contains(strings.ToLower(got), "no requests") || strings.Contains(got, "0 of 80") {
		t.Errorf("the page says:\n%s", got)
	}

	// Rows change places only for a clear difference.
	for _, c := range []struct{ rates, want string }{
		{"{search: 100, capacity: 40, attempts: 10}", "search capacity attempts per-customer"},
		{"{search: 100, capacity: 150, attempts: 10}", "search capacity attempts per-customer"},
		{"{search: 100, capacity: 150, attempts: 500}", "attempts search capacity per-customer"},
	} {
		value[bool](p, fmt.Sprintf("latest.limits.forEach((l) => { l.plot = {admitted: Array(90).fill((%s)[l.limit] ?? 0)} }), show(latest), true", c.rates))
		if got := strings.Join(p.limits(), " "); got != c.want {
			t.Errorf("with the rates %s, the order is %s, want %s", c.rates, got, c.want)
		}
	}
}
