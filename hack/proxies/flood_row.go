package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/netns"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// defaultPorts is the size of Linux's default range.
const defaultPorts = 28232

const rowFormat = "%-19s %-14s %7v %6v %7v %7v %7v %7v %8v %7v %4v  %s"

// row is one flood, with a caller and a pool of its own.
type row struct {
	*flood
	variation
	caller caller

	pool      program.Pool
	endpoints []*netns.Pod // of the pool
	pod       *netns.Pod   // of the caller
	at        site
	started   []*program.Program // in the caller's pod
}

// outcome is what a row has measured.
type outcome struct {
	sent     int // requests of greedy clients
	spent    int // requests of the client with a used-up quota that have reached the application
	fast     int // the same for the client with a rate
	allowed  int // the bound for fast
	honest   experience
	calls    int     // that the enforcers have decided
	connects int     // to the enforcers
	blocked  int     // ports of the caller
	memory   float64 // the highest peak of an enforcer, in bytes

	hasClosed bool // see closesForResets
}

func (r *row) id() string { return r.caller.name + "-" + r.name }

func (r *row) run() error {
	defer r.close()
	if err := r.setUp(); err != nil {
		return err
	}
	if err := r.caller.start(r); err != nil {
		return err
	}
	if err := r.awaitCaller(); err != nil {
		return err
	}
	o, err := r.measure()
	if err = errors.Join(err, r.crashes(), r.Context.Err()); err != nil {
		return err
	}
	honest := fmt.Sprintf("%d/%d", o.honest.statuses[http.StatusOK], o.honest.sent)
	r.Say(rowFormat, r.caller.name, r.name, o.sent, o.spent+o.fast, o.allowed, honest, o.honest.slowest.Round(10*time.Millisecond),
		o.calls, o.connects, o.blocked, int(o.memory)>>20, r.verdict(r.faults(&o)))
	return nil
}

// verdict records whether the row has failed, and returns the text for the table.
func (r *row) verdict(faults []string) string {
	if len(faults) == 0 {
		return "✓"
	}
	r.failed = append(r.failed, r.id())
	return "✗ " + strings.Join(faults, "; ")
}

// setUp starts the pool, and makes the caller's pod.
func (r *row) setUp() (err error) {
	if r.pod, err = r.node.NewPod(); err != nil {
		return err
	}
	r.at = site{Dir: filepath.Join(r.Dir, r.id()), V4: r.pod.IP + ":80", H2: r.pod.IP + ":81", Inner: "127.0.0.1:8079", App: r.app.address}
	if r.at.GossipKeyFile, err = r.GossipKeyFile(); err != nil {
		return err
	}
	if err := r.startPool(); err != nil {
		return err
	}
	for _, e := range r.pool {
		r.at.Enforcers = append(r.at.Enforcers, &program.Enforcer{HTTP: serviceHTTP, RLS: serviceRLS, Gossip: e.Gossip})
	}
	parallel := r.connections
	if r.streams {
		parallel *= streamsPerConnection
	}
	ports := min(10*parallel, defaultPorts)
	if r.caller.name == "Traefik" { // each call to itself keeps a port for a second, so a small range would only bound its speed
		ports = defaultPorts
	}
	return r.pod.LimitPorts(cmp.Or(r.opts.ports, ports))
}

// launch starts a program in the caller's pod.
func (r *row) launch(env []string, path string, args ...string) error {
	words := append(r.pod.Command(path), args...)
	if r.starved { // a request needs at least two
		words = append([]string{"prlimit", fmt.Sprint("--nofile=", 2*r.connections)}, words...)
	}
	p, err := r.Start(r.id(), append(environment(r.at, path), env...), words[0], words[1:]...)
	if err == nil {
		r.started = append(r.started, p)
	}
	return err
}

// write saves a file for the row, and returns its path.
func (r *row) write(name, text string) (string, error) {
	return filepath.Join(r.at.Dir, name), writeFiles(r.at.Dir, map[string][]byte{name: []byte(text)})
}

func (r *row) crashes() (err error) {
	for _, p := range r.started {
		err = errors.Join(err, p.Failed())
	}
	return err
}

func (r *row) close() {
	for _, p := range r.started {
		p.KillGroup()
		if info, err := os.Stat(p.Log); err == nil { // a proxy may log each request
			_ = os.Truncate(p.Log, min(info.Size(), 1<<20))
		}
	}
	for _, e := range r.pool {
		e.Kill()
	}
	for _, pod := range r.endpoints {
		pod.Close()
	}
	if r.pod != nil {
		r.pod.Close()
	}
}

// awaitCaller waits for a denial, because a caller that is still connecting may fail open.
func (r *row) awaitCaller() error {
	return r.Eventually("the first denials", func() error {
		if err := r.crashes(); err != nil {
			return err
		}
		return r.useUpQuota()
	})
}

func (r *row) measure() (o outcome, err error) {
	before, err := r.accepted()
	if err != nil {
		return o, err
	}
	began := time.Now()
	if o.sent, o.honest, err = r.offerLoad(); err != nil {
		return o, err
	}
	o.spent = r.app.count(r.pathOf(spentClient))
	o.fast = r.app.count(r.pathOf(fastClient))
	o.allowed = r.bound(time.Since(began))
	after, err := r.accepted()
	if err != nil {
		return o, err
	}
	o.connects = after - before
	if o.hasClosed, err = r.closesForResets(); err != nil {
		return o, err
	}
	if o.blocked, err = r.pod.BlockedPorts(); err != nil {
		return o, err
	}
	for _, e := range r.pool {
		peak, err := e.PeakMemory()
		if err != nil {
			return o, errors.Join(err, e.Failed())
		}
		o.memory = max(o.memory, peak)
	}
	metrics, err := r.pool.Metrics()
	o.calls = int(metrics.Sum("sluice_request_duration_seconds_count"))
	return o, err
}

func (r *row) accepted() (sum int, _ error) {
	for _, pod := range r.endpoints {
		n, err := pod.Accepted()
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func (r *row) faults(o *outcome) (all []string) {
	add := func(isWrong bool, format string, args ...any) {
		if isWrong {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	add(o.sent < r.connections, "the flood has not arrived")
	// A short flood may end before the ports run out. At this share, the default range lasts for 47,000 requests a second.
	add(o.blocked > o.sent/100, "over 1 %% of the requests block a port")
	add(o.spent > 0, "a used-up quota admits %d requests", o.spent)
	add(o.fast > o.allowed, "a rate admits too much")
	add(o.fast == 0 && o.allowed > 0 && !r.hangUp, "a rate admits nothing")
	served := o.honest.statuses[http.StatusOK]
	if o.hasClosed {
		served += o.honest.statuses[http.StatusInternalServerError]
		r.Say("EXCUSED: in %s, Envoy has closed a connection for its resets, so the honest client may get 500", r.id())
	}
	add(served < o.honest.sent && !r.starved, "the honest client gets the statuses %v", o.honest.statuses)
	add(o.memory > podDefaults().MemoryLimit, "an enforcer exceeds the memory limit of its pod")
	mustReuse := r.caller.generator != nil && r.name == "patient"
	add(mustReuse && o.connects > poolSize*r.connections+o.sent/20, "the caller does not reuse its connections")
	return all
}
