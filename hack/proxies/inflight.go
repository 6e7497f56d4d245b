package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// envoyInFlight returns Envoy with envoy-in-flight.yaml on the route of envoy.yaml.
func envoyInFlight() proxy {
	const part = "envoy-in-flight.yaml"
	return proxy{
		name: "Envoy-in-flight", program: "envoy", files: []string{"envoy.yaml", part},
		place:   placeEnvoy,
		command: proxytest.EnvoyCommand,
		wrapper: func(at site, file string) (string, error) {
			envoy, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			text, err := os.ReadFile(filepath.Join(at.Dir, part))
			if err != nil {
				return "", err
			}
			const route, indent = "                route: {cluster: app}\n", "\n                "
			if !strings.Contains(string(envoy), route) {
				return "", errors.New("envoy.yaml has no route to the application")
			}
			return strings.Replace(string(envoy), route, route+indent[1:]+strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", indent)+"\n", 1), nil
		},
	}
}

// checkSecondCall checks envoy-in-flight.yaml, which needs a second call after the response. It does nothing if
// Envoy is not checked.
func (s *stage) checkSecondCall(pool program.Pool) error {
	path, err := s.programOf("Envoy", "envoy")
	if path == "" {
		return err
	}
	p := envoyInFlight()
	i, err := s.startProxy(p, path, p.name, false, pool)
	if err != nil {
		return err
	}
	if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
		return err
	}
	if err := s.checkInFlight(i); err != nil {
		return fmt.Errorf("%s: %w", i.Name, err)
	}
	return nil
}

// exportSlots is the number of requests in flight that config/samples/in-flight.yaml allows.
const exportSlots = 20

// checkInFlight sends twice as many parallel requests as a limit allows, and repeats that.
func (s *stage) checkInFlight(i instance) error {
	for range 3 {
		meter := stall.Start()
		var served atomic.Int64
		var sending sync.WaitGroup
		for range 2 * exportSlots {
			sending.Go(func() {
				if got, err := i.send(s.Context, ask{target: "/export", header: map[string]string{"X-Customer": "acme"}}); err == nil && got.StatusCode == http.StatusOK {
					served.Add(1)
				}
			})
		}
		sending.Wait()
		highest := s.app.count(0)
		s.Say("%s: %d of %d parallel requests passed, at most %d at the same time", i.Name, served.Load(), 2*exportSlots, highest)
		if highest > exportSlots {
			return fmt.Errorf("%d requests ran at the same time, want at most %d", highest, exportSlots)
		}
		if served.Load() < exportSlots {
			return meter.Judge(os.Stdout, fmt.Errorf("only %d requests passed, want %d", served.Load(), exportSlots))
		}
	}
	return nil
}
