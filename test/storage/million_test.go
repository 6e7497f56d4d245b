package storage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// At its full length, the test has a million counters, and needs 2 GB of memory.
func TestARestartWithVeryManyCounters(t *testing.T) {
	suite.Only(t, suite.Large)
	const (
		limits      = 10 // each request uses a counter of each limit
		exactLimits = 2
		quota       = 1000
		maxReady    = 10 * time.Second
		maxMemory   = 600e6
	)
	clients := suite.Length(10_000, 100_000)
	var policy strings.Builder
	for i := range limits {
		sharing := "Gossip"
		if i < exactLimits {
			sharing = "Exact"
		}
		fmt.Fprintf(&policy, "  - {name: l%d, key: [\"request.headers['x-api-key']\"], rate: {requests: %d, per: Year}, algorithm: FixedWindow, sharing: %s}\n", i, quota, sharing)
	}
	p := start(t, policy.String(), "")
	p.useOnce(clients)
	counted := func() error {
		var counters, tokens int64
		err := p.eachStored(func(s *inspect.Stored) {
			counters++
			tokens += s.Tokens
		})
		if err == nil && (counters != int64(limits*clients) || tokens != counters) {
			err = fmt.Errorf("%d counters have %d tokens, want %d with one each", counters, tokens, limits*clients)
		}
		return err
	}
	p.must(p.stage.Eventually("all counters", counted))
	for _, e := range p.enforcers {
		t.Logf("%s: at most %.0f MB before the restart", e.Name, p.peakMemory(e)/1e6)
	}

	p.stop()
	stalls := stall.Start()
	began := time.Now()
	p.restart()
	ready := time.Since(began)
	metrics, err := p.enforcers.Metrics()
	p.must(err)
	t.Logf("ready after %.1f s, and %.1f s of CPU of all enforcers", ready.Seconds(), metrics["process_cpu_seconds_total"])
	if ready > maxReady {
		stalls.Missed(t, "the pool is ready after %v, want at most %v", ready, maxReady)
	}
	for client := 0; client < clients; client += 997 {
		p.must(p.stage.Eventually("an answer", func() error {
			a, err := check(p.enforcers[client%poolSize], fmt.Sprint(client), 0)
			if err == nil && a.Remaining >= quota { // a lease may make it lower
				t.Errorf("client %d has its whole quota", client)
			}
			return err
		}))
	}
	p.must(p.stage.Eventually("all counters after the restart", counted))
	for _, e := range p.enforcers {
		state, err := e.State()
		p.must(err)
		peak := p.peakMemory(e)
		t.Logf("%s: at most %.0f MB, with %d records in files of %d MB", e.Name, peak/1e6, state.Storage.Counters, state.Storage.Bytes/1e6)
		if peak > maxMemory {
			t.Errorf("want at most %.0f MB", maxMemory/1e6)
		}
	}
}

// useOnce sends one request for each client, to all enforcers in turn.
func (p *pool) useOnce(clients int) { p.useOnceInParallel(clients, 32) }

func (p *pool) useOnceInParallel(clients, atOnce int) {
	var callers errgroup.Group
	callers.SetLimit(atOnce)
	for client := range clients {
		callers.Go(func() error {
			return p.stage.Eventually("an admission", func() error { // on a busy machine, an owner may answer too late
				_, err := check(p.enforcers[client%poolSize], fmt.Sprint(client), 1)
				return err
			})
		})
	}
	p.must(callers.Wait())
}

// peakMemory returns the largest resident size of an enforcer since its start, in bytes.
func (p *pool) peakMemory(e *program.Enforcer) float64 {
	bytes, err := e.PeakMemory()
	p.must(err)
	return bytes
}
