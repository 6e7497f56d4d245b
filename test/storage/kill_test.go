// Package storage kills all enforcers of a pool at once, again and again, and checks that clients do not
// get back their used tokens.
package storage

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/program"
)

const (
	poolSize = 3
	rate     = 200 // requests per second of each client

	// defaultKills is the number of kills. SLUICE_KILLS sets another one.
	defaultKills = 4
)

const policies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: month, when: ["request.headers['x-api-key'] == 'month'"], rate: {requests: %[1]d, per: Month}, algorithm: FixedWindow, sharing: Exact}
  - {name: day, when: ["request.headers['x-api-key'] == 'day'"], rate: {requests: %[1]d, per: Day}, algorithm: FixedWindow}
  - {name: bucket, when: ["request.headers['x-api-key'] == 'bucket'"], rate: {requests: %[1]d, per: 8760h}}
`

// pool is a pool of enforcers in their own processes.
type pool struct {
	t         *testing.T
	enforcers program.Pool
}

func start(t *testing.T, quota int) *pool {
	stage, err := program.NewStage(t.Context(), t.TempDir(), "storage", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stage.Close)
	binary, err := program.BuildEnforcer(t.Context(), "../..", stage.Dir)
	if err != nil {
		t.Fatal(err)
	}
	policyFile := filepath.Join(stage.Dir, "web.yaml")
	if err := os.WriteFile(policyFile, fmt.Appendf(nil, policies, quota), 0o600); err != nil {
		t.Fatal(err)
	}
	enforcers, err := stage.StartPool(program.PoolOptions{
		Size: poolSize, Binary: binary, Flags: []string{"--policies", policyFile},
		Configure: func(e *program.Enforcer) { e.Flags = append(e.Flags, "--storage", filepath.Join(stage.Dir, e.Name)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return &pool{t, enforcers}
}

// restart kills all enforcers at once, and starts them again.
func (p *pool) restart() {
	for _, one := range p.enforcers {
		one.Signal(os.Kill)
	}
	for _, one := range p.enforcers {
		one.Kill()
		if err := one.Restart(); err != nil {
			p.t.Fatal(err)
		}
	}
	if err := p.enforcers.AwaitConnected(); err != nil {
		p.t.Fatal(err)
	}
}

// ask sends a request of a client to any enforcer, and reports whether it was admitted.
func (p *pool) ask(client string) bool {
	url := "http://" + p.enforcers[rand.IntN(poolSize)].HTTP + "/v1/check/web"
	resp, err := http.Post(url, "application/json", strings.NewReader(fmt.Sprintf(`{"headers":{"x-api-key":%q}}`, client)))
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// load sends requests of a client until ctx ends, and counts the admitted ones.
func (p *pool) load(ctx context.Context, client string, admitted *atomic.Int64) {
	next := time.NewTicker(time.Second / rate)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
			if p.ask(client) {
				admitted.Add(1)
			}
		}
	}
}

// useUp sends requests of a client until none was admitted for longer than a lease lasts.
func (p *pool) useUp(client string, admitted *atomic.Int64) {
	for last := time.Now(); time.Since(last) < 1500*time.Millisecond; {
		if p.ask(client) {
			admitted.Add(1)
			last = time.Now()
		}
	}
}

func TestQuotasSurviveKills(t *testing.T) {
	kills := defaultKills
	if text := os.Getenv("SLUICE_KILLS"); text != "" {
		var err error
		if kills, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	quota := 1000 + kills*3*rate // a kill and the load before it take up to three seconds
	p := start(t, quota)
	clients := []string{"month", "day", "bucket"}
	admitted := make([]atomic.Int64, len(clients))
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for i, client := range clients {
		load.Go(func() { p.load(ctx, client, &admitted[i]) })
	}
	for range kills {
		<-time.After(time.Second + rand.N(time.Second)) // of load
		p.restart()
	}
	<-time.After(time.Second)
	stop()
	load.Wait()
	for i, client := range clients {
		before := admitted[i].Load()
		load.Go(func() { p.useUp(client, &admitted[i]) })
		load.Wait()
		// Each kill may lose a second. The answers of some requests are lost with an enforcer.
		most, least := quota+kills*rate, quota-kills*poolSize
		got := int(admitted[i].Load())
		t.Logf("%s: %d admitted before the last kill, and %d of a quota of %d in total", client, before, got, quota)
		if got > most || got < least {
			t.Errorf("%s: %d admitted, want %d to %d", client, got, least, most)
		}
	}
}
