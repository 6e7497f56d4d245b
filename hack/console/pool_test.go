package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// timeout is how long the browser may take for an action.
const timeout = 30 * time.Second

// startPool starts enforcers with the policies of a folder, and waits until they are connected.
func startPool(t *testing.T, policies string, size int) program.Pool {
	t.Helper()
	stage, err := program.NewStageIn(t.Context(), t.TempDir(), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stage.Kill)
	pool, err := stage.StartPool(program.PoolOptions{Size: size, Binary: "../../bin/enforcer", Flags: []string{"--policies", policies}})
	if err != nil {
		t.Fatal(err)
	}
	return pool
}

// load sends requests of some clients to all enforcers in turn, until the test ends.
func load(t *testing.T, pool program.Pool) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	t.Cleanup(func() { cancel(); done.Wait() })
	done.Go(func() {
		every := time.NewTicker(time.Second / 70)
		defer every.Stop()
		clients := []string{"acme", "globex", "acme", "initech", "acme", "umbrella", "acme", "hooli", "globex", "stark-labs"}
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				return
			case <-every.C:
			}
			domain := "storefront"
			path := "/"
			switch {
			case i%12 == 5:
				domain = "login"
			case i%4 == 1:
				path = "/search"
			}
			ask(ctx, pool[i%len(pool)], domain, path, clients[i%len(clients)])
		}
	})
}

// ask requests a decision. It ignores errors, because an enforcer may be stopped.
func ask(ctx context.Context, e *program.Enforcer, domain, path, client string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.HTTP+"/v1/auth/"+domain, nil)
	if err != nil {
		return
	}
	for name, value := range map[string]string{
		"X-Customer": client, "X-Api-Key": fmt.Sprint("secret-", len(client)%2),
		"X-Forwarded-For": "203.0.113.7", "X-Forwarded-Uri": path,
	} {
		req.Header.Set(name, value)
	}
	if resp, err := http.DefaultClient.Do(req); err == nil {
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
}

// reserve takes a slot of the domain search and keeps it, or waits for one until the test ends.
func reserve(t *testing.T, e *program.Enforcer, client string) {
	t.Helper()
	body, err := json.Marshal(map[string]any{"headers": map[string]string{"x-customer": client}, "cost": 1, "wait": "60s"})
	if err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	t.Cleanup(done.Wait)
	done.Go(func() {
		for status := 0; status != http.StatusOK && t.Context().Err() == nil; { // a new pool may not know the owner yet
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+e.HTTP+"/v1/reserve/search", bytes.NewReader(body))
			req.Header.Set("Content-Type", "application/json")
			if resp, err := http.DefaultClient.Do(req); err == nil {
				status = resp.StatusCode
				_ = resp.Body.Close()
			}
		}
	})
}

// chromium returns the path of the browser that make console found. It fails the test without one.
func chromium(t *testing.T) string {
	t.Helper()
	path := os.Getenv("CHROMIUM")
	if path == "" {
		t.Fatal("CHROMIUM is not the path of a browser: run make console, which finds or fetches one")
	}
	return path
}
