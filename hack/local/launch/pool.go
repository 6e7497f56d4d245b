package launch

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// PoolSize is the number of enforcers that every command starts.
const PoolSize = 3

// The sample policy that all commands use.
const (
	SampleFile      = "config/samples/per-client.yaml"
	SampleNamespace = "shop"
	SampleName      = "storefront"
	SampleDomain    = "storefront"
)

// LaunchEnforcers starts the enforcers, and does not wait for them. Source returns the flags that select
// the policies of an enforcer.
func (s *Stage) LaunchEnforcers(source func(name string) []string) (program.Pool, error) {
	o := program.PoolOptions{
		Size: PoolSize, Binary: filepath.Join(s.Options.Bin, "enforcer"),
		Configure: func(e *program.Enforcer) { e.Flags = source(e.Name) },
	}
	if s.fixedPorts {
		o.BasePort = s.Options.BasePort
	}
	pool, err := s.LaunchPool(o)
	if err != nil {
		return nil, explainPortInUse(err)
	}
	for _, p := range Programs(pool) {
		if err := writePID(p); err != nil {
			return nil, err
		}
	}
	return pool, nil
}

// AwaitPool waits until the enforcers are ready and connected. An exact limit denies until all of
// them have agreed on the owners of the counters.
func (s *Stage) AwaitPool(pool program.Pool) error {
	if err := pool.AwaitConnected(); err != nil {
		return err
	}
	s.Say("%d enforcers ready; HTTP at %s", len(pool), strings.Join(pool.Each(HTTPAddress), ", "))
	return nil
}

// HTTPAddress returns that of an enforcer.
func HTTPAddress(e *program.Enforcer) string { return e.HTTP }

// Programs returns those of the enforcers.
func Programs(pool program.Pool) []*program.Program {
	all := make([]*program.Program, len(pool))
	for i, e := range pool {
		all[i] = e.Program
	}
	return all
}

// Generation returns the generation of a policy that the enforcer runs, or 0.
func Generation(e *program.Enforcer, namespace, name string) (int64, error) {
	state, err := e.State()
	if err != nil {
		return 0, err
	}
	for _, p := range state.Policies {
		if p.Namespace == namespace && p.Name == name {
			return p.Generation, nil
		}
	}
	return 0, nil
}

// SamplePath is the path of a client's request. It follows the domain in a call, as with Envoy. An enforcer would take a call
// without it for that of a proxy that has forgotten X-Forwarded-Uri and X-Forwarded-For, and would warn.
const SamplePath = "/orders"

// Ask requests a decision for a client, and returns the status code.
func Ask(ctx context.Context, e *program.Enforcer, client *http.Client, domain, apiKey string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.HTTP+"/v1/auth/"+domain+SamplePath, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-Api-Key", apiKey)
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
