package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
)

// pool is an enforcer with one slot, in virtual time.
type pool struct {
	mu      sync.Mutex
	ends    time.Time // of the hold; zero without one
	settled []int64
	asked   int
}

func (p *pool) Check(context.Context, *limitsv1.Request) (*limitsv1.Decision, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked++
	if !time.Now().Before(p.ends) {
		return &limitsv1.Decision{Admitted: true}, nil
	}
	left := time.Until(p.ends).Microseconds()
	return &limitsv1.Decision{Limit: "shop/one", RetryAfterUs: &left}, nil
}

func (p *pool) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	d, err := p.Check(ctx, r.GetRequest())
	if !d.GetAdmitted() {
		return &limitsv1.ReserveResponse{Decision: d}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends = time.Now().Add(r.GetTimeout().AsDuration())
	return &limitsv1.ReserveResponse{Decision: d, Hold: "hold"}, err
}

func (p *pool) Settle(_ context.Context, r *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends = time.Time{}
	p.settled = append(p.settled, r.GetCost())
	return &limitsv1.SettleResponse{}, nil
}

func (p *pool) Renew(_ context.Context, r *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !time.Now().Before(p.ends) {
		return nil, status.Error(codes.FailedPrecondition, "the hold has expired")
	}
	p.ends = time.Now().Add(r.GetTimeout().AsDuration())
	return &limitsv1.RenewResponse{}, nil
}

// A hold lasts as long as its work, and others get the slot after that.
func TestAHoldLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{}
		c := connect(t, client.Options{Enforcer: p})
		hold, err := c.Reserve(t.Context(), client.Request{}, 5)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		var denied *client.DeniedError
		if _, err := c.Reserve(t.Context(), client.Request{}, 1); !errors.As(err, &denied) {
			t.Errorf("after an hour, another call gets %v, want a denial", err)
		}
		hold.Release()
		second, err := c.Acquire(t.Context(), client.Request{})
		if err != nil {
			t.Fatal(err)
		}
		second.Release()
		if len(p.settled) != 2 || p.settled[0] != 5 || p.settled[1] != 1 {
			t.Errorf("settled %v, want 5 and 1", p.settled)
		}
		time.Sleep(time.Hour) // no timer goes on
	})
}

// Wait asks again after the time that the limit reports. It ends at once if ctx ends earlier.
func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{ends: time.Now().Add(time.Minute)}
		c := connect(t, client.Options{Enforcer: p})
		began := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var denied *client.DeniedError
		if err := c.Wait(short, client.Request{}); !errors.As(err, &denied) || denied.RetryAfter != time.Minute || time.Since(began) > 0 {
			t.Errorf("%v after %v, want a denial at once", err, time.Since(began))
		}
		if err := c.Wait(t.Context(), client.Request{}); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took < time.Minute || took > 61*time.Second || p.asked != 3 {
			t.Errorf("admitted after %v and %d questions, want a minute and 3", took, p.asked)
		}
	})
}
