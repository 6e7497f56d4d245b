package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// middleware passes one request to the domain uploads, and calls work if it is admitted.
type middleware func(ctx context.Context, c *client.Client, path string, work func())

var middlewares = map[string]middleware{
	"handler": func(ctx context.Context, c *client.Client, path string, work func()) {
		next := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work() })
		c.Handler("uploads", next).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
	},
	"unary": func(ctx context.Context, c *client.Client, path string, work func()) {
		next := func(context.Context, any) (any, error) { work(); return "", nil }
		_, _ = c.UnaryServerInterceptor("uploads")(ctx, nil, &grpc.UnaryServerInfo{FullMethod: path}, next)
	},
	"stream": func(ctx context.Context, c *client.Client, path string, work func()) {
		next := func(any, grpc.ServerStream) error { work(); return nil }
		_ = c.StreamServerInterceptor("uploads")(nil, serverStream{ctx: ctx}, &grpc.StreamServerInfo{FullMethod: path}, next)
	},
}

type serverStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s serverStream) Context() context.Context { return s.ctx }

// slotIsFree reports whether the domain uploads has a free slot. It takes none.
func slotIsFree(t *testing.T, c *client.Client) bool {
	t.Helper()
	d, err := c.Allow(t.Context(), client.Request{Domain: "uploads", Path: "/"})
	if err != nil || d.Alone {
		t.Fatalf("%+v, %v", d, err)
	}
	return d.Admitted
}

// beforeExpiry is shorter than the time after which a slot returns by itself.
const beforeExpiry = 2 * time.Second

func awaitFreeSlot(t *testing.T, c *client.Client) {
	t.Helper()
	_, err := wait.Within(t.Context(), "a free slot", beforeExpiry, func() error {
		if !slotIsFree(t, c) {
			return errors.New("it is still in use")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestMiddlewareKeepsASlotWhileTheHandlerRuns(t *testing.T) {
	for name, serve := range middlewares {
		for _, transport := range []string{"gRPC", "in-process"} {
			t.Run(name+"/"+transport, func(t *testing.T) {
				enforcertest.InMemory(t, func(t *testing.T) {
					e := start(t)
					o := client.Options{Enforcer: e}
					if transport == "gRPC" {
						o = client.Options{Target: e.Addresses().RLS}
					}
					testSlots(t, connect(t, o), serve)
				})
			})
		}
	}
}

func testSlots(t *testing.T, c *client.Client, serve middleware) {
	t.Helper()
	for ending, end := range map[string]func(disconnect func()){
		"return":     func(func()) {},
		"panic":      func(func()) { panic(http.ErrAbortHandler) },
		"disconnect": func(disconnect func()) { disconnect() },
	} {
		served := false
		func() {
			defer func() { _ = recover() }()
			ctx, disconnect := context.WithCancel(t.Context())
			defer disconnect()
			serve(ctx, c, "/", func() {
				served = true
				serve(ctx, c, "/", func() { t.Errorf("%s: two requests run with one slot", ending) })
				end(disconnect)
			})
		}()
		if !served {
			t.Errorf("%s: the request was denied", ending)
		}
		awaitFreeSlot(t, c)
	}

	served := 0
	for range 4 {
		serve(t.Context(), c, "/metered", func() { served++ })
		awaitFreeSlot(t, c)
	}
	if served != 2 {
		t.Errorf("a rate of 2 a day admitted %d requests: returning a slot must not change it", served)
	}
}

// slowPool is an enforcer in virtual time that records its calls. Its first renewal fails.
type slowPool struct {
	client.Enforcer
	hold       string // of each decision
	checkTakes time.Duration
	began      time.Time

	mu    sync.Mutex
	calls []string
}

func (p *slowPool) record(call string) (count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, call+" "+time.Since(p.began).String())
	return len(p.calls)
}

func (p *slowPool) Check(ctx context.Context, _ *limitsv1.Request) (*limitsv1.Decision, error) {
	p.record("check")
	time.Sleep(p.checkTakes)
	return &limitsv1.Decision{Admitted: true, Hold: p.hold}, ctx.Err()
}

func (p *slowPool) Renew(context.Context, *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	if p.record("renew") == 2 {
		return nil, status.Error(codes.Unavailable, "the owner does not answer")
	}
	return &limitsv1.RenewResponse{}, nil
}

func (p *slowPool) Settle(context.Context, *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	p.record("settle")
	time.Sleep(time.Second)
	return &limitsv1.SettleResponse{}, nil
}

func TestTheCallsOfMiddleware(t *testing.T) {
	for name, c := range map[string]struct {
		hold        string
		check, work time.Duration
		want        []string
	}{
		"no slots":        {"", 0, time.Minute, []string{"check 0s"}},
		"a short request": {"hold", 0, time.Millisecond, []string{"check 0s", "settle 1ms"}},
		"a long request":  {"hold", 0, 15 * time.Second, []string{"check 0s", "renew 1s", "renew 2s", "renew 12s", "settle 15s"}},
		"a late answer":   {"hold", 20 * time.Millisecond, time.Minute, []string{"check 0s", "settle 20ms"}},
	} {
		for kind, serve := range middlewares {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := &slowPool{hold: c.hold, checkTakes: c.check, began: time.Now()}
					limits := connect(t, client.Options{Enforcer: p, Timeout: client.DefaultTimeout})
					serve(t.Context(), limits, "/", func() { time.Sleep(c.work) })
					if delay := time.Since(p.began) - c.check - c.work; delay != 0 {
						t.Errorf("the response is %v late", delay)
					}
					time.Sleep(time.Hour)
					p.mu.Lock()
					defer p.mu.Unlock()
					if !slices.Equal(p.calls, c.want) {
						t.Errorf("the calls are %q, want %q", p.calls, c.want)
					}
				})
			})
		}
	}
}

// gatedServer grants a slot when the test lets it.
type gatedServer struct {
	limitsv1.UnimplementedLimitsServer
	asked   func()
	answer  chan struct{}
	settled chan string
}

func (s *gatedServer) Check(_ *limitsv1.CheckRequest, stream grpc.ServerStreamingServer[limitsv1.CheckResponse]) error {
	s.asked()
	<-s.answer
	return stream.Send(&limitsv1.CheckResponse{Decisions: []*limitsv1.Decision{{Admitted: true, Hold: "hold"}}})
}

func (s *gatedServer) Settle(_ context.Context, r *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	s.settled <- r.GetHold()
	return &limitsv1.SettleResponse{}, nil
}

func TestASlotReturnsIfItsCallerLeftTheBatch(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		ctx, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		s := &gatedServer{asked: disconnect, answer: make(chan struct{}), settled: make(chan string, 1)}
		server := grpc.NewServer()
		limitsv1.RegisterLimitsServer(server, s)
		l := enforcertest.Listen(t)
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)

		c := connect(t, client.Options{Target: l.Addr().String()})
		middlewares["handler"](ctx, c, "/", func() { t.Error("the handler runs for a caller that has left") })
		close(s.answer)
		select {
		case <-s.settled:
		case <-time.After(10 * time.Second):
			t.Error("the slot has not returned")
		}
	})
}

func TestCloseWaitsForSlotsToReturn(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c, err := client.New(client.Options{Target: e.Addresses().RLS, Timeout: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		middlewares["handler"](t.Context(), c, "/", func() {})
		if err := c.Close(); err != nil || !slotIsFree(t, connect(t, client.Options{Enforcer: e})) {
			t.Errorf("the slot is in use after Close (%v)", err)
		}
	})
}

const keeping = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: uploads, namespace: shop}
spec:
  domain: uploads
  limits:
  - {name: parallel, key: [request.path], inFlight: {requests: 1, timeout: 1h, keepAbandoned: 20s}}
`

func TestMiddlewareReportsAnAbandonedRequest(t *testing.T) {
	for name, serve := range middlewares {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				c := connect(t, client.Options{Enforcer: startWith(t, enforcer.Options{}, keeping)})
				serve(t.Context(), c, "/", func() {})
				awaitFreeSlot(t, c)

				ctx, disconnect := context.WithCancel(t.Context())
				serve(ctx, c, "/", disconnect)
				time.Sleep(19 * time.Second) // in virtual time
				if slotIsFree(t, c) {
					t.Error("the slot has returned early")
				}
				awaitFreeSlot(t, c)
			})
		})
	}
}

// lateTimer is a context that does not end at its deadline yet.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (c *lateTimer) Deadline() (time.Time, bool) { return c.deadline, true }

func TestADeadlineKeepsTheSlot(t *testing.T) {
	for name, serve := range middlewares {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				c := connect(t, client.Options{Enforcer: startWith(t, enforcer.Options{}, keeping)})
				wantFree := func(what string, want bool) {
					synctest.Wait()
					if free := slotIsFree(t, c); free != want {
						t.Errorf("%s: the slot is free: %t, want %t", what, free, want)
					}
					if !want {
						time.Sleep(21 * time.Second) // in virtual time
					}
					awaitFreeSlot(t, c)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				serve(ctx, c, "/", func() {})
				wantFree("in time", true)
				serve(ctx, c, "/", func() { <-ctx.Done() })
				wantFree("after the deadline", false)
				late := &lateTimer{t.Context(), time.Now().Add(time.Minute)}
				serve(late, c, "/", func() { late.deadline = time.Now() })
				wantFree("before the timer fires", false)
			})
		})
	}
}
