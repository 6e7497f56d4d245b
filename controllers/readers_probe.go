package controllers

import (
	"bufio"
	"context"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

const (
	// probeTimeout is the longest time for the metrics of an enforcer. It delays one poll.
	probeTimeout = 3 * time.Second

	// probeRetry is the time after which a failed probe is repeated, and an unused result dropped.
	probeRetry = time.Minute
)

// versionProbe fills in State.MaxVersion for releases that do not report it. Their state does not tell them apart, but the
// names of their metrics do. It reads those once for each start of an enforcer, and is safe for concurrent use.
type versionProbe struct {
	clients *clients
	now     func() time.Time

	mu      sync.Mutex
	results map[probed]probeResult
}

// probed identifies one run of an enforcer.
type probed struct {
	pool, name string
	started    int64
}

type probeResult struct {
	version int       // 0: the probe has failed
	at      time.Time // of the failure, or of the last use
}

func newVersionProbe(c *clients, now func() time.Time) *versionProbe {
	return &versionProbe{clients: c, now: now, results: map[probed]probeResult{}}
}

// fetch is clients.fetch with the probe.
func (p *versionProbe) fetch(ctx context.Context, pool string, e discovery.Endpoint, known []string) response {
	r := p.clients.fetch(ctx, pool, e, known)
	if r.state == nil || r.state.MaxVersion != 0 {
		return r
	}
	id := probed{pool, e.Name, r.state.Started.UnixNano()}
	now := p.now()
	p.mu.Lock()
	maps.DeleteFunc(p.results, func(_ probed, r probeResult) bool { return now.Sub(r.at) > probeRetry })
	result, found := p.results[id]
	p.mu.Unlock()
	if !found {
		result.version = p.probe(ctx, pool, e)
	}
	if !found || result.version != 0 {
		p.mu.Lock()
		p.results[id] = probeResult{result.version, now}
		p.mu.Unlock()
	}
	r.state.MaxVersion = result.version
	return r
}

// probe returns the version that the metrics of an enforcer prove, or 0. The enforcer has just answered at the same address.
func (p *versionProbe) probe(ctx context.Context, pool string, e discovery.Endpoint) int {
	address, _ := e.Address(v1alpha1.AdminPort)
	client := p.clients.plain
	base := "http://" + address
	if address, ok := e.Address(v1alpha1.AdminTLSPort); ok {
		p.clients.mu.Lock()
		client = p.clients.pools[pool].client
		base = "https://" + address
		p.clients.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/metrics", nil)
	if err != nil || client == nil {
		return 0
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return versionInMetrics(io.LimitReader(resp.Body, maxStateBytes))
}

// versionInMetrics returns the version that some metrics prove, or 0 if they are incomplete or not those of an enforcer.
func versionInMetrics(metrics io.Reader) (version int) {
	signs := map[string]int{"sluice_peers": firstVersion, "sluice_stored_counters": versionOfCalls, "sluice_minority": versionOfMinority}
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		name, _, _ := strings.Cut(lines.Text(), " ")
		version = max(version, signs[name])
	}
	if lines.Err() != nil {
		return 0
	}
	return version
}
