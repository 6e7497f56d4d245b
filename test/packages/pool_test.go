package packages

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// pool is three enforcers behind one address, which spreads connections over the ready ones as a Service does.
type pool struct {
	url       string
	policies  string // a folder
	stage     *program.Stage
	enforcers program.Pool
	unready   atomic.Pointer[program.Enforcer]
}

var cookbookVendor = root + "/config/cookbook/vendor.yaml"

// policyFolder returns a new folder with the policies of all tests.
func policyFolder(t *testing.T, vendorPolicy string) string {
	t.Helper()
	policies := t.TempDir()
	for _, path := range []string{"testdata/policies.yaml", root + "/config/samples/per-client.yaml", vendorPolicy} {
		check(t, os.WriteFile(filepath.Join(policies, filepath.Base(path)), must(os.ReadFile(path)), 0o600))
	}
	return policies
}

func startPool(t *testing.T) *pool { return startPoolWith(t, cookbookVendor) }

func startPoolWith(t *testing.T, vendorPolicy string) *pool {
	t.Helper()
	dir := t.TempDir()
	policies := policyFolder(t, vendorPolicy)
	binary, err := program.BuildEnforcer(t.Context(), root, dir)
	check(t, err)
	p := &pool{policies: policies, stage: must(program.NewStageIn(t.Context(), dir, io.Discard))}
	t.Cleanup(p.stage.Kill)
	p.enforcers, err = p.stage.StartPool(program.PoolOptions{Size: 3, Binary: binary, Flags: []string{"--policies", policies}})
	check(t, err)
	service := enforcertest.Listen(t)
	t.Cleanup(func() { _ = service.Close() })
	p.url = "http://" + service.Addr().String()
	go p.spread(service)
	return p
}

func (p *pool) spread(service net.Listener) {
	for next := 0; ; next++ {
		caller, err := service.Accept()
		if err != nil {
			return
		}
		if p.enforcers[next%len(p.enforcers)] == p.unready.Load() {
			next++
		}
		go p.forward(caller, p.enforcers[next%len(p.enforcers)].HTTP)
	}
}

func (p *pool) forward(caller net.Conn, address string) {
	defer func() { _ = caller.Close() }()
	enforcer, err := new(net.Dialer).DialContext(p.stage.Context, "tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(enforcer, caller)
		_ = enforcer.Close()
	}()
	_, _ = io.Copy(caller, enforcer)
}

// rollOut replaces one enforcer after the other.
func (p *pool) rollOut(t *testing.T) {
	t.Helper()
	for _, e := range p.enforcers {
		p.unready.Store(e)
		program.Stop(e.Program)
		check(t, e.Restart())
		check(t, p.enforcers.AwaitConnected())
	}
	p.unready.Store(nil)
}

func (p *pool) awaitWaiting(t *testing.T, requests int) {
	t.Helper()
	check(t, p.stage.AwaitWaiting(p.enforcers, requests))
}

// awaitUsage waits until the test's client has used some of its yearly quota, and holds nothing.
func (p *pool) awaitUsage(t *testing.T, domain string, want int) {
	t.Helper()
	wait.For(t, "the balance", func() error {
		body := strings.NewReader(fmt.Sprintf(`{"headers":{"x-work":%q}}`, t.Name()))
		resp, err := http.DefaultClient.Do(must(http.NewRequestWithContext(t.Context(), http.MethodPost, p.url+"/v1/balance/"+domain, body)))
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		var balance struct {
			Limits []struct {
				Limit      string
				Used, Held int
			}
		}
		check(t, json.NewDecoder(resp.Body).Decode(&balance))
		for _, l := range balance.Limits {
			if l.Limit == domain+"/yearly" && l.Used == want && l.Held == 0 {
				return nil
			}
		}
		return fmt.Errorf("it is %+v, want %d used", balance, want)
	})
}
