package packages

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

var root = must(filepath.Abs("../.."))

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// project is a folder outside the checkout, with both packages, the drivers, and the examples of the docs.
type project string

const (
	python = "venv/bin/python"
	pip    = "venv/bin/pip"
)

func newProject(t *testing.T) project {
	t.Helper()
	p := project(t.TempDir())
	check(t, os.CopyFS(string(p), os.DirFS("testdata")))
	p.extract(t, "packages/python/README.md", "python", "check.py", "hold.py", "app.py", "fake.py")
	p.extract(t, "packages/typescript/README.md", "typescript", "check.ts", "hold.ts", "app.ts", "fake.ts")
	p.extract(t, "docs/outgoing.md", "python", "vendor.py", "model.py", "stop.py")
	p.extract(t, "docs/outgoing.md", "typescript", "vendor.ts", "model.ts")

	p.run(t, root+"/hack/packages.sh", "build")
	built := func(pattern string) string { return must(filepath.Glob(root + "/bin/packages/dist/" + pattern))[0] }
	p.run(t, "python3", "-m", "venv", "venv")
	p.run(t, pip, "install", built("*.whl"))
	p.run(t, "npm", "install", "--no-audit", "--ignore-scripts", built("*.tgz"))
	p.compile(t, "driver.ts habits.ts usage.ts check.ts hold.ts app.ts fake.ts vendor.ts")
	return p
}

func (p project) compile(t *testing.T, files string) {
	t.Helper()
	p.run(t, strings.Fields("node_modules/.bin/tsc --strict --skipLibCheck --module nodenext --target es2022 --lib es2022 "+files)...)
}

// extract writes the blocks of one language in a page to files.
func (p project) extract(t *testing.T, page, language string, files ...string) {
	t.Helper()
	text := must(os.ReadFile(filepath.Join(root, page)))
	blocks := regexp.MustCompile("(?s)\n```"+language+"\n(.*?\n)```\n").FindAllSubmatch(text, -1)
	if len(blocks) != len(files) {
		t.Fatalf("%s has %d blocks of %s, want %d", page, len(blocks), language, len(files))
	}
	for i, name := range files {
		check(t, os.WriteFile(filepath.Join(string(p), name), blocks[i][1], 0o600))
	}
}

func (p project) command(t *testing.T, words ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir = string(p)
	return cmd
}

func (p project) run(t *testing.T, words ...string) {
	t.Helper()
	if out, err := p.command(t, words...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", words, err, out)
	}
}

// tryExamples runs the examples of the docs as they are written.
func (p project) tryExamples(t *testing.T, url string) {
	p.run(t, pip, "install", "--no-compile", "-r", "requirements.txt")
	p.run(t, "venv/bin/mypy", "--strict", "check.py", "hold.py", "app.py", "fake.py", "vendor.py", "stop.py")
	vendor := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "prices") })
	env := []string{"SLUICE_URL=" + url, "VENDOR_URL=" + vendor, "NO_PROXY=127.0.0.1"}
	for name, want := range map[string]string{"check": "admitted", "hold": "admitted", "vendor": "prices"} {
		p.start(t, env, python, name+".py").prints(want)
		p.start(t, env, "node", name+".js").prints(want)
	}
	p.start(t, env, python, "fake.py").succeeds()
	p.start(t, env, "node", "fake.js").succeeds()
	stopping := p.start(t, env, python, "-u", "stop.py").prints("working")
	stopping.signal(syscall.SIGTERM)
	stopping.succeeds()
	p.tryServer(t, url, "venv/bin/uvicorn", "--no-access-log", "app:app")
	p.tryServer(t, url, "node", "app.js")

	p.run(t, pip, "install", "--force-reinstall", "--no-deps", "git+file://"+root+"#subdirectory=packages/python")
	p.start(t, env, python, "check.py").prints("admitted")
}

// tryServer calls an example server until it has both served and denied a request.
func (p project) tryServer(t *testing.T, url string, command ...string) {
	t.Helper()
	address := enforcertest.FreeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	p.start(t, []string{"SLUICE_URL=" + url, "PORT=" + port, "UVICORN_PORT=" + port}, command...)
	served := false
	wait.For(t, "a 200 and a 429 of "+command[0], func() error {
		req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/orders", http.NoBody))
		req.Header.Set("X-Api-Key", command[0])
		for range 100 {
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return err
			}
			_ = resp.Body.Close()
			served = served || resp.StatusCode == http.StatusOK && resp.Header.Get("RateLimit") != ""
			if served && resp.StatusCode == http.StatusTooManyRequests && resp.Header.Get("Retry-After") != "" {
				return nil
			}
		}
		return fmt.Errorf("no request was denied; some were served: %t", served)
	})
}
