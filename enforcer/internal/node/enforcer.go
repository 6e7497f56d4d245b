package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/guest"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/peerdata"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/caller"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/certificate"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/extproc"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/limitsgrpc"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/denials"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/observe"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/state"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/traces"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/apiserver"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/checkpoint"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/denialsync"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/process/follow"
	"github.com/sluice-dev/sluice/internal/process/network"
)

// Enforcer is one enforcer. Create it with New. One process can run several.
type Enforcer struct {
	opts    Options
	mode    mode
	clock   *clock.Clock
	clocks  *clock.Agreement // steers clock
	engine  *engine.Engine
	runner  *call.Runner
	storage *storage // nil: the counts are not stored
	tables  *tables

	checkpoints *checkpoint.Store // nil: the enforcer uses no Secrets for its usage

	// restConfig says how to reach the API server. It is nil without one. Copy it before you change it.
	restConfig *rest.Config

	// The sources of limits.
	limitsLoader limitsLoader
	policyFiles  func() follow.Versions // nil in place of envoyproxy/ratelimit
	limitsHealth func() error           // says why the limits make the enforcer unhealthy; nil: they never do
	cache        *journal.Journal       // nil: policies and peers are not cached
	apiServer    *apiserver.Connection  // nil: standalone mode
	guest        *guest.Guest           // nil: the policies do not come from other enforcers

	hostStatus atomic.Int64 // see followHostStatus

	// The pool.
	transport   *transport.Transport
	keys        *seal.File // nil: messages between enforcers are not encrypted
	peers       lifecycle.Peers
	membership  *membership.Membership // nil: the enforcer has no peers
	host        *guest.Host            // nil: the enforcer has no peers
	peerData    peerdata.Peers
	hostsGuests bool                     // it has policies that guests can use
	enforcers   atomic.Pointer[[]string] // names of the other enforcers that answer
	othersServe atomic.Bool              // one of them is not a guest, so proxies can call it
	othersLeave atomic.Bool              // an enforcer that is not a guest is stopping

	// The servers, and what they show to operators.
	listeners listeners
	tls       *certificate.Files // nil: the servers use plain text
	rls       *rls.Server
	extProc   *extproc.Server // nil in place of envoyproxy/ratelimit
	callers   *caller.Guard
	limits    *limitsgrpc.Service // for calls from this process
	grpc      *grpc.Server
	http      *http.Server
	admin     *http.Server
	registry  *prometheus.Registry
	observer  *observe.Observer
	reporter  *state.Reporter
	console   *console.Console

	denials      *denials.Log
	denialWriter *denialsync.Writer // nil: the database gets no denials
	tracer       *traces.Tracer     // nil: no traces

	started   limit.Instant
	readiness atomic.Pointer[lifecycle.Readiness] // see starter
	opened    atomic.Bool                         // its phase is Open, so the front ends answer calls
	stopping  atomic.Bool
	inline    atomic.Bool // Inline was called
	healthMu  sync.Mutex  // orders the calls of reportHealth
}

// mode is what differs between an enforcer of policies and one that takes the place of
// envoyproxy/ratelimit. New calls the methods in this order.
type mode interface {
	openKeys() (*seal.File, error) // nil without gossip keys
	configure(*engine.Options)
	openSources(context.Context) error // sets limitsLoader, and the source of peers
	newServers() error                 // sets the servers of all ports except gossip
}

// limitsLoader puts limits in force.
type limitsLoader interface {
	Run(context.Context) // follows their source until the context ends
	Rejected() string    // returns why the newest limits are not in force, or ""
}

type listeners struct{ rls, http, admin net.Listener }

// Addresses are the addresses at which an enforcer listens.
type Addresses struct{ RLS, HTTP, Gossip, Admin string }

// New checks the options, loads the policies in standalone mode, and opens the ports. The
// enforcer answers calls after Run. Close an Enforcer that you don't run.
func New(ctx context.Context, o Options) (*Enforcer, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	e := &Enforcer{opts: o, storage: openStorage(ctx, &o)}
	e.readiness.Store(&lifecycle.Readiness{})
	e.mode = policyMode{e}
	if o.Ratelimit.on() {
		e.mode = &dropInMode{Enforcer: e}
	}
	e.clock = e.storage.newClock()
	e.clocks = clock.NewAgreement(e.clock, o.Node, o.PoliciesFromPeers)
	e.peers.Log = o.Log
	e.started = e.clock.Now()
	e.runner = call.NewRunner(e.clock.Now)
	if err := e.prepare(ctx); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// prepare creates the parts of an enforcer, and opens its ports.
func (e *Enforcer) prepare(ctx context.Context) (err error) {
	o := &e.opts
	e.storage.openDatabase(ctx, o, e.clock)
	if e.keys, err = e.mode.openKeys(); err != nil {
		return err
	}
	if err = e.newEngine(ctx); err != nil {
		return err
	}
	e.openDenials()
	e.startTraces(ctx)
	if o.TLSCertFile != "" {
		paths := certificate.Paths{Certificate: o.TLSCertFile, Key: o.TLSPrivateKeyFile, ClientCAs: o.TLSClientCAFiles}
		if e.tls, err = certificate.Open(paths, o.Log); err != nil {
			return err
		}
	}
	if e.restConfig, err = newRESTConfig(o); err != nil {
		return err
	}
	if err = e.openTables(ctx); err != nil {
		return err
	}
	if err = e.mode.openSources(ctx); err != nil {
		return err
	}
	if err = e.openCheckpoints(); err != nil {
		return err
	}
	if e.peers.Source != nil {
		e.storage.expectPeers()
	}
	if err = e.listen(ctx); err != nil {
		return err
	}
	return e.newServers()
}

func (e *Enforcer) newEngine(ctx context.Context) (err error) {
	var seed match.Seed
	if _, err := rand.Read(seed[:]); err != nil {
		return fmt.Errorf("no randomness for the hash seed: %w", err)
	}
	o := engine.Options{
		Node: limit.NodeID(e.opts.Node), MaxKeys: e.opts.MaxKeys, Seed: seed, Born: e.started, Guest: e.opts.PoliciesFromPeers,
		Wake: func() { e.transport.RequestTick() }, Hurry: func() { e.transport.RequestFlush() },
		FailOpen: e.opts.FailOpen, KeepNames: e.opts.PoliciesFromPeers || e.opts.Postgres.on(),
	}
	if err := e.proposeCommonSeed(&o); err != nil {
		return err
	}
	e.mode.configure(&o)
	e.storage.configure(&o)
	if e.engine, err = engine.New(o); err != nil {
		return err
	}
	e.storage.load(ctx, e.clock.Now(), e.engine.Storage())
	return nil
}

// listen opens all ports.
func (e *Enforcer) listen(ctx context.Context) error {
	var err error
	for _, l := range []struct {
		flag, address string
		listener      *net.Listener
	}{
		{"rls", e.opts.RLSListen, &e.listeners.rls},
		{"http", e.opts.HTTPListen, &e.listeners.http},
		{"admin", e.opts.AdminListen, &e.listeners.admin},
	} {
		if l.address == Off {
			continue
		}
		*l.listener, err = network.Listen(ctx, l.address)
		if l.listener == &e.listeners.admin && e.opts.AwaitAdminPort && errors.Is(err, syscall.EADDRINUSE) {
			e.opts.Log.Info("the admin port is in use, as in a hot restart; opening it when it is free", "address", l.address)
			*l.listener, err = awaitPort(l.address)
		}
		if err != nil {
			return fmt.Errorf("--%s-listen %s: %w", l.flag, l.address, err)
		}
	}
	keys, err := e.gossipKeys()
	if err != nil {
		return err
	}
	e.transport, err = transport.Listen(transport.Options{
		Listen: e.opts.GossipListen, Node: e.engine.Driver(), Now: e.clock.Now, Log: e.opts.Log, Keys: keys,
		Awaited: func() bool { return e.engine.Driver().Prompt(e.clock.Now()) },
	})
	if err != nil {
		return fmt.Errorf("--gossip-listen %s: %w", e.opts.GossipListen, err)
	}
	if keys == nil && !e.transport.Addr().Addr().IsLoopback() {
		return errNoGossipKey
	}
	return e.join()
}

// Addresses returns the addresses at which the enforcer listens, with the actual ports. That of a
// port that is Off is empty.
func (e *Enforcer) Addresses() Addresses {
	address := func(l net.Listener) string {
		if l == nil {
			return ""
		}
		return l.Addr().String()
	}
	return Addresses{
		RLS: address(e.listeners.rls), HTTP: address(e.listeners.http),
		Gossip: e.transport.Addr().String(), Admin: address(e.listeners.admin),
	}
}

// Close closes the ports of an Enforcer that was not run.
func (e *Enforcer) Close() error {
	errs := []error{e.tracer.Stop(context.Background())}
	for _, l := range []net.Listener{e.listeners.rls, e.listeners.http, e.listeners.admin} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	if e.transport != nil {
		errs = append(errs, e.transport.Close())
	}
	return errors.Join(append(errs, e.storage.close())...)
}
