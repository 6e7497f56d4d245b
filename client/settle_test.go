package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// awaitCharge waits until a client has used some tokens, and holds none.
func awaitCharge(t *testing.T, c *client.Client, r client.Request, want int64) {
	t.Helper()
	enforcertest.Soon(t, fmt.Sprintf("a charge of %d", want), func() error {
		b, err := c.Balance(t.Context(), r)
		if err == nil && (b[0].Used != want || b[0].Held != 0) {
			return fmt.Errorf("the balance is %+v", b[0])
		}
		return err
	})
}

func TestACostIsNeverLost(t *testing.T) {
	for name, c := range map[string]struct {
		used                            int64 // before the reservation
		downAtReserve, downAtSettle     bool
		callerLeaves, restart, releases bool
		want                            int64
	}{
		"the caller has left":             {callerLeaves: true, want: 9000},
		"the pool is away":                {downAtSettle: true, want: 9000},
		"the pool has lost the hold":      {downAtSettle: true, restart: true, want: 9000},
		"the fallback has granted it":     {downAtReserve: true, want: 9000},
		"an outage from start to end":     {downAtReserve: true, downAtSettle: true, callerLeaves: true, want: 9000},
		"the budget was used up":          {used: 10_000, downAtReserve: true, want: 19_000},
		"Release after the fallback":      {downAtReserve: true, releases: true, want: 2000},
		"Release while the pool was away": {downAtSettle: true, releases: true, want: 2000},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				l := linkTo(start(t))
				alice := user("models", name)
				limits := connect(t, client.Options{Enforcer: l})
				ctx, leave := context.WithCancel(t.Context())
				defer leave()
				if _, err := limits.AllowN(ctx, alice, c.used); err != nil {
					t.Fatal(err)
				}
				l.down.Store(c.downAtReserve)
				hold, err := limits.Reserve(ctx, alice, 2000)
				if err != nil {
					t.Fatal(err)
				}
				l.down.Store(c.downAtSettle)
				if c.callerLeaves {
					leave()
				}
				if c.releases {
					hold.Release()
				}
				if err := hold.Settle(ctx, 9000); err != nil {
					t.Error(err)
				}
				hold.Release() // only the first one counts
				if c.restart {
					l.enforcer.Store(start(t))
				}
				l.down.Store(false)
				reader := connect(t, client.Options{Enforcer: l.enforcer.Load()})
				awaitCharge(t, reader, alice, c.want)
			})
		})
	}
}

func TestReleaseKeepsAnUnknownEstimate(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Enforcer: e})
		alice := user("models", "alice")
		hold, err := c.Reserve(t.Context(), alice, client.Unknown)
		if err != nil {
			t.Fatal(err)
		}
		before, err := c.Balance(t.Context(), alice)
		if err != nil || before[0].Held == 0 {
			t.Fatalf("%+v, %v", before, err)
		}
		hold.Release()
		awaitCharge(t, c, alice, before[0].Held)
	})
}

// recorder is an enforcer in virtual time. It grants all reservations, and records later calls.
type recorder struct {
	client.Enforcer
	grant   *limitsv1.ReserveResponse
	granted func() // may be nil
	began   time.Time

	mu       sync.Mutex
	down     bool
	renewals []time.Duration
	settled  []int64
	attempts int
}

func newRecorder() *recorder {
	return &recorder{grant: &limitsv1.ReserveResponse{Decision: &limitsv1.Decision{Admitted: true}, Hold: "hold"}, began: time.Now()}
}

func (r *recorder) Reserve(context.Context, *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	if r.granted != nil {
		r.granted()
	}
	return r.grant, nil
}

func (r *recorder) Renew(context.Context, *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.renewals = append(r.renewals, time.Since(r.began))
	return &limitsv1.RenewResponse{}, nil
}

func (r *recorder) Settle(_ context.Context, in *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempts++
	if r.down {
		return nil, errDown
	}
	r.settled = append(r.settled, in.GetCost())
	return &limitsv1.SettleResponse{}, nil
}

// after lets some time pass, and calls f with the recorder locked.
func (r *recorder) after(d time.Duration, f func()) {
	time.Sleep(d)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func mustReserve(t *testing.T, c *client.Client) *client.Hold {
	t.Helper()
	hold, err := c.Reserve(t.Context(), client.Request{Domain: "models"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return hold
}

func TestASlotIsRenewedBeforeItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder()
		r.grant.SlotTimeout = durationpb.New(600 * time.Millisecond)
		defer mustReserve(t, connect(t, client.Options{Enforcer: r})).Release()
		r.after(15*time.Second, func() {
			if want := []time.Duration{200 * time.Millisecond, 10200 * time.Millisecond}; !slices.Equal(r.renewals, want) {
				t.Errorf("renewals after %v, want %v", r.renewals, want)
			}
		})
	})
}

func TestAForgottenHoldIsNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newRecorder()
		mustReserve(t, connect(t, client.Options{Enforcer: r, Log: slog.New(slog.NewTextHandler(&log, nil))}))
		runtime.GC()
		r.after(time.Minute, func() {
			if len(r.renewals) > 0 || !strings.Contains(log.String(), "a hold was dropped") {
				t.Errorf("renewals after %v, and the log has %q", r.renewals, &log)
			}
		})
	})
}

func TestAGrantWithASlotIsCancelledWithoutItsEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		r := newRecorder()
		r.grant.SlotTimeout = durationpb.New(time.Minute)
		r.granted = leave
		_, err := connect(t, client.Options{Enforcer: r}).Reserve(ctx, client.Request{}, 2000)
		r.after(0, func() {
			if err == nil || !slices.Equal(r.settled, []int64{0}) {
				t.Errorf("Reserve returns %v, and settles %v", err, r.settled)
			}
		})
	})
}

func TestWaitingSettlementsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newRecorder()
		r.down = true
		c := connect(t, client.Options{Enforcer: r, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for range 10_000 {
			if err := mustReserve(t, c).Settle(t.Context(), 5); err != nil {
				t.Fatal(err)
			}
		}
		last := mustReserve(t, c)
		if err := last.Settle(t.Context(), 5); status.Code(err) != codes.Unavailable {
			t.Errorf("one more settlement gets %v", err)
		}
		r.after(time.Minute, func() {
			if repeated := r.attempts - 10_001; repeated > 130 {
				t.Errorf("%d attempts in a minute of the outage", repeated)
			}
			r.down = false
		})
		time.Sleep(time.Second)
		err := last.Settle(t.Context(), 5)
		r.after(0, func() {
			if err != nil || len(r.settled) != 10_001 {
				t.Errorf("%d of 10,001 settlements have arrived: %v", len(r.settled), err)
			}
			r.down = true
		})

		_ = mustReserve(t, c).Settle(t.Context(), 5)
		time.Sleep(time.Hour + 2*time.Second)
		_ = mustReserve(t, c).Settle(t.Context(), 5)
		_ = c.Close()
		if text := log.String(); !strings.Contains(text, "within 1h") || !strings.Contains(text, "are lost\" count=1") {
			t.Errorf("the log does not name both lost costs: %s", text)
		}
	})
}
