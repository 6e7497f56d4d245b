package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const (
	// saturatingCallers is the number of callers that keep an enforcer with one core busy.
	saturatingCallers = 250
	overloadedBy      = 4
	overloadFor       = 5 * time.Second

	// probeTimeout is the timeout of the probes in an enforcer pod.
	probeTimeout = time.Second
	probeEvery   = 50 * time.Millisecond

	// mostGrowth is the highest memory after the second overload, relative to that after the
	// first. During the first one, the enforcer allocates buffers for new connections.
	mostGrowth = 1.2
)

// overloadCost measures an enforcer with one core and four times the callers that saturate it.
// The callers share a few connections, as behind proxies, or each has its own.
func overloadCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	met = true
	for _, setting := range []struct {
		name        string
		connections int
	}{{"4 connections", 4}, {"a connection each", saturatingCallers * overloadedBy}} {
		ok, err := s.overload(t, setting.name, setting.connections)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
}

func (s *stage) overload(t *tabwriter.Writer, name string, connections int) (met bool, err error) {
	pods, err := s.startPool(1, []quota{clientsQuota})
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	p := pods[0]
	crowd := load.Crowd{}
	for i := range manyClients {
		crowd.Calls = append(crowd.Calls, load.Call(clientsQuota.domain, fmt.Sprintf("client-%d", i)))
	}
	var conns []conn
	for range connections {
		c, err := dial(p.RLS)
		if err != nil {
			return false, err
		}
		defer func() { _ = c.Close() }()
		conns = append(conns, c)
	}
	crowd.To = func(caller int) grpc.ClientConnInterface { return conns[caller%len(conns)] }
	ask := func(callers int) load.Answered {
		crowd.Callers = callers
		ctx, end := context.WithTimeout(s.Context, overloadFor)
		defer end()
		return crowd.Ask(ctx)
	}

	saturated := ask(saturatingCallers)
	ask(saturatingCallers * overloadedBy)
	before, err := p.process().memory()
	if err != nil {
		return false, err
	}
	probing, stopProbes := context.WithCancel(s.Context)
	probes := make(chan []time.Duration, 1)
	go func() { probes <- p.probe(probing) }()
	overloaded := ask(saturatingCallers * overloadedBy)
	stopProbes()
	after, memoryErr := p.process().memory()
	took := <-probes
	recovery, recoveryErr := recovered(s.Context, conns[0], crowd.Calls[0], 2*saturated.Quantile(.99))
	if err := errors.Join(memoryErr, recoveryErr); err != nil {
		return false, err
	}

	worst := took[len(took)-1]
	growth := float64(after) / float64(before)
	describe := func(a *load.Answered) string {
		return fmt.Sprintf("%.0f/s, p50 %s p99 %s ms; %d refused, %d failed", float64(len(a.Latencies))/overloadFor.Seconds(), millis(a.Quantile(.5)), millis(a.Quantile(.99)), a.Refused, a.Failed)
	}
	line(t, fmt.Sprintf("%d callers, %s", saturatingCallers, name), describe(&saturated), "", true)
	line(t, fmt.Sprintf("%d callers", saturatingCallers*overloadedBy), describe(&overloaded), "none fails", overloaded.Failed == 0)
	line(t, "probes meanwhile", fmt.Sprintf("p50 %s p99 %s, worst %s ms", millis(took[len(took)/2]), millis(took[len(took)*99/100]), millis(worst)), "< 1 s", worst < probeTimeout)
	line(t, "memory, by that before", fmt.Sprintf("%.2f (%d MB)", growth, after>>20), fmt.Sprintf("≤ %.1f", mostGrowth), growth <= mostGrowth)
	line(t, "normal again after", millis(recovery)+" ms", "< 1 s", recovery < time.Second)
	return overloaded.Failed == 0 && worst < probeTimeout && growth <= mostGrowth && recovery < time.Second, nil
}

// recovered makes calls until ten in a row are answered within a time, and returns how long
// that took.
func recovered(ctx context.Context, conn conn, call *rlsv3.RateLimitRequest, within time.Duration) (time.Duration, error) {
	began := time.Now()
	for good := 0; good < 10; good++ {
		sent := time.Now()
		_, err := load.Ask(ctx, conn, call, new(rlsv3.RateLimitResponse))
		if err != nil || time.Since(sent) > within {
			good = -1
		}
		if time.Since(began) > 10*time.Second {
			return 0, fmt.Errorf("the enforcer is not back to normal after 10 s: %w", err)
		}
	}
	return time.Since(began), nil
}

// probe calls the health and readiness endpoints like the kubelet, over new connections, until
// ctx ends. It returns the sorted latencies; a failure counts as probeTimeout.
func (p *pod) probe(ctx context.Context) (took []time.Duration) {
	client := http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for i := 0; i == 0 || ctx.Err() == nil; i++ {
		began := time.Now()
		resp, err := client.Get("http://" + p.Admin + []string{"/readyz", "/healthz"}[i%2])
		one := time.Since(began)
		if err == nil {
			_ = resp.Body.Close()
		}
		if err != nil || resp.StatusCode != http.StatusOK {
			one = probeTimeout
		}
		took = append(took, one)
		time.Sleep(probeEvery)
	}
	slices.Sort(took)
	return took
}

// memory returns the resident memory of a process in bytes.
func (p *process) memory() (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.pid))
	if err != nil {
		return 0, err
	}
	pages, err := strconv.Atoi(strings.Fields(string(text))[1])
	return pages * os.Getpagesize(), err
}
