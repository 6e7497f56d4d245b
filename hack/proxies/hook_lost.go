package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/format/hook"
	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/test/frontends"
)

// lostName selects the checks of the hook with enforcers that vanish or freeze.
const lostName = "lost"

// isolatedVariable is set in the process that has its own network, in which it may drop packets.
const isolatedVariable = "SLUICE_PROXIES_ISOLATED"

// loss is something that happens to a pool, and the bounds of docs/proxies.md for it.
type loss struct {
	name  string
	cause func(g *gateway) error
	lasts time.Duration

	pause time.Duration // the longest pause of a stream

	// Requests that begin after settled take at most slowest. With decides, a limit denies each request, also an earlier one.
	settled, slowest time.Duration
	decides          bool
}

var losses = []loss{
	{name: "one enforcer vanishes", cause: vanish(1), lasts: 6 * time.Second, pause: 4 * time.Second, slowest: 4 * time.Second, decides: true},
	{name: "one freezes", cause: freeze(1), lasts: 17 * time.Second, pause: 15 * time.Second, settled: 3 * time.Second, slowest: time.Second, decides: true},
	{name: "two freeze", cause: freeze(2), lasts: 17 * time.Second, pause: 15 * time.Second, settled: 3 * time.Second, slowest: time.Second, decides: true},
	{name: "all vanish", cause: vanish(poolSize + 1), lasts: 9 * time.Second, pause: 4 * time.Second, settled: 5 * time.Second, slowest: time.Second},
	{name: "only the fallback is left", cause: killListed, lasts: 3 * time.Second, pause: time.Second, slowest: time.Second, decides: true},
}

// checkLost runs each loss with a new pool, in a network namespace.
func (s *stage) checkLost() error {
	envoy, err := s.programOf(lostName, "envoy")
	if envoy == "" {
		return err
	}
	if os.Getenv(isolatedVariable) == "" {
		return s.runIsolated()
	}
	if err := s.ip("link set lo up", "rule add pref 100 lookup local", "rule del pref 0"); err != nil {
		return err
	}
	var errs []error
	for i, l := range losses {
		if err := s.checkLoss(fmt.Sprint(lostName, i), envoy, l); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w; files and logs are in %s", l.name, err, s.Dir))
		}
	}
	return errors.Join(errs...)
}

func (s *stage) runIsolated() error {
	args := []string{"--net", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Getuid() != 0 {
		args = append(args, "--map-root-user")
	}
	args = append(args, os.Args[0], "--only", lostName, "--bin", s.opts.bin, "--programs", s.opts.programs)
	c := exec.CommandContext(s.Context, "unshare", args...)
	c.Env = append(os.Environ(), isolatedVariable+"=1")
	c.Stdout = os.Stdout
	c.Stderr = os.Stderr
	if err := c.Run(); err != nil {
		return fmt.Errorf("%s, which needs Linux with util-linux and iproute2: %w", lostName, err)
	}
	return nil
}

func (s *stage) ip(commands ...string) error {
	c := exec.CommandContext(s.Context, "ip", "-batch", "-")
	c.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("ip: %w: %s", err, out)
	}
	return nil
}

func freeze(n int) func(*gateway) error {
	return func(g *gateway) error {
		signalAll(g.pool[:n], syscall.SIGSTOP)
		g.alone[0].Signal(syscall.SIGSTOP) // the Service may lead to a frozen one
		return nil
	}
}

// vanish drops all that the first enforcers send to Envoy. The one behind the Service comes last.
func vanish(n int) func(*gateway) error {
	return func(g *gateway) error {
		var rules []string
		for _, e := range slices.Concat(g.pool, g.alone)[:n] {
			_, port, _ := net.SplitHostPort(e.RLS) // ip rejects an empty one
			rules = append(rules, "rule add pref 10 ipproto tcp sport "+port+" blackhole")
		}
		return g.ip(rules...)
	}
}

// killListed ends all enforcers that DNS has listed, as a quick rollout does.
func killListed(g *gateway) error {
	signalAll(g.pool, syscall.SIGKILL)
	return nil
}

func (s *stage) checkLoss(name, envoy string, l loss) error {
	g := &gateway{stage: s, app: newHookApplication(), client: newHookClient()}
	defer g.client.CloseIdleConnections()
	app, stop, err := frontends.Serve(g.app)
	if err != nil {
		return err
	}
	defer stop()
	if err := g.startWithFallback(name, envoy, app); err != nil {
		return err
	}
	defer g.envoy.Kill()
	for _, e := range slices.Concat(g.pool, g.alone) {
		defer e.Kill()
	}
	meter := stall.Start()
	return meter.Judge(os.Stdout, g.measureLoss(l))
}

// startWithFallback starts a pool, another enforcer that stands for its Service, and Envoy.
func (g *gateway) startWithFallback(name, envoy, app string) (err error) {
	if err := g.startPools(name); err != nil {
		return err
	}
	for _, address := range []*string{&g.admin, &g.admit, &g.deny} {
		if *address, err = g.Ports.Free(g.Context); err != nil {
			return err
		}
	}
	listeners := []object{g.listener(g.admit, hook.Admit, hook.EnvoyName), g.listener(g.deny, hook.Deny, hook.EnvoyName)}
	pool := envoytest.EnforcersWithFallback(g.alone[0].RLS, g.addresses()...)
	if err := g.startEnvoy(name, envoy, listeners, pool, envoytest.Cluster("app", app), envoytest.Cluster("down", app)); err != nil {
		return err
	}
	return g.Eventually("Envoy to use each enforcer", func() error { return errors.Join(g.probe(g.admit), eachHasDecided(g.pool, 1)) })
}

// effects is what clients have seen of a loss. It is safe for concurrent use.
type effects struct {
	mu             sync.Mutex
	pause, slowest time.Duration
	wrong          []error
}

func (e *effects) note(longest *time.Duration, took time.Duration, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	*longest = max(*longest, took)
	if err != nil {
		e.wrong = append(e.wrong, err)
	}
}

func (g *gateway) measureLoss(l loss) error {
	var seen effects
	var clients sync.WaitGroup
	for range 3 * poolSize {
		r, err := g.open(g.admit, streamsPath, user(holdHeader, lostName, tickHeader, "yes"))
		if err != nil {
			return err
		}
		clients.Go(func() { seen.readStream(r) })
	}
	if err := l.cause(g); err != nil {
		return err
	}
	began := time.Now()
	every := time.Tick(probePause)
	for i := 0; time.Since(began) < l.lasts; i++ {
		sent := <-every
		clients.Go(func() {
			err := g.probe([]string{g.admit, g.deny}[i%2])
			if !l.decides {
				err = nil
			}
			took := time.Since(sent)
			if sent.Sub(began) < l.settled {
				took = 0
			}
			seen.note(&seen.slowest, took, err)
		})
	}
	close(g.app.event(lostName))
	clients.Wait()
	g.Say("lost: %s: streams pause for %.1f s, and from %v on a request takes %.2f s", l.name, seen.pause.Seconds(), l.settled, seen.slowest.Seconds())
	switch {
	case len(seen.wrong) > 0:
		return fmt.Errorf("%d answers are wrong, and the first is: %w", len(seen.wrong), seen.wrong[0])
	case seen.pause > l.pause || seen.slowest > l.slowest:
		return fmt.Errorf("the bounds are %v for a pause and %v for a request", l.pause, l.slowest)
	}
	return nil
}

// readStream notes the pauses of a stream, which must reach its last event.
func (e *effects) readStream(r *reply) {
	defer func() { _ = r.Close() }()
	for {
		began := time.Now()
		line, err := r.rest.ReadString('\n')
		e.note(&e.pause, time.Since(began), err)
		if err != nil || line+"\n" == lastEvent {
			return
		}
	}
}
