//go:build unix

package node_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer"
)

const sharedSlots = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["descriptor['client']"]
    inFlight: {requests: 200, timeout: 1m}
    wait: {upTo: 60s, requests: 10000}
`

// BenchmarkQueue lets clients take turns on 200 slots of three enforcers, over gRPC. Each returns its slot at once, and waits
// again. The CPU time is that of all enforcers and clients.
func BenchmarkQueue(b *testing.B) {
	for _, clients := range []int{1000, 10_000} {
		b.Run(fmt.Sprint("clients=", clients), func(b *testing.B) {
			path := filepath.Join(b.TempDir(), "web.yaml")
			writePolicy(b, path, sharedSlots)
			pool := startPool(b, 3, enforcer.Options{Policies: path, MaxKeys: 1_000_000})
			var conns []limitsv1.LimitsClient
			for _, e := range pool {
				conns = append(conns, limitsv1.NewLimitsClient(e.connect()))
			}
			ctx, end := context.WithCancel(b.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer end()
			granted := make(chan struct{}, clients)
			failed := new(atomic.Int64)
			for i := range clients {
				all.Go(func() { takeTurns(ctx, conns[i%len(conns)], fmt.Sprint(i), granted, failed) })
			}
			for range 2 * clients { // until all have joined the queue
				<-granted
			}
			cpu := cpuTime(b)
			failedBefore := failed.Load()
			for b.Loop() {
				<-granted
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "grants/s")
			b.ReportMetric(float64((cpuTime(b)-cpu).Microseconds())/float64(b.N), "cpu-µs/grant")
			b.ReportMetric(float64(failed.Load()-failedBefore), "failed")
		})
	}
}

// takeTurns takes a slot and returns it, again and again.
func takeTurns(ctx context.Context, conn limitsv1.LimitsClient, client string, granted chan<- struct{}, failed *atomic.Int64) {
	in := &limitsv1.ReserveRequest{Request: &limitsv1.Request{
		Domain: "web", Wait: durationpb.New(time.Minute),
		Descriptors: []*limitsv1.Descriptor{{Entries: []*limitsv1.Entry{{Key: "client", Value: client}}}},
	}}
	for ctx.Err() == nil {
		out, err := conn.Reserve(ctx, in)
		if err != nil || out.GetHold() == "" {
			failed.Add(1)
			continue
		}
		for ctx.Err() == nil {
			if _, err := conn.Settle(ctx, &limitsv1.SettleRequest{Hold: out.GetHold()}); err == nil {
				break
			}
			failed.Add(1)
		}
		select {
		case granted <- struct{}{}:
		case <-ctx.Done():
		}
	}
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
