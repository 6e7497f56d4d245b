package storage

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/internal/program"
)

var million = flag.Bool("million", false, "restart a pool with a million stored counters; needs Linux and 2 GB of memory")

func TestAMillionCounters(t *testing.T) {
	if !*million {
		t.Skip("needs -million")
	}
	const (
		limits, exactLimits, clients = 10, 2, 100_000 // each request uses a counter of each limit
		quota                        = 1000
		maxReady, maxMemory          = 10 * time.Second, 600e6
	)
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
		err := p.eachStored(func(s *inspect.Stored) { counters, tokens = counters+1, tokens+s.Tokens })
		if err == nil && (counters != limits*clients || tokens != counters) {
			err = fmt.Errorf("%d counters have %d tokens, want %d with one each", counters, tokens, limits*clients)
		}
		return err
	}
	p.must(p.stage.Eventually("all counters", counted))
	for _, e := range p.enforcers {
		t.Logf("%s: at most %.0f MB before the restart", e.Name, p.peakMemory(e)/1e6)
	}

	p.stop()
	began := time.Now()
	p.restart()
	ready := time.Since(began)
	if t.Logf("ready after %.1f s", ready.Seconds()); ready > maxReady {
		t.Errorf("want at most %v", maxReady)
	}
	for client := 0; client < clients; client += 997 {
		if a, err := check(p.enforcers[client%poolSize], fmt.Sprint(client), 0); err != nil || a.Remaining != quota-1 {
			t.Errorf("client %d has %d tokens left (%v), want %d", client, a.Remaining, err, quota-1)
		}
	}
	p.must(p.stage.Eventually("all counters after the restart", counted))
	for _, e := range p.enforcers {
		state, err := e.State()
		p.must(err)
		peak := p.peakMemory(e)
		if t.Logf("%s: at most %.0f MB, with %d records in files of %d MB", e.Name, peak/1e6, state.Storage.Counters, state.Storage.Bytes/1e6); peak > maxMemory {
			t.Errorf("want at most %.0f MB", maxMemory/1e6)
		}
	}
}

// useOnce sends one request for each client, to all enforcers in turn.
func (p *pool) useOnce(clients int) {
	var callers errgroup.Group
	callers.SetLimit(8)
	for client := range clients {
		callers.Go(func() error {
			_, err := check(p.enforcers[client%poolSize], fmt.Sprint(client), 1)
			return err
		})
	}
	p.must(callers.Wait())
}

// peakMemory returns the largest resident size of an enforcer since its start, in bytes.
func (p *pool) peakMemory(e *program.Enforcer) (bytes float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", e.PID()))
	p.must(err)
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(line, &bytes)
	p.must(err)
	return bytes * 1024
}
