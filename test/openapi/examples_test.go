package openapi

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/internal/testkit/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

var tools = flag.String("tools", "", "the folder that tools/install.sh prints")

// language is a section of docs/http.md. Its two blocks of code are the files sluice and app.
type language struct {
	name, ending string
	checks       []string // commands; one of them may compile
	driver       string   // the command that runs testdata/driver
}

var languages = []language{
	{"python", ".py", []string{
		"python3 -m mypy --strict --python-version 3.10 --cache-dir " + os.DevNull + " sluice.py app.py driver.py",
		"tools/python/bin/ruff check --isolated --line-length 110 --target-version py310 --select E,F,W,B,I,UP,SIM sluice.py app.py driver.py",
	}, "python3 driver.py"},
	{"typescript", ".ts", []string{
		"node_modules/.bin/tsc --strict --noUncheckedIndexedAccess --erasableSyntaxOnly --skipLibCheck " +
			"--module nodenext --target es2022 --lib es2022 --types node driver.ts",
		"node_modules/.bin/biome lint --error-on-warnings sluice.ts app.ts driver.ts",
	}, "node driver.js"},
}

// example is a folder with the code of one language.
type example struct {
	language
	t   *testing.T
	dir string
}

func extract(t *testing.T, l language) example {
	e := example{l, t, t.TempDir()}
	blocks := regexp.MustCompile("(?s)\n```"+l.name+"\n(.*?\n)```\n").FindAllSubmatch(must(os.ReadFile("../../docs/http.md")), -1)
	if len(blocks) != 2 {
		t.Fatalf("docs/http.md has %d blocks of %s, want 2", len(blocks), l.name)
	}
	for name, code := range map[string][]byte{"sluice": blocks[0][1], "app": blocks[1][1], "driver": must(os.ReadFile("testdata/driver" + l.ending))} {
		writeFile(t, filepath.Join(e.dir, name+l.ending), string(code))
	}
	for link, target := range map[string]string{"tools": ".", "node_modules": "node_modules", "package.json": "package.json"} {
		if err := os.Symlink(filepath.Join(*tools, target), filepath.Join(e.dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	return e
}

// run runs a command, and returns what it prints and what it logs.
func (e example) run(command string, env ...string) (out, log string) {
	e.t.Helper()
	words := strings.Fields(command)
	cmd := exec.CommandContext(e.t.Context(), words[0], words[1:]...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr, cmd.Env = e.dir, &stderr, slices.Concat(os.Environ(), env)
	stdout, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("%s: %v\n%s%s", command, err, stdout, &stderr)
	}
	return string(stdout), stderr.String()
}

// prints runs the driver against a URL, and checks the results of its steps. It returns the log.
func (e example) prints(want, url, arguments, tokenFile string) string {
	e.t.Helper()
	out, log := e.run(e.driver+" "+arguments, "SLUICE_URL="+url, "SLUICE_TOKEN_FILE="+tokenFile)
	if got := strings.Join(strings.Fields(out), " "); got != want {
		e.t.Errorf("driver %s prints %q, want %q\n%s", arguments, got, want, log)
	}
	return log
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	return enforcertest.Serve(t, handler).URL
}

// lossyProxy forwards calls to an enforcer, but drops the first settlement. It answers /v1/test/renewed
// when a renewal has succeeded.
func lossyProxy(t *testing.T, enforcerURL string) string {
	renewed := make(chan struct{})
	markRenewed := sync.OnceFunc(func() { close(renewed) })
	var dropped atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(enforcerURL)))
	proxy.Transport = web.Transport
	proxy.ModifyResponse = func(resp *http.Response) error {
		if strings.HasPrefix(resp.Request.URL.Path, "/v1/renew/") && resp.StatusCode == http.StatusOK {
			markRenewed()
		}
		return nil
	}
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/test/renewed":
			_, _ = io.Copy(io.Discard, r.Body) // only then does the context end with the connection
			select {
			case <-renewed:
			case <-r.Context().Done():
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"outcome":"done"}`)
		case strings.HasPrefix(r.URL.Path, "/v1/settle/") && !dropped.Swap(true):
			panic(http.ErrAbortHandler)
		default:
			proxy.ServeHTTP(w, r)
		}
	})
}

// stoppingQueue answers its first call as a stopping enforcer does. It admits the others after a wait that outlasts the
// driver's timeout.
func stoppingQueue(t *testing.T) string {
	var stopped atomic.Bool
	return serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if !stopped.Swap(true) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		time.Sleep(200 * time.Millisecond)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"outcome":"admitted"}`)
	})
}

func TestExamples(t *testing.T) {
	suite.Only(t, suite.Examples)
	if *tools == "" {
		t.Fatal("-tools must name the folder with the tools for Python and TypeScript: run make http-examples")
	}
	issuer := tokentest.New()
	open, restricted, unready, minority := start(t, enforcer.Options{Policies: policies}), startRestricted(t, issuer), startUnready(t), startInMinority(t)
	token := writeFile(t, filepath.Join(t.TempDir(), "token"), issuer.Token("shop", "web")+"\n")
	silent := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	broken := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			e := extract(t, l)
			for _, command := range l.checks {
				e.run(command, "PYTHONPATH="+filepath.Join(*tools, "python"))
			}

			e.prints("200 200 429+wait text failed", lossyProxy(t, open), "60 open serve serve serve slow fail", "")
			balance := newChecker(t, open).send(open, 200, call{route: "POST /v1/balance/models", body: "{" + strings.Replace(alice, "alice", l.name, 1) + "}"})
			if limit := balance["limits"].([]any)[0].(map[string]any); limit["used"] != 1234.0+2000 || limit["held"] != 0.0 {
				t.Errorf("the balance is %v, want the real cost, and the estimate of the work that failed", limit)
			}
			e.prints("text denied-429", open, "60 open quick quick", "")

			e.prints("200 text", restricted, "60 open serve quick", token)
			e.prints("refused refused", restricted, "60 open serve quick", "")
			e.prints("denied-503", minority, "60 open quick", "")

			for url, timeout := range map[string]string{unready: "60", broken: "60", silent: "0.05"} {
				if log := e.prints("200 text", url, timeout+" open serve quick", ""); strings.Count(log, "no enforcer answers") != 2 {
					t.Errorf("the log of two calls without an answer is %q", log)
				}
			}
			e.prints("503+wait denied-503", broken, "60 closed serve quick", "")

			e.prints("denied-503", broken, "60 open wait", "")
			if log := e.prints("admitted", stoppingQueue(t), "0.05 open wait", ""); strings.Count(log, "no enforcer answers") != 1 {
				t.Errorf("the log of a request that waits at a second enforcer is %q", log)
			}
		})
	}
}
