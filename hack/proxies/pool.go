package main

import (
	_ "embed"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

//go:embed limits.yaml
var limits string

// descriptorDomain is the domain of the limits for Envoy's rate limit filter.
const descriptorDomain = "shop-descriptors"

// toDescriptors writes a limit for the descriptors of config/proxies/envoy.yaml.
var toDescriptors = strings.NewReplacer(
	"name: facts", "name: facts-of-descriptors",
	"domain: shop", "domain: "+descriptorDomain,
	"request.headers['x-api-key']", "descriptor['api_key']",
	"request.query['user']", "descriptor['user']",
	"request.cookies['session']", "descriptor['session']",
	"request.path", "descriptor['path']",
	"request.method", "descriptor['method']",
	"request.host", "descriptor['host']",
	"source.address", "descriptor['remote_address']",
)

// poolSize is the number of enforcers that the files in config/proxies name.
const poolSize = 3

// startPool starts n enforcers that share their counts.
func (s *stage) startPool(name string, n int) (program.Pool, error) {
	policies := filepath.Join(s.Dir, "limits.yaml")
	inFlight, err := os.ReadFile(filepath.Join(s.opts.config, "../samples/in-flight.yaml"))
	if err != nil {
		return nil, err
	}
	text := limits + "---\n" + toDescriptors.Replace(limits) + "---\n" + string(inFlight)
	if err := os.WriteFile(policies, []byte(text), 0o644); err != nil {
		return nil, err
	}
	return s.StartPool(program.PoolOptions{
		Name: name, Size: n, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies},
	})
}

// hangs returns nil if the enforcer does not answer. It may still answer for a moment after the
// signal.
func hangs(e *program.Enforcer) error {
	client := http.Client{Timeout: 200 * time.Millisecond}
	resp, err := client.Get("http://" + e.Admin + "/healthz")
	if err != nil {
		return nil //nolint:nilerr // this is what the caller waits for
	}
	defer resp.Body.Close()
	return fmt.Errorf("/healthz of %s answers %s", e.Name, resp.Status)
}

// signalAll sends a signal to every enforcer.
func signalAll(pool program.Pool, signal syscall.Signal) {
	for _, e := range pool {
		e.Signal(signal)
	}
}
