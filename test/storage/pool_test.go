package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/internal/program"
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

// pool is a pool of enforcers in their own processes, each with a volume.
type pool struct {
	t         *testing.T
	stage     *program.Stage
	current   string // path of this commit's enforcer
	enforcers program.Pool
}

// start starts a pool with some limits. Its enforcers are of an earlier commit, unless that is "".
func start(t *testing.T, limits, commit string) *pool {
	t.Helper()
	p := &pool{t: t}
	var err error
	p.stage, err = program.NewStage(t.Context(), t.TempDir(), "storage", io.Discard)
	p.must(err)
	t.Cleanup(p.close)
	p.current, err = program.BuildEnforcer(t.Context(), "../..", p.stage.Dir)
	p.must(err)
	binary := p.current
	if commit != "" {
		binary, err = program.BuildEnforcerAt(t.Context(), "../..", commit, "../../bin/releases")
		p.must(err)
	}
	policyFile := filepath.Join(p.stage.Dir, "web.yaml")
	p.must(os.WriteFile(policyFile, []byte(policyHeader+limits), 0o600))
	p.enforcers, err = p.stage.StartPool(program.PoolOptions{
		Size: poolSize, Binary: binary, Flags: []string{"--policies", policyFile},
		Configure: func(e *program.Enforcer) { e.Flags = append(e.Flags, "--storage", filepath.Join(p.stage.Dir, e.Name)) },
	})
	p.must(err)
	return p
}

func (p *pool) must(err error) {
	if p.t.Helper(); err != nil {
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

// restart kills all enforcers that are running at once, and starts them again.
func (p *pool) restart() {
	p.t.Helper()
	for _, one := range p.enforcers {
		one.Signal(os.Kill)
	}
	for _, one := range p.enforcers {
		one.Kill()
		p.must(one.Restart())
	}
	p.must(p.enforcers.AwaitConnected())
}

// answer has the fields of all routes that the tests call.
type answer struct {
	Remaining int64
	Hold      string
}

// post calls the HTTP API of an enforcer. Any status but 200 is an error.
func post(e *program.Enforcer, path, body string) (a answer, err error) {
	resp, err := httpClient.Post("http://"+e.HTTP+path, "application/json", strings.NewReader(body))
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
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
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return fmt.Errorf("/v1/stored of %s: %w", e.Name, err)
		}
	}
	return nil
}
