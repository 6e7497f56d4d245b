package controllers

import (
	"context"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// collector runs a poller for each pool. It runs on the leader only.
type collector struct {
	namespace      string // of the pools
	cache          *poolCache
	discover       func(pool, service string) discovery.Source
	fetch          func(ctx context.Context, pool string, e discovery.Endpoint, known []string) response
	now            func() time.Time
	policyRequests *requestSource
	poolRequests   *requestSource
	log            logr.Logger
	commands       chan command
	refreshes      refreshBudget
}

// command has the collector poll a pool at once and then regularly. Without a service, it stops
// polling the pool.
type command struct{ pool, service string }

// poll polls the enforcers of a pool at once, and regularly from then on. It blocks until the
// collector runs.
func (c *collector) poll(ctx context.Context, pool, service string) {
	select {
	case c.commands <- command{pool, service}:
	case <-ctx.Done():
	}
}

// stopPolling ends the polls of a pool.
func (c *collector) stopPolling(ctx context.Context, pool string) { c.poll(ctx, pool, "") }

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
