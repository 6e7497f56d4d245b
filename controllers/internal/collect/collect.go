package collect

import (
	"context"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// collector runs a poller for each pool. It runs on the leader only.
type collector struct {
	namespace      string // of the pools
	cache          *poolcache.Cache
	discover       func(pool, service string) discovery.Source
	fetch          func(ctx context.Context, pool string, e discovery.Endpoint, known []string) observe.Response
	now            func() time.Time
	policyRequests *kube.RequestSource
	poolRequests   *kube.RequestSource
	log            logr.Logger
	commands       chan command
	refreshes      observe.RefreshBudget
}

// New returns a collector, which polls once a manager has started it.
func New(s poolcache.Shared, discover func(pool, service string) discovery.Source, c *observe.Clients, log logr.Logger) *collector {
	return &collector{
		namespace:      s.Namespace,
		cache:          s.Cache,
		discover:       discover,
		fetch:          c.Fetch,
		now:            s.Now,
		policyRequests: s.PolicyRequests,
		poolRequests:   s.PoolRequests,
		log:            log,
		commands:       make(chan command),
	}
}

// command has the collector poll a pool at once and then regularly. Without a service, it stops
// polling the pool.
type command struct{ pool, service string }

// Poll polls the enforcers of a pool at once, and regularly from then on. It blocks until the
// collector runs.
func (c *collector) Poll(ctx context.Context, pool, service string) {
	select {
	case c.commands <- command{pool, service}:
	case <-ctx.Done():
	}
}

// StopPolling ends the polls of a pool.
func (c *collector) StopPolling(ctx context.Context, pool string) { c.Poll(ctx, pool, "") }

// Start implements manager.Runnable. It executes commands until ctx ends.
func (c *collector) Start(ctx context.Context) error {
	type runningPoller struct {
		*poller
		service string
		stop    context.CancelFunc
	}
	var running sync.WaitGroup
	defer running.Wait()
	pollers := map[string]runningPoller{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case cmd := <-c.commands:
			p, exists := pollers[cmd.pool]
			if exists && p.service != cmd.service {
				p.stop()
				delete(pollers, cmd.pool)
				exists = false
			}
			if cmd.service == "" {
				continue
			}
			if !exists {
				ctx, stop := context.WithCancel(ctx)
				p = runningPoller{c.newPoller(cmd.pool), cmd.service, stop}
				pollers[cmd.pool] = p
				running.Go(func() { p.run(ctx, c.discover(cmd.pool, cmd.service)) })
			}
			p.pollNow()
		}
	}
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (c *collector) NeedLeaderElection() bool { return true }
