package enforcer

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/dropin"
	"github.com/sluice-dev/sluice/enforcer/internal/gate"
	"github.com/sluice-dev/sluice/enforcer/internal/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/xds"
	"github.com/sluice-dev/sluice/enforcer/request"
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

// dropInMode makes an enforcer take the place of envoyproxy/ratelimit.
type dropInMode struct {
	*Enforcer
	loader *dropin.Loader
}

func (m *dropInMode) configure(o *engine.Options) { o.Tallies = true }

func (m *dropInMode) openKeys() (*seal.File, error) {
	if o := &m.opts; o.GossipKeyFile == "" && o.TLSPrivateKeyFile != "" {
		return seal.OpenDerived(o.TLSPrivateKeyFile, o.Log)
	}
	return openKeyFile(&m.opts)
}

func (m *dropInMode) openSources(context.Context) (err error) {
	o, r := &m.opts, &m.opts.Ratelimit
	if _, err := os.Stat(r.Config); r.Config != "" && err != nil {
		return fmt.Errorf("--ratelimit-config, or RUNTIME_ROOT and RUNTIME_SUBDIRECTORY: %w", err)
	}
	client := xds.Client{
		Address: r.XDS, Node: r.XDSNode, Log: o.Log,
		TLS: r.XDSTLS, CertFile: r.XDSCertFile, KeyFile: r.XDSKeyFile, CAFile: r.XDSCAFile, ServerName: r.XDSServerName,
	}
	m.loader = &dropin.Loader{Path: r.Config, XDS: client, Engine: m.engine, Log: o.Log}
	m.limitsLoader = m.loader
	address, fromGateway := strings.CutPrefix(o.Peers, PeersEnvoyGateway)
	switch {
	case fromGateway:
		_, text, _ := net.SplitHostPort(o.GossipListen)
		port, _ := strconv.Atoi(text)
		client.Address, client.Node = address, o.Node
		m.loader.Peers = xds.NewPeers(client, map[string]int{lifecycle.GossipPort: port})
		m.peers.Source = m.loader.Peers
	case o.Peers == "":
		o.Log.Warn("this replica counts alone: set SLUICE_PEERS if there are several")
	default:
		m.peers.Source, err = listedPeers(o.Peers, o.Log)
	}
	return err
}

// newServers uses TLS only for gRPC. The gate does not limit the HTTP port, which also answers probes.
func (m *dropInMode) newServers() error {
	o := &m.opts
	record, observe := m.observer.Recorder("rls"), m.observer.Latency.Observer("rls")
	service := dropin.New(dropin.Options{
		Node: o.Node, Tallies: m.engine.Tallies(), Now: m.clock.Now, Runner: m.runner, Shadow: o.Ratelimit.Shadow,
		Record: func(req *request.Request, ans *request.Answer, took time.Duration) {
			record(req, ans)
			observe(ans.Outcome.String(), took)
		},
	})
	m.loader.Service, m.reporter.Usage = service, service.Usage
	m.newRLS(gate.New(), service)
	localOnly := len(o.TLSClientCAFiles) > 0 && !o.TLSPermissive
	m.http = m.newHTTPServer(nil, dropin.Handler(m.admission("http").Handler(m.rls), m.ready, localOnly))
	admin, err := m.newAdmin(service, nil)
	if err != nil {
		return err
	}
	m.admin = m.newHTTPServer(nil, admin)
	return m.registry.Register(service)
}
