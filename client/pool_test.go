package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// fakeEnforcer denies all checks and grants all reservations, in virtual time. So an admitted check is a fallback.
type fakeEnforcer struct {
	limitsv1.UnimplementedLimitsServer
	listener *bufconn.Listener
	server   *grpc.Server

	frozen, starting, overloaded atomic.Bool
	perRequest, perReserve       atomic.Int64 // nanoseconds that the work takes

	requests, deadlines atomic.Int64
	settled             chan *limitsv1.SettleRequest

	fakeQueue
}

func (e *fakeEnforcer) enter(ctx context.Context) error {
	for e.frozen.Load() {
		if err := sleep(ctx, time.Millisecond); err != nil {
			return status.FromContextError(err).Err()
		}
	}
	if e.starting.Load() {
		return status.Error(codes.Unavailable, "this enforcer is starting")
	}
	if e.overloaded.Load() && metadata.ValueFromIncomingContext(ctx, "sluice-last-attempt") == nil {
		return status.Error(codes.Unavailable, "this enforcer is overloaded")
	}
	return nil
}

func (e *fakeEnforcer) Check(in *limitsv1.CheckRequest, stream grpc.ServerStreamingServer[limitsv1.CheckResponse]) error {
	if len(in.GetRequests()) == 0 {
		e.probes.Add(1)
	}
	if err := e.enter(stream.Context()); err != nil || len(in.GetRequests()) == 0 {
		return err
	}
	if err := e.queue(stream.Context(), in.GetRequests()[0]); err != nil {
		return err
	}
	if _, ok := stream.Context().Deadline(); ok {
		e.deadlines.Add(1)
	}
	out := &limitsv1.CheckResponse{}
	for i := range in.GetRequests() {
		e.requests.Add(1)
		time.Sleep(time.Duration(e.perRequest.Load()))
		out.Decisions = append(out.Decisions, &limitsv1.Decision{Request: uint32(i), Limit: "web/all"})
	}
	return stream.Send(out)
}

func (e *fakeEnforcer) Reserve(ctx context.Context, in *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	if err := e.enter(ctx); err != nil {
		return nil, err
	}
	if err := e.queue(ctx, in.GetRequest()); err != nil {
		return nil, err
	}
	time.Sleep(time.Duration(e.perReserve.Load()))
	return &limitsv1.ReserveResponse{Decision: &limitsv1.Decision{Admitted: true}, Hold: "hold"}, nil
}

func (e *fakeEnforcer) Settle(ctx context.Context, in *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	if err := e.enter(ctx); err != nil {
		return nil, err
	}
	e.settled <- in
	return &limitsv1.SettleResponse{}, nil
}

// fakeNetwork has enforcers, and a name for those that are running.
type fakeNetwork struct {
	t         *testing.T
	dialTakes time.Duration

	mu        sync.Mutex
	enforcers map[string]*fakeEnforcer
	lookups   int
}

func newFakeNetwork(t *testing.T) *fakeNetwork {
	return &fakeNetwork{t: t, enforcers: map[string]*fakeEnforcer{}}
}

func (n *fakeNetwork) start(address string) *fakeEnforcer {
	pings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true})
	e := &fakeEnforcer{listener: bufconn.Listen(1 << 20), server: grpc.NewServer(pings), settled: make(chan *limitsv1.SettleRequest, 100)}
	limitsv1.RegisterLimitsServer(e.server, e)
	go func() { _ = e.server.Serve(e.listener) }()
	n.t.Cleanup(func() {
		e.server.Stop()
		time.Sleep(time.Minute) // lets all goroutines end
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enforcers[address] = e
	return e
}

func (n *fakeNetwork) unlist(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.enforcers, address)
}

func (n *fakeNetwork) lookup(context.Context) (targets []string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lookups++
	for address := range n.enforcers {
		targets = append(targets, direct+address)
	}
	if targets == nil {
		return nil, errors.New("no such host")
	}
	return targets, nil
}

func (n *fakeNetwork) dial(ctx context.Context, address string) (net.Conn, error) {
	if err := sleep(ctx, n.dialTakes); err != nil {
		return nil, err
	}
	n.mu.Lock()
	e := n.enforcers[address]
	n.mu.Unlock()
	if e == nil {
		return nil, errors.New("connection refused")
	}
	return e.listener.DialContext(ctx)
}

// client returns a client with the default timeout.
func (n *fakeNetwork) client() *Client { return n.waitingClient(0) }

func (n *fakeNetwork) waitingClient(maxWait time.Duration) *Client {
	c, err := newClient(Options{Target: "pool", MaxWait: maxWait, Log: slog.New(slog.DiscardHandler)}, func(o *Options, b *backlog) (*pool, error) {
		options, err := dialOptions(o)
		p := newPool(b, append(options, grpc.WithContextDialer(n.dial)))
		p.running.Go(func() { p.discover(n.lookup) })
		return p, err
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// fallbacks sends a request each millisecond for some time. It returns how many fell back, and the longest wait.
func fallbacks(t *testing.T, c *Client, duration time.Duration) (n int, longest time.Duration) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for range duration / time.Millisecond {
		all.Go(func() {
			began := time.Now()
			d, err := c.Allow(t.Context(), Request{})
			if err != nil || d.Alone != (d.Cause != nil) {
				t.Errorf("%+v, %v", d, err)
			}
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, time.Since(began))
			if d.Alone {
				n++
			}
		})
		time.Sleep(time.Millisecond)
	}
	all.Wait()
	return n, longest
}

func TestAnOverloadedPoolCausesNoFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		n.start("a").overloaded.Store(true)
		for _, c := range []*Client{n.client(), n.waitingClient(time.Second)} {
			c.OnFallback(func(_ string, d Decision) { t.Errorf("the fallback decides: %v", d.Cause) })
			if d, err := c.Allow(t.Context(), Request{}); err != nil || d.Admitted {
				t.Errorf("%+v, %v", d, err)
			}
			hold, err := c.Reserve(t.Context(), Request{}, 1)
			if err != nil {
				t.Fatal(err)
			}
			hold.Release()
		}
	})
}

func TestTheFirstCallWaitsForAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		n.dialTakes = 100 * time.Millisecond
		n.start("a")
		if d, err := n.client().Allow(t.Context(), Request{}); err != nil || d.Alone {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

func TestAPoolThatAcceptsNoConnectionDelaysOnlyTheFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		n.dialTakes = time.Hour
		n.start("a")
		c := n.client()
		for _, want := range []time.Duration{connectTime, 0} {
			if got, took := fallbacks(t, c, time.Millisecond); got != 1 || took != want {
				t.Errorf("%d fallbacks after %v, want 1 after %v", got, took, want)
			}
		}
	})
}

func TestABurstIsNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		n.start("a").perRequest.Store(int64(100 * time.Microsecond)) // 50 ms for a full batch
		c := n.client()
		var all sync.WaitGroup
		var alone atomic.Int64
		for range 2000 {
			all.Go(func() {
				if d, err := c.Allow(t.Context(), Request{}); err != nil || d.Alone {
					alone.Add(1)
				}
			})
		}
		all.Wait()
		if alone.Load() > 0 {
			t.Errorf("%d of 2000 requests fell back", alone.Load())
		}
	})
}

func TestAPausedProcessIsNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := (&backlog{timeout: DefaultTimeout}).newDeadline(t.Context(), time.Now(), true)
		d.first.Reset(100 * time.Millisecond) // a timer cannot fire during a pause
		began := time.Now()
		<-d.Done()
		if time.Since(began) != 100*time.Millisecond+DefaultTimeout || !d.expired() {
			t.Errorf("it ends after %v with %v, want one more timeout after the pause", time.Since(began), context.Cause(d))
		}
	})
}

func TestASilentEnforcerIsAvoidedUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		a := n.start("a")
		_ = n.start("b")
		_ = n.start("c")
		c := n.client()
		fallbacks(t, c, 10*time.Millisecond)
		a.frozen.Store(true)
		if got, longest := fallbacks(t, c, 1500*time.Millisecond); got != 1 || longest > DefaultTimeout+time.Millisecond {
			t.Errorf("%d of 1500 requests fell back, and one took %v: want 1, within the timeout", got, longest)
		}
		a.frozen.Store(false)
		a.requests.Store(0)
		if got, _ := fallbacks(t, c, 100*time.Millisecond); got != 0 || a.requests.Load() < 20 {
			t.Errorf("after its return, the enforcer gets %d of 100 requests, and %d fall back", a.requests.Load(), got)
		}
	})
}

func TestASilentPoolCostsLittleMoreThanTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		a := n.start("a")
		c := n.client()
		fallbacks(t, c, time.Millisecond)
		a.frozen.Store(true)
		if got, longest := fallbacks(t, c, 1100*time.Millisecond); got != 1100 || longest > 2*DefaultTimeout {
			t.Errorf("%d of 1100 requests fell back, and one took %v", got, longest)
		}
		began := time.Now()
		hold, err := c.Reserve(t.Context(), Request{}, 1)
		if err == nil {
			err = hold.Settle(t.Context(), 5)
		}
		if took := time.Since(began); err != nil || took > 2*DefaultTimeout {
			t.Errorf("Reserve and Settle take %v: %v", took, err)
		}
		d, _ := c.Allow(t.Context(), Request{})
		if want := "enforcer a: no answer within the timeout"; fmt.Sprint(d.Cause) != want {
			t.Errorf("the cause is %q, want %q", d.Cause, want)
		}
	})
}

func TestACallGoesToAnotherEnforcer(t *testing.T) {
	for name, spoil := range map[string]func(*fakeEnforcer){
		"starting": func(e *fakeEnforcer) { e.starting.Store(true) },
		"stopped":  func(e *fakeEnforcer) { e.server.Stop() },
		"silent":   func(e *fakeEnforcer) { e.frozen.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newFakeNetwork(t)
				a := n.start("a")
				b := n.start("b")
				_ = n.start("c")
				c := n.client()
				fallbacks(t, c, 10*time.Millisecond)
				spoil(a)
				spoil(b)
				for range 6 {
					began := time.Now()
					if hold, err := c.Reserve(t.Context(), Request{}, 1); err != nil || hold.id == "" || time.Since(began) > 100*time.Millisecond {
						t.Fatalf("Reserve: %+v, %v after %v", hold, err, time.Since(began))
					}
				}
				if got, _ := fallbacks(t, c, 50*time.Millisecond); got != 0 {
					t.Errorf("%d checks fell back", got)
				}
			})
		})
	}
}

func TestReserveWaitsForAnEnforcerThatAnswersProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		n.start("a").perReserve.Store(int64(time.Second))
		if hold, err := n.client().Reserve(t.Context(), Request{}, 1); err != nil || hold.id == "" {
			t.Errorf("%+v, %v", hold, err)
		}
	})
}

func TestAGrantIsCancelledIfItsCallerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNetwork(t)
		a := n.start("a")
		a.perReserve.Store(int64(time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := n.client().Acquire(ctx, Request{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Acquire returns %v", err)
		}
		select {
		case s := <-a.settled:
			if s.GetHold() != "hold" || s.GetCost() != 0 {
				t.Errorf("the settlement is %v", s)
			}
		case <-time.After(time.Second):
			t.Error("the slot has not returned")
		}
	})
}

func TestNewAddressesAreFoundWithinTwoSeconds(t *testing.T) {
	for name, lose := range map[string]func(*fakeEnforcer){
		"stopped": func(e *fakeEnforcer) { e.server.Stop() },
		"silent":  func(e *fakeEnforcer) { e.frozen.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newFakeNetwork(t)
				old := n.start("old")
				c := n.client()
				time.Sleep(5 * time.Minute)
				n.mu.Lock()
				if n.lookups > 20 {
					t.Errorf("%d lookups in 5 minutes without a failure", n.lookups)
				}
				n.mu.Unlock()
				n.unlist("old")
				lose(old)
				fallbacks(t, c, time.Millisecond)
				time.Sleep(8 * time.Second)
				n.start("new")
				time.Sleep(time.Second)
				if got, _ := fallbacks(t, c, 10*time.Millisecond); got != 0 {
					t.Errorf("a second after the new enforcer has started, %d of 10 requests fall back", got)
				}
			})
		})
	}
}

func TestReadyNamesAFailedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := newFakeNetwork(t).client().Ready(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no such host") {
			t.Errorf("Ready returns %v", err)
		}
	})
}

func TestWhichTargetsTheClientLooksUp(t *testing.T) {
	for target, want := range map[string]string{
		"dns:///localhost:8081":             "localhost:8081",
		"dns://127.0.0.1:53/localhost:8081": "localhost:8081",
		"dns:localhost:8081":                "localhost:8081",
		"localhost:8081":                    "localhost:8081",
		"dns:///127.0.0.1:8081":             "",
		"[::1]:8081":                        "",
		"localhost:8081,localhost:8082":     "",
		"unix:/run/sluice":                  "",
		"passthrough:///localhost:8081":     "",
		"xds:///localhost:8081":             "",
	} {
		got := ""
		if name, ok := dnsNameOf(target); ok {
			got = name.host + ":" + name.port
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}
