package node_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/request"
)

// BenchmarkDenialLog compares denied calls of 100,000 clients with and without the log, in short batches in turn. It reports the
// median of the differences.
func BenchmarkDenialLog(b *testing.B) {
	const clients, batch = 100_000, 400
	keys := make([]string, clients)
	for i := range keys {
		keys[i] = fmt.Sprintf("client-%032d", i)
	}
	for name, caller := range map[string]func(*running) func(keys []string){"gRPC": denyOverGRPC, "inline": denyInline} {
		b.Run(name, func(b *testing.B) {
			timer := func(rate int) func() float64 {
				o, _ := withLog(b, enforcer.Options{DenialLog: rate, MaxKeys: 2 * clients})
				o.Log = slog.New(slog.DiscardHandler)
				writePolicy(b, o.Policies, strings.ReplaceAll(perHour(2), "1h", "1s"))
				deny := caller(start(b, o))
				next := 0
				return func() float64 {
					began := time.Now()
					deny(keys[next : next+batch])
					next = (next + batch) % clients
					return float64(time.Since(began).Nanoseconds()) / batch
				}
			}
			on, off := timer(100), timer(0)
			var more, without []float64
			for b.Loop() {
				a := on()
				b := off()
				c := off()
				d := on()
				more = append(more, (a+d-b-c)/2)
				without = append(without, (b+c)/2)
			}
			median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
			b.ReportMetric(median(more), "more-ns/call")
			b.ReportMetric(median(without), "off-ns/call")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// denyOverGRPC keeps all cores busy. Its own work counts too, but it does not decode the answers.
func denyOverGRPC(e *running) func(keys []string) {
	const callers = 16
	conn := e.connect()
	return func(keys []string) {
		var calls sync.WaitGroup
		for part := range slices.Chunk(keys, len(keys)/callers) {
			calls.Go(func() {
				for _, key := range part {
					in := &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant(key), HitsAddend: 3}
					_ = conn.Invoke(e.t.Context(), rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, in, &emptypb.Empty{})
				}
			})
		}
		calls.Wait()
	}
}

// denyInline only decides, as the module in Envoy does.
func denyInline(e *running) func(keys []string) {
	proxy := e.Inline()
	c := &node.InlineCall{}
	headers := request.Values{}
	described := &request.HTTP{Headers: headers}
	return func(keys []string) {
		for _, key := range keys {
			c.Reset()
			headers["x-api-key"] = key
			c.Request = request.Request{Domain: "web", Cost: 3, HTTP: described}
			_, _ = proxy.Decide(c, nil)
		}
	}
}
