package enforcer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/internal/dropin"
	"github.com/sluice-dev/sluice/enforcer/internal/source"
	"github.com/sluice-dev/sluice/enforcer/internal/xds"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/ratelimit"
)

// RatelimitOptions let an enforcer take the place of envoyproxy/ratelimit. It then has the configuration of
// that program instead of policies, and counts in its way. Set Config or XDS.
type RatelimitOptions struct {
	// Config is a file or folder with its YAML.
	Config string

	// XDS is the address host:port of a control plane with the configuration, and XDSNode the node id.
	XDS, XDSNode string

	// XDSTLS encrypts that connection. The PEM files and the name of the server are optional.
	XDSTLS                                            bool
	XDSCertFile, XDSKeyFile, XDSCAFile, XDSServerName string

	// Shadow admits all calls. The status of each descriptor still says whether it is over its limit.
	Shadow bool
}

func (r *RatelimitOptions) on() bool { return r.Config != "" || r.XDS != "" }

// PeersEnvoyGateway begins a value of Options.Peers. The address of Envoy Gateway's port for proxies follows.
const PeersEnvoyGateway = "envoy-gateway://"

// validateRatelimit checks the options of an enforcer in place of envoyproxy/ratelimit.
func (o *Options) validateRatelimit(wrong func(format string, args ...any)) {
	r := &o.Ratelimit
	switch {
	case r.XDS == "" && strings.HasPrefix(o.Peers, PeersEnvoyGateway):
		wrong("--peers %s needs --ratelimit-xds: add it, or use dns:NAME:PORT", o.Peers)
	case r.XDS == "" && *r != (RatelimitOptions{Config: r.Config, Shadow: r.Shadow && r.on()}):
		wrong("a --ratelimit flag has no effect without --ratelimit-xds: add it, or remove the flag")
	case !r.XDSTLS && r.XDSCertFile+r.XDSKeyFile+r.XDSCAFile+r.XDSServerName != "":
		wrong("certificates for the control plane need --ratelimit-xds-tls: add it")
	case r.on() && (r.Config != "" && r.XDS != "" || o.Policies+o.PoolNamespace != "" || o.PoliciesFromPeers):
		wrong("--ratelimit-config and --ratelimit-xds exclude all other sources of limits: keep one")
	case r.on() && o.Storage != "":
		wrong("--storage does not keep the counts of envoyproxy/ratelimit's rules: remove it, and run several replicas")
	}
}

// dropIn has the parts of an enforcer in place of envoyproxy/ratelimit.
type dropIn struct {
	*dropin.Service
	enforcer *Enforcer
	client   xds.Client
	peers    *xds.Peers // nil: the peers have another source

	configs  []ratelimit.Config // in force
	problems string             // of their source
}

func (e *Enforcer) newDropIn() (*dropIn, error) {
	o, r := &e.opts, &e.opts.Ratelimit
	d := &dropIn{enforcer: e, client: xds.Client{
		Address: r.XDS, Node: r.XDSNode, Log: o.Log,
		TLS: r.XDSTLS, CertFile: r.XDSCertFile, KeyFile: r.XDSKeyFile, CAFile: r.XDSCAFile, ServerName: r.XDSServerName,
	}}
	if address, ok := strings.CutPrefix(o.Peers, PeersEnvoyGateway); ok {
		_, text, _ := net.SplitHostPort(o.GossipListen)
		port, _ := strconv.Atoi(text)
		client := d.client
		client.Address, client.Node = address, o.Node
		d.peers = xds.NewPeers(client, map[string]int{gossipPort: port})
	}
	if o.Peers == "" {
		o.Log.Warn("this replica counts alone: set SLUICE_PEERS if there are several")
	}
	if _, err := os.Stat(r.Config); r.Config != "" && err != nil {
		return nil, fmt.Errorf("--ratelimit-config, or RUNTIME_ROOT and RUNTIME_SUBDIRECTORY: %w", err)
	}
	return d, nil
}

// serve creates the service.
func (d *dropIn) serve(front *call.Frontend, observe func(outcome string, took time.Duration)) *dropin.Service {
	e := d.enforcer
	d.Service = dropin.New(dropin.Options{
		Node: e.opts.Node, Tallies: e.engine.Tallies(), Now: e.clock.Now, Runner: e.runner, Shadow: e.opts.Ratelimit.Shadow,
		Record: func(req *request.Request, ans *request.Answer, took time.Duration) {
			front.Record(req, ans)
			observe(ans.Outcome.String(), took)
		},
	})
	return d.Service
}

// Run implements documents. It applies the configuration itself, because that is no policy document.
func (d *dropIn) Run(ctx context.Context, _ func(source.Update)) {
	files := ratelimit.Files{Path: d.enforcer.opts.Ratelimit.Config}
	if files.Path == "" {
		d.client.WatchConfig(ctx, d.update)
		return
	}
	for {
		d.update(files.Load())
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// update puts all usable rules in force, and reports the others.
func (d *dropIn) update(configs []ratelimit.Config, problems error) {
	e := d.enforcer
	if e.engine.Snapshot() != nil && reflect.DeepEqual(configs, d.configs) && fmt.Sprint(problems) == d.problems {
		return
	}
	d.configs, d.problems = configs, fmt.Sprint(problems)
	tree, err := ratelimit.Build(configs)
	rejected := ""
	if err := errors.Join(problems, err); err != nil {
		rejected = err.Error()
		e.opts.Log.Error("a part of the configuration is unusable; all other limits are in force", "error", err)
	}
	e.policies.setRejected(rejected)
	e.engine.SetPolicy(e.clock.Now(), d.SetTree(tree))
	if d.peers != nil {
		d.peers.SetConfig(configs)
	}
	if len(tree.Rules) == 0 {
		e.opts.Log.Warn("the configuration has no limit, so all requests are admitted")
		return
	}
	e.opts.Log.Info("limits are in force", "domains", len(tree.Domains), "limits", len(tree.Rules))
}

// handler returns the routes of envoyproxy/ratelimit's HTTP port, which has no TLS. If callers need a
// certificate, only the pod itself and kubectl port-forward may ask there.
func (d *dropIn) handler(json http.Handler) http.Handler {
	e, mux := d.enforcer, http.NewServeMux()
	mux.HandleFunc("/healthcheck", func(w http.ResponseWriter, _ *http.Request) {
		if err := e.ready(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "OK")
	})
	mux.HandleFunc("/json", func(w http.ResponseWriter, r *http.Request) {
		caller, _, _ := net.SplitHostPort(r.RemoteAddr) // sidecars forward from other loopback addresses
		if len(e.opts.TLSClientCAFiles) > 0 && !e.opts.TLSPermissive && caller != "127.0.0.1" && caller != "::1" {
			http.Error(w, "callers need a certificate: ask the gRPC port, or use kubectl port-forward", http.StatusForbidden)
			return
		}
		json.ServeHTTP(w, r)
	})
	return mux
}
