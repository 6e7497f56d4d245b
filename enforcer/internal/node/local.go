package node

import (
	"context"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/overload"
)

// Check decides a request of this process, as the gRPC service Limits does. It returns UNAVAILABLE
// until the enforcer is ready. Package client offers the same with less code: pass the Enforcer
// in client.Options.
func (e *Enforcer) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	if !e.opened.Load() {
		return nil, overload.ErrStarting
	}
	return e.limits.CheckOne(ctx, r), ctx.Err()
}

// Reserve decides a request, and keeps its charges until Settle.
func (e *Enforcer) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	if !e.opened.Load() {
		return nil, overload.ErrStarting
	}
	return e.limits.Reserve(ctx, r)
}

// Settle ends a hold with the real cost.
func (e *Enforcer) Settle(ctx context.Context, r *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	return e.limits.Settle(ctx, r)
}

// Renew lets a hold last longer.
func (e *Enforcer) Renew(ctx context.Context, r *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	return e.limits.Renew(ctx, r)
}

// Balance returns the balances of the limits that apply to a request.
func (e *Enforcer) Balance(ctx context.Context, r *limitsv1.BalanceRequest) (*limitsv1.BalanceResponse, error) {
	if !e.opened.Load() {
		return nil, overload.ErrStarting
	}
	return e.limits.Balance(ctx, r)
}
