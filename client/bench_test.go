package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/stats"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
)

// BenchmarkCallers compares a Client, whose concurrent requests travel together, with a gRPC call for
// each request, with a deadline too. The CPU time is that of both sides. Run it with -benchtime 100000x.
func BenchmarkCallers(b *testing.B) {
	e := start(b)
	c := connect(b, client.Options{Target: e.Addresses().RLS})
	conn, err := grpc.NewClient(e.Addresses().RLS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	single := limitsv1.NewLimitsClient(conn)
	alice := user("free", "alice")
	for _, callers := range []int{1, 64} {
		for name, ask := range map[string]func() bool{
			"batches": func() bool {
				d, err := c.Allow(b.Context(), alice)
				return err == nil && d.Admitted && !d.Alone
			},
			"calls": func() bool {
				ctx, cancel := context.WithTimeout(b.Context(), time.Second)
				defer cancel()
				stream, err := single.Check(ctx, &limitsv1.CheckRequest{Requests: []*limitsv1.Request{{
					Domain: "free", Descriptors: []*limitsv1.Descriptor{{Entries: []*limitsv1.Entry{{Key: "user", Value: "alice"}}}},
				}}})
				if err != nil {
					return false
				}
				answer, err := stream.Recv()
				if err != nil || !answer.GetDecisions()[0].GetAdmitted() {
					return false
				}
				_, err = stream.Recv() // the end
				return err != nil
			},
		} {
			b.Run(fmt.Sprintf("%d_callers/%s", callers, name), func(b *testing.B) { run(b, callers, ask) })
		}
	}
}

// run makes b.N calls, and reports their median time and the CPU time for each.
func run(b *testing.B, callers int, ask func() bool) {
	took := make([]time.Duration, b.N)
	var all sync.WaitGroup
	before := cpuTime(b)
	for i := range callers {
		all.Go(func() {
			for n := i; n < b.N; n += callers {
				began := time.Now()
				if !ask() {
					b.Error("a request was not admitted")
					return
				}
				took[n] = time.Since(began)
			}
		})
	}
	all.Wait()
	slices.Sort(took)
	b.ReportMetric(float64((cpuTime(b)-before).Nanoseconds())/1000/float64(b.N), "µs-CPU/op")
	b.ReportMetric(float64(took[b.N/2].Microseconds()), "µs-median")
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkBatch shows what a decision costs in batches of several sizes, and whether compression
// helps.
func BenchmarkBatch(b *testing.B) {
	e := start(b)
	bytes := &traffic{}
	conn, err := grpc.NewClient(e.Addresses().RLS, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStatsHandler(bytes))
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	limits := limitsv1.NewLimitsClient(conn)
	for _, size := range []int{1, 8, 64} {
		call := &limitsv1.CheckRequest{}
		for i := range size {
			entry := &limitsv1.Entry{Key: "user", Value: fmt.Sprintf("%08x", i*7919)}
			call.Requests = append(call.Requests, &limitsv1.Request{Domain: "free", Descriptors: []*limitsv1.Descriptor{{Entries: []*limitsv1.Entry{entry}}}})
		}
		for name, options := range map[string][]grpc.CallOption{"plain": nil, "gzip": {grpc.UseCompressor(gzip.Name)}} {
			b.Run(fmt.Sprintf("%d/%s", size, name), func(b *testing.B) {
				bytes.sent.Store(0)
				before := cpuTime(b)
				for range b.N {
					stream, err := limits.Check(b.Context(), call, options...)
					for n := 0; err == nil; {
						var answer *limitsv1.CheckResponse
						if answer, err = stream.Recv(); err == nil {
							n += len(answer.GetDecisions())
						} else if n != size {
							b.Fatalf("%d of %d decisions: %v", n, size, err)
						}
					}
				}
				decisions := float64(b.N * size)
				b.ReportMetric(float64((cpuTime(b)-before).Nanoseconds())/1000/decisions, "µs-CPU/decision")
				b.ReportMetric(float64(bytes.sent.Load())/decisions, "B/decision")
			})
		}
	}
}

// traffic counts the bytes of messages in both directions.
type traffic struct{ sent atomic.Int64 }

func (t *traffic) HandleRPC(_ context.Context, s stats.RPCStats) {
	switch s := s.(type) {
	case *stats.OutPayload:
		t.sent.Add(int64(s.WireLength))
	case *stats.InPayload:
		t.sent.Add(int64(s.WireLength))
	}
}

func (*traffic) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*traffic) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*traffic) HandleConn(context.Context, stats.ConnStats)                       {}
