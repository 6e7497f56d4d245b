package pipeline

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/kubetest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const (
	root = "../.."

	// poolSize is the number of enforcers that the files in config/proxies name.
	poolSize = 3

	keyHeader = "X-Api-Key"
)

// proxy is a proxy with a file of config/proxies.
type proxy struct {
	name    string
	program string // as hack/proxies/install.sh names it
	file    string

	// closed is the old and the new text for failing closed, so that no request passes without a decision.
	closed [2]string

	place   func(proxytest.Site) []string
	command func(at proxytest.Site, file string) []string
	main    func(at proxytest.Site, file string) (string, error) // unless nil, returns a file that includes the configuration
}

var proxies = []proxy{
	{
		name: "Envoy", program: "envoy", file: "envoy.yaml",
		closed: [2]string{"failure_mode_deny: false", "failure_mode_deny: true"},
		place:  proxytest.PlaceEnvoy, command: proxytest.EnvoyCommand,
	},
	{
		name: "Envoy-ext_proc", program: "envoy", file: "envoy-ext-proc.yaml",
		closed: [2]string{"failure_mode_allow: true", "failure_mode_allow: false"},
		place:  proxytest.PlaceEnvoy, command: proxytest.EnvoyCommand,
	},
	{
		name: "nginx", program: "nginx", file: "nginx.conf",
		closed: [2]string{proxytest.NginxFailsOpen, ""},
		place:  proxytest.PlaceNginx, command: proxytest.NginxCommand, main: proxytest.NginxMain,
	},
}

// world is an API server, the manager, the enforcers and an application.
type world struct {
	stage   *program.Stage
	cluster *kubetest.Cluster
	pool    program.Pool
	app     *application
}

func start(t *testing.T) *world {
	t.Helper()
	stage, err := program.NewStageIn(t.Context(), t.TempDir(), t.Output())
	must(t, err)
	w := &world{stage: stage, app: startApplication(t)}
	w.cluster, err = kubetest.Start(stage, kubetest.Options{Root: root, Assets: os.Getenv("KUBEBUILDER_ASSETS")})
	must(t, err)
	t.Cleanup(w.cluster.Close)
	t.Cleanup(func() {
		stage.Kill()
		if t.Failed() {
			printLogs(t, stage.Dir)
		}
	})
	must(t, w.cluster.ApplyPool())

	flags, err := w.cluster.EnforcerFlags()
	must(t, err)
	w.pool, err = stage.LaunchPool(program.PoolOptions{Size: poolSize, Binary: w.build(t, "enforcer"), Flags: flags})
	must(t, err)

	flags, err = w.cluster.ManagerFlags(w.pool)
	must(t, err)
	flags = append(flags, "--metrics-listen", "0", "--health-listen", "0", "--leader-elect=false")
	_, err = stage.Start("manager", nil, w.build(t, "manager"), flags...)
	must(t, err)
	must(t, w.pool.AwaitConnected())
	return w
}

func (w *world) build(t *testing.T, name string) (path string) {
	t.Helper()
	path, err := program.Build(t.Context(), root, w.stage.Dir, name)
	must(t, err)
	return path
}

// startProxy starts a proxy until the end of a test, and returns its address once it reaches the application.
func (w *world) startProxy(t *testing.T, p proxy) (address string) {
	t.Helper()
	path := install(t, p.program)
	address, err := w.stage.Ports.Free(t.Context())
	must(t, err)
	at := proxytest.Site{Dir: t.TempDir(), V4: address, App: w.app.address, Enforcers: w.pool}
	running, err := w.stage.Start(p.name, at.Environment(path), path, p.command(at, p.configure(t, at))...)
	must(t, err)
	t.Cleanup(func() { program.Stop(running) }) // a kill would leave the worker of nginx running

	wait.For(t, p.name+" to answer", func() error { return running.Ready("http://" + address) })
	return address
}

// configure writes the files of a proxy, and returns the one that its program reads.
func (p proxy) configure(t *testing.T, at proxytest.Site) (file string) {
	t.Helper()
	original, err := os.ReadFile(filepath.Join(root, "config/proxies", p.file))
	must(t, err)
	text := strings.NewReplacer(append(p.place(at), p.closed[:]...)...).Replace(string(original))
	file = filepath.Join(at.Dir, p.file)
	must(t, os.WriteFile(file, []byte(proxytest.Patient(text)), 0o600))
	if p.main == nil {
		return file
	}
	text, err = p.main(at, file)
	must(t, err)
	file = filepath.Join(at.Dir, "main-"+p.file)
	must(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// install returns the path of a proxy's program. The first call on a machine may download it.
func install(t *testing.T, name string) (path string) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), root+"/hack/proxies/install.sh", name)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("this test needs %s, and hack/proxies/install.sh cannot bring it: %v\n%s", name, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// application counts the requests that reach it.
type application struct {
	address string

	mu    sync.Mutex
	byKey map[string]int
}

func startApplication(t *testing.T) *application {
	a := &application{byKey: map[string]int{}}
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	a.address = server.Listener.Addr().String()
	return a
}

// ServeHTTP implements http.Handler.
func (a *application) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range keySpellings() { // as PHP does
		if key := r.Header.Get(name); key != "" {
			a.byKey[key]++
			return
		}
	}
}

// keySpellings returns keyHeader with all mixtures of dashes, underscores and dots.
func keySpellings() (names []string) {
	for _, first := range "-_." {
		for _, second := range "-_." {
			names = append(names, fmt.Sprintf("X%cApi%cKey", first, second))
		}
	}
	return names
}

func (a *application) served(key string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byKey[key]
}

// get sends a request with an API key.
func get(ctx context.Context, address, key string) (status int, err error) {
	return getWith(ctx, address, keyHeader, key)
}

// getWith sends a request with one header.
func getWith(ctx context.Context, address, name, value string) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/orders", address), http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Header.Set(name, value)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}

// limited returns the number of requests that an enforcer has denied because of a limit.
func limited(t *testing.T, e *program.Enforcer) float64 {
	t.Helper()
	metrics, err := e.Metrics()
	must(t, err)
	return metrics.Sum("sluice_limit_tokens_total", `outcome="limited"`)
}

// printLogs prints the end of each log, because the folder does not outlive the test.
func printLogs(t *testing.T, dir string) {
	const shown = 2000 // bytes
	logs, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, path := range logs {
		if text, err := os.ReadFile(path); err == nil {
			t.Logf("the end of %s:\n%s", filepath.Base(path), text[max(0, len(text)-shown):])
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
