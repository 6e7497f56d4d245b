package collect

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// pool is a pool of two enforcers in virtual time, "a:1" and "b:1".
type pool struct {
	mu       sync.Mutex
	runs     map[string]string // digest of the document by address; dead enforcers are missing
	asked    map[string]int    // requests by address since the last call of requests
	reported map[string]int    // responses with policies by address
}

func (p *pool) ask(_ context.Context, _ string, e discovery.Endpoint, known []string) observe.Response {
	address, _ := e.Address(v1alpha1.AdminPort)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked[address]++
	digest, alive := p.runs[address]
	if !alive {
		return observe.Response{Problem: "does not answer: connection refused"}
	}
	state := &report.State{Document: &report.Document{Digest: digest}}
	if slices.Contains(known, digest) {
		return observe.Response{State: state}
	}
	p.reported[address]++
	return responseWith(state, report.Policy{Namespace: "shop", Name: "storefront", UID: "u1", Generation: int64(len(digest))})
}

func (p *pool) set(address, digest string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runs[address] = digest
}

func (p *pool) kill(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.runs, address)
}

// requests returns the number of requests to an address since the last call.
func (p *pool) requests(address string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.asked[address]
	p.asked[address] = 0
	return n
}

// reports returns the number of responses of an address that had its policies.
func (p *pool) reports(address string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reported[address]
}

// inBubble runs a collector that polls both enforcers in virtual time.
func inBubble(t *testing.T, run func(t *testing.T, c *collector, p *pool)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pool{runs: map[string]string{"a:1": "1", "b:1": "1"}, asked: map[string]int{}, reported: map[string]int{}}
		source, err := discovery.Static(v1alpha1.AdminPort, []string{"a:1", "b:1"})
		if err != nil {
			t.Fatal(err)
		}
		c := &collector{
			namespace: "sluice-system", cache: poolcache.New(), fetch: p.ask, now: time.Now, log: logr.Discard(),
			discover:       func(string, string) discovery.Source { return source },
			policyRequests: &kube.RequestSource{}, poolRequests: &kube.RequestSource{}, commands: make(chan command),
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- c.Start(ctx) }()
		publish(ctx, c, "1")
		run(t, c, p)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// publish does what the reconciler of pools does after it published a document.
func publish(ctx context.Context, c *collector, digest string) {
	c.cache.SetResult("default", &poolcache.Result{
		Digest:   digest,
		Versions: observe.PolicyVersions{fixture.Storefront: {UID: "u1", Generation: int64(len(digest))}},
		Policies: map[types.NamespacedName]poolcache.PolicyResult{fixture.Storefront: {UID: "u1", Generation: int64(len(digest))}},
	})
	c.Poll(ctx, "default", "default-enforcers")
	synctest.Wait()
}

func (c *collector) problems() (problems []string) {
	for _, e := range c.cache.Get("default").Observation.Enforcers {
		problems = append(problems, e.Problem)
	}
	return problems
}

// after waits in virtual time.
func after(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestCollectorPollsEachSecond(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *collector, p *pool) {
		p.requests("a:1")
		after(10*time.Second + time.Millisecond)
		if n := p.requests("a:1"); n != 10 {
			t.Errorf("%d requests in 10 s, want 10", n)
		}
	})
}

// A response with many policies is long. The collector needs it only every five seconds, for the
// counters. It knows the published policies already.
func TestCollectorSkipsKnownPolicies(t *testing.T) {
	inBubble(t, func(t *testing.T, c *collector, p *pool) {
		after(time.Millisecond)
		before := p.reports("a:1")
		publish(t.Context(), c, "22")
		p.set("a:1", "22")
		after(4 * time.Second) // b still runs the old document
		if n := p.reports("a:1") - before; n != 0 {
			t.Errorf("the policies were reported %d times although they were known", n)
		}
		for i, e := range c.cache.Get("default").Observation.Enforcers {
			if want := int64(2 - i); e.Versions[fixture.Storefront].Generation != want {
				t.Errorf("%s runs generation %d, want %d", e.Name, e.Versions[fixture.Storefront].Generation, want)
			}
		}
		before = p.reports("a:1")
		after(30 * time.Second)
		if n := p.reports("a:1") - before; n != 6 {
			t.Errorf("the policies were reported %d times in 30 s, want 6", n)
		}
		p.set("a:1", "333") // a document of another manager
		after(pollInterval)
		if got := c.cache.Get("default").Observation.Enforcers[0].Versions[fixture.Storefront].Generation; got != 3 {
			t.Errorf("generation %d runs, want 3", got)
		}
	})
}

func TestCollectorNoticesANewDocumentAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, c *collector, p *pool) {
		after(10 * time.Second)
		publish(t.Context(), c, "22")
		after(30 * time.Millisecond)
		p.set("a:1", "22")
		p.set("b:1", "22")
		after(minPollInterval)
		for _, e := range c.cache.Get("default").Observation.Enforcers {
			if e.Versions[fixture.Storefront].Generation != 2 {
				t.Errorf("%s runs generation %d %s after it loaded 2", e.Name, e.Versions[fixture.Storefront].Generation, minPollInterval)
			}
		}
	})
}

func TestCollectorBacksOffFromALaggingEnforcer(t *testing.T) {
	inBubble(t, func(t *testing.T, c *collector, p *pool) {
		publish(t.Context(), c, "22")
		p.requests("b:1")
		after(time.Second)
		first := p.requests("b:1")
		after(time.Minute)
		p.requests("b:1")
		after(10 * time.Second)
		later := p.requests("b:1")
		if first < 6 || later > 11 {
			t.Errorf("%d requests in the first second, want 6 or more; %d in 10 s after a minute, want about 10", first, later)
		}
	})
}

func TestCollectorNoticesALossWithinTwoSeconds(t *testing.T) {
	for _, phase := range []time.Duration{0, 1, 250, 500, 999} {
		inBubble(t, func(t *testing.T, c *collector, p *pool) {
			after(10*time.Second + phase*time.Millisecond)
			p.kill("b:1")
			after(1600 * time.Millisecond)
			if got := c.problems(); got[0] != "" || got[1] != "does not answer: connection refused" {
				t.Errorf("killed %d ms after a round: problems %q", phase, got)
			}
			p.set("b:1", "") // it restarted without a document
			after(1600 * time.Millisecond)
			if e := c.cache.Get("default").Observation.Enforcers[1]; e.Problem != "" || e.Versions[fixture.Storefront].Generation != 0 {
				t.Errorf("after a restart without a document: problem %q, runs generation %d", e.Problem, e.Versions[fixture.Storefront].Generation)
			}
			p.set("b:1", "1")
			after(time.Second)
			if e := c.cache.Get("default").Observation.Enforcers[1]; e.Versions[fixture.Storefront].Generation != 1 {
				t.Errorf("after it loaded its document: runs generation %d", e.Versions[fixture.Storefront].Generation)
			}
		})
	}
}

func TestCollectorStopsPollingADeletedPool(t *testing.T) {
	inBubble(t, func(t *testing.T, c *collector, p *pool) {
		c.StopPolling(t.Context(), "default")
		c.cache.Forget("default")
		synctest.Wait()
		p.requests("a:1")
		after(5 * time.Second)
		if n := p.requests("a:1"); n != 0 {
			t.Errorf("%d requests to a deleted pool", n)
		}
	})
}
