package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/process/version"
)

const (
	// readyTime is how long Envoy waits for the first enforcer, before it opens its listeners. Larger:
	// Envoy starts later without a pool. Smaller: the first requests may not be decided.
	readyTime = 2 * time.Second

	// stopTime is how long Envoy waits until the enforcer has reported its counts. Larger: Envoy stops
	// later without a pool. Smaller: the pool may miss the last counts.
	stopTime = 4 * time.Second

	// minRestart and maxRestart are the limits of the pause before a failed enforcer starts again.
	minRestart = time.Second
	maxRestart = time.Minute
)

// process runs the one enforcer of this process. The first filter starts it, and the last one stops it.
// Envoy makes the filters of a new configuration before it removes the old ones.
type process struct {
	log *slog.Logger

	// current decides the requests. It is nil before the start, and after a failure.
	current atomic.Pointer[node.Inline]

	mu       sync.Mutex
	settings processSettings
	failOpen bool // the first filter has onFailure: Admit
	filters  int
	stop     context.CancelFunc
	stopped  chan struct{}

	failure atomic.Pointer[context.CancelCauseFunc] // ends the present enforcer
}

// add starts the enforcer for the first filter, and waits until it is ready. The error says what is
// wrong with the settings.
func (p *process) add(filter *settings) error {
	s := filter.processSettings
	failOpen := filter.OnFailure == "Admit"
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.filters > 0 {
		if s != p.settings {
			return fmt.Errorf("another filter runs the enforcer of this Envoy with other settings: use the same ones in all filters, and restart Envoy to change them; they are %+v", p.settings)
		}
		if failOpen != p.failOpen {
			p.log.Warn("filters differ in onFailure; while the pool is away, inFlight limits follow the first filter of this Envoy, so set their onUnreachable")
		}
		p.filters++
		return nil
	}
	p.failOpen = failOpen
	var e *node.Enforcer
	var err error
	if keysPending(s.GossipKeyFile) {
		p.log.Warn("there are no gossip keys yet, so onFailure decides until they arrive; is this namespace in spec.guests of the pool?", "gossipKeyFile", s.GossipKeyFile)
	} else if e, err = p.newEnforcer(s); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	p.settings = s
	p.filters = 1
	p.stop = stop
	p.stopped = make(chan struct{})
	go func() {
		defer close(p.stopped)
		defer panics.Recover()
		p.supervise(ctx, s, e)
	}()
	p.awaitReady()
	return nil
}

// remove stops the enforcer after its last filter.
func (p *process) remove() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.filters == 0 { // envoy --mode validate starts no enforcer
		return
	}
	p.filters--
	if p.filters > 0 {
		return
	}
	p.stop()
	select {
	case <-p.stopped:
	case <-time.After(stopTime):
		p.log.Warn("the enforcer did not stop in time, so the pool may miss its last counts")
	}
}

func (p *process) awaitReady() {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	timeout := time.After(readyTime)
	for !p.ready() {
		select {
		case <-poll.C:
		case <-timeout:
			p.log.Warn("the enforcer has no policies or no counts of its pool yet; until then, onFailure decides")
			return
		}
	}
}

func (p *process) ready() bool {
	e := p.current.Load()
	return e != nil && e.Ready()
}

// fail replaces the enforcer after a panic. No thread of Envoy enters the old one again.
func (p *process) fail(err error) {
	p.current.Store(nil)
	if cancel := p.failure.Load(); cancel != nil {
		(*cancel)(err)
	}
}

// supervise runs the enforcer, and starts another one after a failure. If e is nil, it first waits for the gossip keys.
func (p *process) supervise(ctx context.Context, s processSettings, e *node.Enforcer) {
	var err error
	if e == nil && awaitKeys(ctx, s.GossipKeyFile) {
		e, err = p.newEnforcer(s)
	}
	pause := minRestart
	for {
		began := time.Now()
		if e != nil {
			err = p.run(ctx, e)
		}
		for e = nil; e == nil; pause = min(2*pause, maxRestart) {
			if ctx.Err() != nil {
				return
			}
			if time.Since(began) > maxRestart {
				pause = minRestart
				began = time.Now()
			}
			p.log.Error("the enforcer has failed and starts again; until then, onFailure decides", "pause", pause, "error", err)
			select {
			case <-ctx.Done():
			case <-time.After(pause):
				e, err = p.newEnforcer(s)
			}
		}
	}
}

// run runs one enforcer until it fails or ctx ends.
func (p *process) run(ctx context.Context, e *node.Enforcer) error {
	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p.failure.Store(&cancel)
	done := make(chan error, 1)
	go func() {
		defer panics.Recover()
		done <- e.Run(running)
	}()
	p.current.Store(e.Inline())
	defer p.current.Store(nil)
	select {
	case err := <-done:
		return cmp.Or(err, errors.New("it ended"))
	case <-running.Done():
	}
	select { // a failed enforcer may hang
	case err := <-done:
		return errors.Join(context.Cause(running), err)
	case <-time.After(stopTime):
		return context.Cause(running)
	}
}

// newEnforcer opens the ports of an enforcer and reads its files.
func (p *process) newEnforcer(s processSettings) (*node.Enforcer, error) {
	options := node.Options{
		Node: cmp.Or(s.Node, nodeName()), Version: version.String(),
		Peers: s.Peers, Policies: s.Policies, PoliciesFromPeers: s.Policies == "",
		GossipKeyFile: s.GossipKeyFile, Journal: s.Journal, MaxKeys: s.MaxKeys, FailOpen: p.failOpen, UnavailableStatus: s.UnavailableStatus,
		GossipListen: cmp.Or(s.GossipListen, node.DefaultGossipListen), AdminListen: cmp.Or(s.AdminListen, node.Off),
		AwaitAdminPort: true, RLSListen: node.Off, HTTPListen: node.Off, Log: p.log, DenialLog: s.DenialLog, Traces: true,
		Protection: s.Protection,
	}
	e, err := node.New(context.Background(), options)
	if listen, _, _ := net.SplitHostPort(options.GossipListen); errors.Is(err, syscall.EADDRINUSE) {
		p.log.Info("the port for gossip is in use, as in a hot restart; taking another one", "gossipListen", options.GossipListen)
		options.GossipListen = net.JoinHostPort(listen, "0")
		e, err = node.New(context.Background(), options)
	}
	if err != nil {
		return nil, errors.New(withFieldNames(err.Error()))
	}
	return e, nil
}

// nodeName returns a name that no other enforcer has. During a hot restart, two processes run on one
// host.
func nodeName() string {
	host, err := os.Hostname()
	if err != nil {
		host = "envoy"
	}
	return host + "-" + strings.ToLower(rand.Text()[:5])
}

var flag = regexp.MustCompile(`--[a-z]+(-[a-z]+)*`)

// withFieldNames replaces the flags in an error by the names of the settings: --gossip-key-file by
// gossipKeyFile.
func withFieldNames(text string) string {
	return flag.ReplaceAllStringFunc(text, func(name string) string {
		words := strings.Split(name[2:], "-")
		for i := range words[1:] {
			words[i+1] = strings.ToUpper(words[i+1][:1]) + words[i+1][1:]
		}
		return strings.Join(words, "")
	})
}
