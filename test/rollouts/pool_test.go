package rollouts

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/test/podspec"
)

const (
	poolSize = 3
	maxKeys  = 1_000_000 // the default

	// endpointTime is how long callers still choose a deleted pod, and preStopTime how long it takes until the pod gets SIGTERM.
	endpointTime, preStopTime = time.Second, 5 * time.Second

	// gracePeriod is the time until a deleted pod is killed, and progressDeadline that in which a Deployment expects a ready pod.
	gracePeriod, progressDeadline = 330 * time.Second, 10 * time.Minute
)

// pod is one enforcer process.
type pod struct {
	*program.Enforcer
	cgroup  *cgroup
	isGuest bool
}

// pool runs enforcers as Kubernetes would. Only remove and serving are safe for concurrent use.
type pool struct {
	t       *testing.T
	stage   *program.Stage
	binary  string // of new pods
	flags   []string
	volumes bool
	limits  podspec.Defaults
	cores   float64 // of each pod; 0: no limit
	all     []*pod  // that were ever created

	mu    sync.Mutex
	ready []*pod // the oldest first
}

func newPool(t *testing.T, binary string, volumes bool, flags ...string) *pool {
	hasStorage := volumes || slices.Contains(flags, "--postgres-url")
	p := &pool{t: t, binary: binary, volumes: volumes, limits: podspec.DefaultsFor(maxKeys, hasStorage)}
	var err error
	p.stage, err = program.NewStage(t.Context(), filepath.Join(root, "bin"), filepath.Join("rollouts", filepath.Base(t.Name())), t.Output())
	p.must(err)
	t.Cleanup(p.close)
	file := filepath.Join(p.stage.Dir, "policies.yaml")
	p.must(os.WriteFile(file, []byte(policies), 0o600))
	p.flags = append([]string{"--policies", file, "--profiling"}, flags...)
	var first []*pod
	for range poolSize {
		first = append(first, p.newPod())
	}
	for _, one := range first {
		p.start(one, first)
	}
	for _, one := range first {
		p.awaitReady(one)
	}
	return p
}

func (p *pool) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// close keeps the logs only if the test has failed.
func (p *pool) close() {
	p.limitCPU(0)
	p.stage.Kill()
	for _, one := range p.all {
		p.must(one.cgroup.remove())
	}
	if p.t.Failed() {
		p.t.Log("the logs are in", p.stage.Dir)
	} else {
		p.must(os.RemoveAll(p.stage.Dir))
	}
}

func (p *pool) limitCPU(cores float64) {
	p.cores = cores
	for _, one := range p.all {
		p.must(one.cgroup.limit(cores))
	}
}

// serving returns the pods that callers may choose.
func (p *pool) serving() []*pod {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.ready)
}

// enforcers is serving without the guests.
func (p *pool) enforcers() []*pod {
	return slices.DeleteFunc(p.serving(), func(one *pod) bool { return one.isGuest })
}

func (p *pool) newPod() *pod {
	name := fmt.Sprint("enforcer-", len(p.all))
	e, err := p.stage.NewEnforcer(name, p.binary, p.flags...)
	p.must(err)
	e.Env = p.limits.Env
	if p.volumes {
		e.Flags = append(e.Flags, "--storage", filepath.Join(p.stage.Dir, name))
	}
	one := &pod{Enforcer: e}
	one.cgroup, err = newCgroup(name)
	p.must(err)
	p.all = append(p.all, one)
	p.must(one.cgroup.limit(p.cores))
	return one
}

func (p *pool) start(one *pod, peers []*pod) {
	one.Binary = p.binary
	one.Peers = nil
	for _, peer := range peers {
		one.Peers = append(one.Peers, peer.Gossip)
	}
	p.must(one.Start())
	p.must(one.cgroup.add(one.PID()))
}

func (p *pool) logOf(one *pod) string {
	text, err := os.ReadFile(one.Log)
	p.must(err)
	return string(text)
}

// probes has the timeout of a pod's probes.
var probes = &http.Client{Timeout: time.Second}

func (p *pool) awaitReady(one *pod) {
	deadline := time.After(progressDeadline)
	for tick := time.Tick(time.Second); !one.isReady(); {
		p.must(one.Failed())
		select {
		case <-tick:
		case <-deadline:
			p.t.Fatalf("%s is not ready after %v", one.Name, progressDeadline)
		}
	}
	p.stage.Say("%s is ready", one.Name)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = append(p.ready, one)
}

func (one *pod) isReady() bool {
	resp, err := probes.Get("http://" + one.Admin + "/readyz")
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

// remove takes a pod out of the endpoints.
func (p *pool) remove(one *pod) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = slices.DeleteFunc(p.ready, func(other *pod) bool { return other == one })
}

// beginDeletion returns when callers no longer choose a pod. The result waits until the pod has ended.
func (p *pool) beginDeletion(one *pod) (await func() error) {
	sigterm := time.After(preStopTime)
	sigkill := time.After(gracePeriod)
	<-time.After(endpointTime)
	p.remove(one)
	return func() error {
		<-sigterm
		err := p.checkMemory(one)
		one.Signal(syscall.SIGTERM)
		select {
		case <-one.Done():
			p.stage.Say("%s has ended", one.Name)
			return err
		case <-sigkill:
			return errors.Join(err, fmt.Errorf("%s has not ended within its grace period", one.Name))
		}
	}
}

func (p *pool) checkMemory(one *pod) error {
	peak, err := one.PeakMemory()
	p.stage.Say("%s has had up to %.0f of %.0f MiB", one.Name, peak/(1<<20), p.limits.MemoryLimit/(1<<20))
	if err == nil && peak > p.limits.MemoryLimit {
		err = fmt.Errorf("%s has exceeded the memory limit of its pod", one.Name)
	}
	return err
}

// rollOutDeployment adds one pod at a time. A pod that is being deleted does not count, so the next one starts at once.
func (p *pool) rollOutDeployment() {
	var deletions errgroup.Group
	for _, old := range p.enforcers() {
		next := p.newPod()
		p.start(next, append(p.enforcers(), next))
		p.awaitReady(next)
		deletions.Go(p.beginDeletion(old))
	}
	p.must(deletions.Wait())
}

// rollOutBesideGuest lets a guest join first. It takes calls from then on, like an Envoy with the module.
func (p *pool) rollOutBesideGuest() {
	guest := p.newPod()
	guest.isGuest = true
	guest.Flags = []string{"--policies-from-peers"}
	p.start(guest, p.enforcers())
	p.awaitReady(guest)
	p.rollOutDeployment()
}

// rollOutStatefulSet restarts each pod in its place.
func (p *pool) rollOutStatefulSet() {
	for _, one := range p.serving() {
		p.must(p.beginDeletion(one)())
		p.start(one, p.all)
		p.awaitReady(one)
	}
}

// crashOne kills a pod, and starts it again at once, as the kubelet does after a first crash.
func (p *pool) crashOne() {
	one := p.all[0]
	p.remove(one)
	one.Kill()
	p.start(one, p.all)
	p.awaitReady(one)
}
