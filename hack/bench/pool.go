package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// quota is a limit for each client, in its own domain.
type quota struct {
	domain    string
	requests  int
	per       string // a duration of the policy language: 1s, 1m
	seconds   float64
	burst     int
	slots     int    // replace the rate, if above 0
	key       string // an expression; "" for the entry client of the descriptor
	when      string // a condition; "" for none
	route     string // the name of an HTTPRoute to attach to; "" for none
	sharing   string // as in a policy; "" for the default of the pool
	algorithm string // as in a policy; "" for the default
	scope     string // as in a policy; "" for the default
	beside    string // a second limit of the policy, as one line of YAML; "" for none

	// over is the quota of clients named over-*; nil if it is the same.
	over *quota
}

// exactSharing is the value of the field sharing for limits that enforcers never exceed
// together.
const exactSharing = "Exact"

// overPrefix begins the names of clients that have quota.over.
const overPrefix = "over-"

// shared returns the same quota with another domain and sharing.
func (q quota) shared(domain, sharing string) quota {
	q.domain = domain
	q.sharing = sharing
	return q
}

// perSecond returns the tokens per second of a client.
func (q quota) perSecond() float64 { return float64(q.requests) / q.seconds }

func (q quota) limit() load.Limit { return load.Limit{PerSecond: q.perSecond(), Burst: q.burst} }

// policy returns the quota as a RateLimitPolicy in YAML.
func (q quota) policy() string {
	text := fmt.Sprintf(`apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %s, namespace: bench}
spec:
  domain: %s
  limits:
  - name: per-client
    key: [%q]
`, q.domain, q.domain, cmp.Or(q.key, "descriptor['client']"))
	if q.slots > 0 {
		text += fmt.Sprintf("    inFlight: {requests: %d, timeout: 1m}\n", q.slots)
	} else {
		text += fmt.Sprintf("    rate: {requests: %d, per: %s}\n", q.requests, q.per)
	}
	if q.burst != 0 {
		text += fmt.Sprintf("    burst: %d\n", q.burst)
	}
	if q.algorithm != "" {
		text += "    algorithm: " + q.algorithm + "\n"
	}
	if q.when != "" {
		text += fmt.Sprintf("    when: [%q]\n", q.when)
	}
	if q.sharing != "" {
		text += "    sharing: " + q.sharing + "\n"
	}
	if q.scope != "" {
		text += "    scope: " + q.scope + "\n"
	}
	if o := q.over; o != nil {
		text += fmt.Sprintf("    overrides:\n    - {key: [%q], rate: {requests: %d, per: %s}, burst: %d}\n", overPrefix+"*", o.requests, o.per, o.burst)
	}
	if q.beside != "" {
		text += "  - " + q.beside + "\n"
	}
	if q.route != "" {
		text = strings.Replace(text, "domain: "+q.domain, "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: "+q.route+"}]", 1)
	}
	return text
}

// pod is one enforcer.
type pod struct {
	*program.Enforcer // nil for gubernator
	conn              conn
}

// conn is a connection to a server.
type conn interface {
	grpc.ClientConnInterface
	io.Closer
}

// startPool starts n enforcers with the quotas, and waits until all are ready and connected to
// each other. The functions may change each enforcer before it starts.
func (s *stage) startPool(n int, quotas []quota, configure ...func(*program.Enforcer)) ([]*pod, error) {
	return s.startPoolOf(s.enforcer(), n, quotas, configure...)
}

// enforcer returns the path of the binary to measure.
func (s *stage) enforcer() string {
	return cmp.Or(s.opts.enforcer, filepath.Join(s.opts.bin, "enforcer"))
}

// startPoolOf is startPool for any binary.
func (s *stage) startPoolOf(binary string, n int, quotas []quota, configure ...func(*program.Enforcer)) ([]*pod, error) {
	s.pools++
	policies := filepath.Join(s.Dir, fmt.Sprintf("policies-%d.yaml", s.pools)) // one file for each pool, because enforcers reload it
	var text []string
	for _, q := range quotas {
		text = append(text, q.policy())
	}
	if err := os.WriteFile(policies, []byte(strings.Join(text, "---\n")), 0o644); err != nil {
		return nil, err
	}
	pool, err := s.StartPool(program.PoolOptions{
		Name: fmt.Sprintf("pool-%d-enforcer", s.pools), Size: n, Binary: binary,
		Flags: []string{"--policies", policies}, Env: podEnvironment,
		Configure: func(e *program.Enforcer) {
			for _, f := range configure {
				f(e)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	pods := make([]*pod, n)
	for i, e := range pool {
		c, err := dial(e.RLS)
		if err != nil {
			return nil, err
		}
		pods[i] = &pod{e, c}
	}
	s.Say("%d enforcers are ready", n)
	return pods, nil
}

// stopPool stops the enforcers.
func stopPool(pods []*pod) {
	for _, p := range pods {
		_ = p.conn.Close() // there are no open calls
	}
	stop(processes(pods))
}

func (p *pod) process() *process { return &process{p.Program, p.Name, p.PID()} }

func processes(pods []*pod) []*process {
	all := make([]*process, len(pods))
	for i, p := range pods {
		all[i] = p.process()
	}
	return all
}

// dial connects to a gRPC server.
func dial(address string) (conn, error) {
	return grpc.NewClient("passthrough:"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// gossip is the traffic that an enforcer has sent to the others. It also has the waits of its requests for them, and the
// rows that it has written to a database.
type gossip struct{ bytes, frames, waits, rows float64 }

// gossiped returns the total traffic that the enforcer has sent.
func (p *pod) gossiped() (gossip, error) {
	const sent = `direction="sent"`
	m, err := p.Metrics()
	return gossip{
		bytes: m.Sum("sluice_gossip_bytes_total", sent), frames: m.Sum("sluice_gossip_frames_total", sent),
		waits: m.Sum("sluice_exact_waits_total"), rows: m.Sum("sluice_database_rows_total", `direction="written"`),
	}, err
}
