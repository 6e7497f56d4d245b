package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const poolSize = 3

const policyHeader = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
`

var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// build returns the path of this commit's enforcer.
var build func() (string, error)

// building lets parallel tests wait for one build of a release, instead of each making its own.
var building sync.Mutex

// buildRelease returns the path of a release's enforcer.
func buildRelease(ctx context.Context, commit string) (string, error) {
	building.Lock()
	defer building.Unlock()
	return program.BuildEnforcerAt(ctx, "../..", commit, "../../bin/releases")
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "storage")
	if err != nil {
		log.Fatal(err)
	}
	build = sync.OnceValues(func() (string, error) { return program.BuildEnforcer(context.Background(), "../..", dir) })
	m.Run()
	_ = os.RemoveAll(dir)
}

// pool is a pool of enforcers in their own processes.
type pool struct {
	t         *testing.T
	stage     *program.Stage
	current   string // path of this commit's enforcer
	enforcers program.Pool
	store     store
	renames   int
}

// store says where a pool keeps its counts.
type store struct {
	volumes   bool
	url, name string // of the database, and of the pool in it
	table     string // a file with the rows of the table "customers", or ""
}

// start starts a pool with some limits and with volumes. Its enforcers are of an earlier commit, unless that is "".
func start(t *testing.T, limits, commit string) *pool {
	t.Helper()
	p := launch(t, limits, commit, store{volumes: true})
	p.must(p.enforcers.AwaitConnected())
	return p
}

// launch is start with any store, and more variables. It does not wait for the enforcers.
func launch(t *testing.T, limits, commit string, s store, env ...string) *pool {
	t.Helper()
	p := &pool{t: t, store: s}
	var err error
	p.stage, err = program.NewStage(t.Context(), t.TempDir(), "storage", io.Discard)
	p.must(err)
	t.Cleanup(p.close)
	p.current, err = build()
	p.must(err)
	binary := p.current
	if commit != "" {
		binary, err = buildRelease(t.Context(), commit)
		p.must(err)
	}
	p.must(os.WriteFile(p.policyFile(), []byte(policyHeader+limits), 0o600))
	p.enforcers, err = p.stage.LaunchPool(program.PoolOptions{Name: s.name, Size: poolSize, Binary: binary, Env: env, Configure: p.setFlags})
	p.must(err)
	return p
}

func (p *pool) policyFile() string { return filepath.Join(p.stage.Dir, "web.yaml") }

// setFlags gives an enforcer the pool's store at its next start.
func (p *pool) setFlags(e *program.Enforcer) {
	e.Flags = []string{"--policies", p.policyFile()}
	if p.store.volumes {
		e.Flags = append(e.Flags, "--storage", filepath.Join(p.stage.Dir, e.Name))
	}
	if p.store.table != "" {
		e.Flags = append(e.Flags, "--table", "customers="+p.store.table)
	}
	if p.store.url != "" {
		e.Flags = append(e.Flags, "--postgres-url", p.store.url, "--postgres-pool", p.store.name)
	}
}

func (p *pool) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pool) close() {
	p.stage.Kill()
	for _, e := range p.enforcers {
		if text, err := os.ReadFile(e.Log); err == nil && p.t.Failed() {
			p.t.Logf("the end of the log of %s:\n%s", e.Name, text[max(0, len(text)-3000):])
		}
	}
}

// stop stops all enforcers at once, as an operator would.
func (p *pool) stop() {
	var all []*program.Program
	for _, e := range p.enforcers {
		all = append(all, e.Program)
	}
	program.Stop(all...)
}

// restart kills all enforcers that are running at once, and starts them again. Without volumes they get new
// names, like the pods of a Deployment.
func (p *pool) restart() {
	p.t.Helper()
	for _, one := range p.enforcers {
		one.Signal(os.Kill)
	}
	for _, one := range p.enforcers {
		one.Kill()
		if !p.store.volumes {
			p.renames++
			one.Name = fmt.Sprint("new-", p.renames)
		}
		p.setFlags(one)
		p.must(one.Restart())
	}
	p.must(p.enforcers.AwaitConnected())
}

// answer has the fields of all routes that the tests call.
type answer struct {
	Remaining int64
	Hold      string
	Limits    []struct{ Used int64 }
}

var errDenied = errors.New("denied")

// post calls the HTTP API of an enforcer. Any status but 200 is an error.
func post(e *program.Enforcer, path, body string) (a answer, err error) {
	resp, err := httpClient.Post("http://"+e.HTTP+path, "application/json", strings.NewReader(body))
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusTooManyRequests {
		err = errors.Join(err, errDenied)
	}
	if err != nil || resp.StatusCode != http.StatusOK {
		return a, errors.Join(err, fmt.Errorf("%s of %s answers %s: %s", path, e.Name, resp.Status, text))
	}
	return a, json.Unmarshal(text, &a)
}

func check(e *program.Enforcer, client string, cost int) (answer, error) {
	return post(e, "/v1/check/web", fmt.Sprintf(`{"headers":{"x-api-key":%q},"cost":%d}`, client, cost))
}

// eachStored calls f for the lines of GET /v1/stored of all enforcers.
func (p *pool) eachStored(f func(*inspect.Stored)) error {
	for _, e := range p.enforcers {
		if err := eachStoredAt(e, f); err != nil {
			return fmt.Errorf("/v1/stored of %s: %w", e.Name, err)
		}
	}
	return nil
}

func eachStoredAt(e *program.Enforcer, f func(*inspect.Stored)) error {
	resp, err := httpClient.Get("http://" + e.Admin + "/v1/stored")
	if err != nil {
		return err
	}
	for lines := json.NewDecoder(resp.Body); err == nil && lines.More(); {
		var line inspect.Stored
		if err = lines.Decode(&line); err == nil {
			f(&line)
		}
	}
	return errors.Join(err, resp.Body.Close())
}
