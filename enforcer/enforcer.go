package enforcer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/apiserver"
	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/internal/certificate"
	"github.com/sluice-dev/sluice/enforcer/internal/clock"
	"github.com/sluice-dev/sluice/enforcer/internal/console"
	"github.com/sluice-dev/sluice/enforcer/internal/gate"
	"github.com/sluice-dev/sluice/enforcer/internal/guest"
	"github.com/sluice-dev/sluice/enforcer/internal/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/transport"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

// Enforcer is one enforcer. Create it with New. One process can run several.
type Enforcer struct {
	opts      Options
	clock     *clock.Clock
	engine    *engine.Engine
	runner    *call.Runner
	transport *transport.Transport
	keys      *seal.File            // nil: messages between enforcers are not encrypted
	tls       *certificate.Files    // nil: the other ports use plain text
	apiServer *apiserver.Connection // nil: standalone mode
	policies  *policies
	dropIn    *dropIn  // nil: the limits are policies
	storage   *storage // nil: the counts are not stored
	peers     *peers
	guest     *guest.Guest             // nil: the policies do not come from other enforcers
	host      *guest.Host              // nil: the enforcer has no peers
	enforcers atomic.Pointer[[]string] // names of the other enforcers that answer

	membership *membership.Membership // nil: the enforcer has no peers

	rls       *rls.Server
	limits    *limitsService
	grpc      *grpc.Server
	http      *http.Server
	admin     *http.Server
	console   *console.Console
	listeners listeners
	newInline func() *Inline

	started  limit.Instant
	opened   atomic.Bool // the front ends answer calls, see open
	stopping atomic.Bool

	incomplete atomic.Bool // the front ends opened without the counts of some peers

	notice func() <-chan time.Time // fires after lifecycle.NoticeTime; tests replace it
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
	e := &Enforcer{opts: o, storage: openStorage(&o), notice: func() <-chan time.Time { return time.After(lifecycle.NoticeTime) }}
	e.clock = e.storage.newClock()
	e.started, e.runner = e.clock.Now(), call.NewRunner(e.clock.Now)
	if err := e.prepare(ctx); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// prepare creates the parts of an enforcer, and opens its ports.
func (e *Enforcer) prepare(ctx context.Context) (err error) {
	o := &e.opts
	if err = e.newEngine(); err != nil {
		return err
	}
	if e.keys, err = newKeys(o); err != nil {
		return err
	}
	if o.TLSCertFile != "" {
		paths := certificate.Paths{Certificate: o.TLSCertFile, Key: o.TLSPrivateKeyFile, ClientCAs: o.TLSClientCAFiles}
		if e.tls, err = certificate.Open(paths, o.Log); err != nil {
			return err
		}
	}
	if o.Ratelimit.on() {
		if e.dropIn, err = e.newDropIn(); err != nil {
			return err
		}
	}
	if e.policies, e.peers, err = newInputs(ctx, e); err != nil {
		return err
	}
	e.storage.attach(e.engine, e.peers.source != nil)
	if err = e.listen(ctx); err != nil {
		return err
	}
	return e.serve()
}

func (e *Enforcer) newEngine() (err error) {
	var seed match.Seed
	if _, err := rand.Read(seed[:]); err != nil {
		return fmt.Errorf("no randomness for the hash seed: %w", err)
	}
	o := engine.Options{
		Node: limit.NodeID(e.opts.Node), MaxKeys: e.opts.MaxKeys, Seed: seed, Born: e.started, Tallies: e.opts.Ratelimit.on(),
		Wake: func() { e.transport.RequestTick() }, Hurry: func() { e.transport.RequestFlush() },
	}
	e.storage.configure(&o)
	e.engine, err = engine.New(o)
	return err
}

// newKeys reads the gossip keys. It returns nil if the enforcer has none.
func newKeys(o *Options) (*seal.File, error) {
	if o.GossipKeyFile == "" && o.Ratelimit.on() && o.TLSPrivateKeyFile != "" {
		return seal.OpenDerived(o.TLSPrivateKeyFile, o.Log)
	}
	if o.GossipKeyFile == "" {
		return nil, nil
	}
	keys, err := seal.OpenFile(o.GossipKeyFile, o.Log)
	if err != nil {
		return nil, fmt.Errorf("--gossip-key-file %s: %w", o.GossipKeyFile, err)
	}
	return keys, nil
}

// listen opens all ports.
func (e *Enforcer) listen(ctx context.Context) error {
	var config net.ListenConfig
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
		if *l.listener, err = config.Listen(ctx, "tcp", l.address); err != nil {
			return fmt.Errorf("--%s-listen %s: %w", l.flag, l.address, err)
		}
	}
	// The gate limits the calls of proxies. Probes and operators always get an answer.
	calls := gate.New()
	for _, l := range []*net.Listener{&e.listeners.rls, &e.listeners.http} {
		if hasProbes := e.dropIn != nil && l == &e.listeners.http; *l != nil && !hasProbes {
			*l = calls.Listen(*l)
		}
	}
	e.transport, err = transport.Listen(transport.Options{
		Listen: e.opts.GossipListen, Node: e.engine, Now: e.clock.Now, Log: e.opts.Log, Keys: e.keys.Ring(),
		Awaited: func() bool { return e.engine.Prompt(e.clock.Now()) },
	})
	if err != nil {
		return fmt.Errorf("--gossip-listen %s: %w", e.opts.GossipListen, err)
	}
	return e.join()
}

// join prepares the enforcer to join its pool.
func (e *Enforcer) join() (err error) {
	if e.peers.source == nil {
		return nil
	}
	e.peers.views.Forward, e.host = e.setView, e.newHost()
	e.membership, err = membership.New(e.transport.Membership(), membership.Options{
		Name: e.opts.Node, Listen: e.transport.Addr(), Source: e.peers, Port: gossipPort, Changed: e.peers.views.Changed,
		Message: e.receive,
		Report:  func(err error) { e.opts.Log.Error("the pool has a problem that you must fix", "error", err) }, Log: e.opts.Log,
	})
	return err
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
	var errs []error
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
