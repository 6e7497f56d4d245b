package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/xds"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

// RatelimitOptions let an enforcer take the place of envoyproxy/ratelimit. It then has the configuration of
// that program instead of policies, and counts in its way. Set Config or XDS.
type RatelimitOptions struct {
	// Config is a file or folder with its YAML.
	Config string

	// ConfigSiblings also reads the files and folders named Config.*. Config itself may then be missing.
	ConfigSiblings bool

	// XDS is the address host:port of a control plane with the configuration, and XDSNode the node id.
	XDS, XDSNode string

	// XDSTLS encrypts that connection. The PEM files and the name of the server are optional.
	XDSTLS                                            bool
	XDSCertFile, XDSKeyFile, XDSCAFile, XDSServerName string

	// Shadow admits all calls. The status of each descriptor still says whether it is over its limit.
	Shadow bool

	// Quota puts all rules in quota mode: a call is denied only if all its descriptors are over their limits.
	Quota bool

	// Metadata adds dynamic metadata to the answers.
	Metadata bool

	// Headers names three response headers, separated by commas: for the limit, the rest, and the seconds
	// until the reset. Without it, answers have no headers.
	Headers string

	// NearRatio is the part of a limit above which the metrics count hits as near it. The default is 0.8.
	NearRatio float32

	// Empty is "healthy" or "unhealthy": the state while the configuration has no domain. The default is
	// unhealthy with Config, and healthy with XDS, because a control plane may have no limits yet.
	Empty string

	// DebugListen is the address of the debug port. Without it, that port is closed.
	DebugListen string

	// Metrics says where the metrics of envoyproxy/ratelimit go.
	Metrics RatelimitMetrics
}

func (r *RatelimitOptions) on() bool { return r.Config != "" || r.XDS != "" }

func (r *RatelimitOptions) allowsEmpty() bool {
	return r.Empty == "healthy" || r.Empty == "" && r.XDS != ""
}

func (r *RatelimitOptions) headers() []string {
	return strings.FieldsFunc(r.Headers, func(c rune) bool { return c == ',' || c == ' ' })
}

// PeersEnvoyGateway begins a value of Options.Peers. The address of Envoy Gateway's port for proxies follows.
const PeersEnvoyGateway = "envoy-gateway://"

// validateRatelimit checks the options of an enforcer in place of envoyproxy/ratelimit.
func (o *Options) validateRatelimit(wrong func(format string, args ...any)) {
	r := &o.Ratelimit
	switch {
	case r.XDS == "" && strings.HasPrefix(o.Peers, PeersEnvoyGateway):
		wrong("--peers %s needs --ratelimit-xds: add it, or use dns:NAME:PORT", o.Peers)
	case r.XDS == "" && (r.XDSNode != "" || r.XDSTLS):
		wrong("a --ratelimit flag has no effect without --ratelimit-xds: add it, or remove the flag")
	case !r.on() && *r != (RatelimitOptions{}):
		wrong("a --ratelimit flag has no effect without --ratelimit-xds or --ratelimit-config: add one, or remove the flag")
	case r.ConfigSiblings && r.Config == "":
		wrong("--ratelimit-config-siblings needs --ratelimit-config: add it, or remove the flag")
	case r.Headers != "" && len(r.headers()) != 3:
		wrong("--ratelimit-headers %q: write three names, as in RateLimit-Limit,RateLimit-Remaining,RateLimit-Reset", r.Headers)
	case !(r.NearRatio >= 0):
		wrong("--ratelimit-near-ratio %v: write a part of the limit, such as 0.8", r.NearRatio)
	case r.Empty != "" && r.Empty != "healthy" && r.Empty != "unhealthy":
		wrong("--ratelimit-empty %q: write healthy or unhealthy", r.Empty)
	case !r.XDSTLS && r.XDSCertFile+r.XDSKeyFile+r.XDSCAFile+r.XDSServerName != "":
		wrong("certificates for the control plane need --ratelimit-xds-tls: add it")
	case r.on() && (r.Config != "" && r.XDS != "" || o.Policies+o.PoolNamespace != "" || o.PoliciesFromPeers):
		wrong("--ratelimit-config and --ratelimit-xds exclude all other sources of limits: keep one")
	default:
		r.Metrics.validate(wrong)
	}
}

// dropInMode makes an enforcer take the place of envoyproxy/ratelimit.
type dropInMode struct {
	*Enforcer
	loader   *dropin.Loader
	replicas dropin.Replicas
	debug    *http.Server
}

func (m *dropInMode) configure(o *engine.Options) { o.Tallies = true }

func (m *dropInMode) openKeys() (*seal.File, error) {
	if o := &m.opts; o.GossipKeyFile == "" && o.TLSPrivateKeyFile != "" {
		return seal.OpenDerived(o.TLSPrivateKeyFile, o.Log)
	}
	return openKeyFile(&m.opts)
}

func (m *dropInMode) openSources(context.Context) (err error) {
	o := &m.opts
	r := &m.opts.Ratelimit
	files, err := r.files()
	if err != nil {
		return err
	}
	client := xds.Client{
		Address: r.XDS, Node: r.XDSNode, Log: o.Log,
		TLS: r.XDSTLS, CertFile: r.XDSCertFile, KeyFile: r.XDSKeyFile, CAFile: r.XDSCAFile, ServerName: r.XDSServerName,
	}
	m.loader = &dropin.Loader{Files: files, XDS: client, AllowEmpty: r.allowsEmpty(), Engine: m.engine.Driver(), Log: o.Log}
	m.loader.Changed = func() {
		m.notePolicies()
		m.reportHealth()
	}
	m.limitsLoader = m
	m.limitsHealth = m.loader.Health
	m.replicas = dropin.Replicas{Others: m.otherReplicas, Log: o.Log}
	address, fromGateway := strings.CutPrefix(o.Peers, PeersEnvoyGateway)
	switch {
	case fromGateway:
		_, text, _ := net.SplitHostPort(o.GossipListen)
		port, _ := strconv.Atoi(text)
		client.Address = address
		client.Node = o.Node
		m.loader.Peers = xds.NewPeers(client, map[string]int{lifecycle.GossipPort: port})
		m.peers.Source = m.loader.Peers
	case o.Peers == "":
		o.Log.Warn("this replica counts alone: set SLUICE_PEERS if there are several")
	default:
		m.peers.Source, err = listedPeers(o.Peers, o.Log)
	}
	return err
}

// files returns nil if the configuration comes from a control plane.
func (r *RatelimitOptions) files() (*ratelimit.Files, error) {
	if r.Config == "" {
		return nil, nil
	}
	needed := r.Config
	if r.ConfigSiblings {
		needed = filepath.Dir(r.Config)
	}
	if _, err := os.Stat(needed); err != nil {
		return nil, fmt.Errorf("--ratelimit-config, or RUNTIME_ROOT and RUNTIME_SUBDIRECTORY: %w", err)
	}
	return &ratelimit.Files{Path: r.Config, Siblings: r.ConfigSiblings}, nil
}

func (m *dropInMode) otherReplicas() int {
	if names := m.enforcers.Load(); names != nil {
		return len(*names)
	}
	return 0
}

// Rejected implements limitsLoader.
func (m *dropInMode) Rejected() string { return m.loader.Rejected() }

// Run implements limitsLoader. It also runs the parts that only this mode has.
func (m *dropInMode) Run(ctx context.Context) {
	var parts sync.WaitGroup
	defer parts.Wait()
	if m.peers.Source != nil { // without a source, openSources has warned
		parts.Go(panics.Func(func() { m.replicas.Watch(ctx) }))
	}
	if m.opts.Ratelimit.DebugListen != "" {
		parts.Go(panics.Func(func() { m.serveDebug(ctx) }))
	}
	parts.Go(panics.Func(func() { m.loader.Service.Push(ctx, m.opts.Ratelimit.Metrics.interval()) }))
	m.loader.Run(ctx)
}

// serveDebug answers at the debug port until ctx ends. Like envoyproxy/ratelimit, the enforcer goes on if
// that port is taken.
func (m *dropInMode) serveDebug(ctx context.Context) {
	l, err := network.Listen(ctx, m.opts.Ratelimit.DebugListen)
	if err == nil {
		defer context.AfterFunc(ctx, panics.Func(func() { _ = m.debug.Close() }))()
		err = served("debug", m.debug.Serve(l))
	}
	if err != nil {
		m.opts.Log.Error("the debug port is closed", "error", err)
	}
}

// newServers uses TLS only for gRPC. The throttle does not limit the HTTP port, which also answers probes.
func (m *dropInMode) newServers() error {
	o := &m.opts
	r := &m.opts.Ratelimit
	record := m.observer.Recorder("rls")
	observe := m.observer.Latency.Observer("rls")
	sinks, mapped := r.Metrics.sinks(m.registry, o.Log)
	service := dropin.New(dropin.Options{
		Node: o.Node, Tallies: m.engine.Tallies(), Now: m.clock.Now, Runner: m.runner,
		Shadow: r.Shadow, Quota: r.Quota, Metadata: r.Metadata, NamesLimit: o.DenialLog > 0, Headers: r.headers(), NearRatio: r.NearRatio,
		Sinks: sinks, TimeUnit: r.Metrics.timeUnit(), Explain: m.explainer("rls"),
		Record: func(req *request.Request, ans *request.Answer, took time.Duration) {
			record(req, ans)
			observe(ans.Outcome.String(), took)
		},
	})
	m.loader.Service = service
	m.reporter.Usage = service.Usage
	m.newRLS(m.newThrottle(), service)
	localOnly := len(o.TLSClientCAFiles) > 0 && !o.TLSPermissive
	m.http = m.newHTTPServer(nil, dropin.Handler(m.admission("http").Handler(m.withCallHeaders(m.rls)), m.ready, localOnly))
	m.debug = m.newHTTPServer(nil, service.DebugHandler(localOnly))
	admin, err := m.newAdmin(service, nil)
	if err != nil {
		return err
	}
	m.admin = m.newHTTPServer(nil, r.Metrics.withPath(admin))
	if !mapped {
		err = m.registry.Register(service)
	}
	return errors.Join(err, m.registry.Register(m.replicas.Metric()))
}
