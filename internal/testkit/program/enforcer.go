package program

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Enforcer is an enforcer process. Start and Restart build the command line from the current
// fields, so a restart can change the binary, the peers or the flags.
type Enforcer struct {
	*Program

	Binary                   string   // path of the program
	HTTP, RLS, Admin, Gossip string   // listen addresses
	Peers                    []string // gossip addresses; may include its own
	Flags                    []string // further flags, which override those made from the fields
	Env                      []string // added to the environment of this process
	Launcher                 []string // a command line that precedes the program, such as that of nsenter

	stage *Stage
}

// NewEnforcer returns an enforcer with free addresses. It does not run until Start.
func (s *Stage) NewEnforcer(name, binary string, flags ...string) (*Enforcer, error) {
	return s.newEnforcer(name, binary, flags, func(int) (string, error) { return s.Ports.Free(s.Context) })
}

// newEnforcer gets each address from a function: port is 0 for HTTP, 1 for RLS, 2 for Admin and
// 3 for Gossip.
func (s *Stage) newEnforcer(name, binary string, flags []string, address func(port int) (string, error)) (*Enforcer, error) {
	e := &Enforcer{Binary: binary, Flags: slices.Clone(flags), stage: s}
	e.Program = newProgram(name, s.Dir, e.command)
	for port, field := range []*string{&e.HTTP, &e.RLS, &e.Admin, &e.Gossip} {
		var err error
		if *field, err = address(port); err != nil {
			return nil, fmt.Errorf("find an address for %s: %w", name, err)
		}
	}
	return e, nil
}

// RemoteFlags returns the flags for enforcers that do not listen on loopback: the gossip key of this stage, and an admin
// port that answers the test.
func (s *Stage) RemoteFlags() ([]string, error) {
	keys, err := s.GossipKeyFile()
	return []string{"--gossip-key-file", keys, "--protection", "Open"}, err
}

// GossipKeyFile returns the path of a file with a gossip key, which is the same for the whole stage.
func (s *Stage) GossipKeyFile() (string, error) {
	path := filepath.Join(s.Dir, "gossip.key")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return path, os.WriteFile(path, base64.StdEncoding.AppendEncode(nil, key), 0o600)
}

func (e *Enforcer) command() *exec.Cmd {
	args := []string{
		"--node-name", e.Name,
		"--http-listen", e.HTTP, "--rls-listen", e.RLS, "--admin-listen", e.Admin, "--gossip-listen", e.Gossip,
	}
	if len(e.Peers) > 0 {
		args = append(args, "--peers", strings.Join(e.Peers, ","))
	}
	words := slices.Concat(e.Launcher, []string{e.Binary}, args, e.Flags)
	return command(e.Env, words[0], words[1:])
}

// Start starts the enforcer, and does not wait until it is ready. Closing the stage stops it.
func (e *Enforcer) Start() error { return e.stage.start(e.Program) }

// Ready returns nil if the enforcer reports that it is ready.
func (e *Enforcer) Ready() error {
	_, err := e.get("/readyz")
	return err
}

// AwaitReady waits until the enforcer is ready.
func (e *Enforcer) AwaitReady() error { return e.stage.Eventually(e.Name+" to be ready", e.Ready) }

// State returns the answer to GET /v1/state.
func (e *Enforcer) State() (*report.State, error) {
	body, err := e.get("/v1/state")
	if err != nil {
		return nil, err
	}
	state := &report.State{}
	if err := json.Unmarshal(body, state); err != nil {
		return nil, fmt.Errorf("/v1/state of %s: %w", e.Name, err)
	}
	return state, nil
}

// Metrics maps each series, such as `sluice_peers` or `name{label="value"}`, to its value.
type Metrics map[string]float64

// Metrics returns the current metrics of the enforcer.
func (e *Enforcer) Metrics() (Metrics, error) {
	body, err := e.get("/metrics")
	if err != nil {
		return nil, err
	}
	metrics := Metrics{}
	for line := range strings.Lines(string(body)) {
		space := strings.LastIndexByte(line, ' ')
		if strings.HasPrefix(line, "#") || space < 0 {
			continue
		}
		if metrics[line[:space]], err = strconv.ParseFloat(strings.TrimSpace(line[space:]), 64); err != nil {
			return nil, fmt.Errorf("/metrics of %s: %w", e.Name, err)
		}
	}
	return metrics, nil
}

// Sum adds up the series of a metric that have all the labels, each written as `label="value"`.
func (m Metrics) Sum(metric string, labels ...string) (sum float64) {
	for series, value := range m {
		name, rest, _ := strings.Cut(series, "{")
		lacks := func(label string) bool { return !strings.Contains(","+rest, ","+label) }
		if name == metric && !slices.ContainsFunc(labels, lacks) {
			sum += value
		}
	}
	return sum
}

// adminClient reads the admin ports. Like Prometheus (config/monitoring/podmonitor.yaml), it does
// not verify certificates. The timeout keeps a paused enforcer from blocking its caller forever.
var adminClient = &http.Client{
	Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
	Timeout:   20 * time.Second,
}

// Profile returns a profile of an enforcer with --profiling, such as "heap". It may take up to 15 s.
func (e *Enforcer) Profile(name string) ([]byte, error) { return e.get("/debug/pprof/" + name) }

// get returns the body of a successful answer of the admin port.
func (e *Enforcer) get(path string) ([]byte, error) {
	if err := e.Failed(); err != nil {
		return nil, err
	}
	scheme := "http://"
	if slices.Contains(e.Flags, "--tls-cert-file") && !slices.Contains(e.Flags, "--ratelimit-config") { // the drop-in mode keeps this port plain
		scheme = "https://"
	}
	resp, err := adminClient.Get(scheme + e.Admin + path)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s of %s answers %s: %s", path, e.Name, resp.Status, strings.TrimSpace(string(body)))
	}
	return body, err
}
