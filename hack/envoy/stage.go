package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// stage is one run of a command.
type stage struct {
	*program.Stage
	opts options
}

// member is an Envoy, usually with the module.
type member struct {
	*program.Program
	traffic, admin, gossip, metrics string // addresses; traffic is for its clients, and metrics is the module's admin port
}

// newMember returns a member with free addresses.
func (s *stage) newMember() (m *member, err error) {
	m = &member{}
	for _, address := range []*string{&m.traffic, &m.admin, &m.gossip, &m.metrics} {
		if *address, err = s.Ports.Free(s.Context); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// write writes a file into the folder of the stage.
func (s *stage) write(name string, text []byte) (path string, err error) {
	path = filepath.Join(s.Dir, name)
	if err := os.WriteFile(path+"~", text, 0o600); err != nil {
		return "", err
	}
	return path, os.Rename(path+"~", path)
}

// startEnforcer starts an enforcer that reads its policies from a file.
func (s *stage) startEnforcer(policies string, flags ...string) (*program.Enforcer, error) {
	pool, err := s.StartPool(program.PoolOptions{
		Size: 1, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: append([]string{"--policies", policies}, flags...),
	})
	if err != nil {
		return nil, err
	}
	return pool[0], nil
}

// startEnvoy starts an Envoy with a configuration, and waits until it is ready.
func (s *stage) startEnvoy(name string, m *member, config object, flags ...string) error {
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	path, err := s.write(name+".json", text)
	if err != nil {
		return err
	}
	module, err := filepath.Abs(s.opts.module)
	if err != nil {
		return err
	}
	m.Program, err = s.Start(name, []string{"ENVOY_DYNAMIC_MODULES_SEARCH_PATH=" + module}, s.opts.envoy, append([]string{
		"--config-path", path, "--log-level", "warning", "--component-log-level", "dynamic_modules:info",
	}, flags...)...)
	if err != nil {
		return err
	}
	return s.Eventually(name+" to be ready", func() error { return m.Ready("http://" + m.admin + "/ready") })
}

// statistic returns a counter of an Envoy.
func (m *member) statistic(name string) (sum int, err error) {
	resp, err := http.Get("http://" + m.admin + "/stats?format=json&filter=" + name)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var all struct{ Stats []struct{ Value int } }
	if err := json.NewDecoder(resp.Body).Decode(&all); err != nil {
		return 0, fmt.Errorf("statistic %s: %w", name, err)
	}
	for _, s := range all.Stats {
		sum += s.Value
	}
	return sum, nil
}

// log returns the log of a program.
func log(p *program.Program) string {
	text, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text))
}
