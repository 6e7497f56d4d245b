package node

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/request"
)

// httpHolder adapts a call.Frontend to httpcheck.Holder, whose errors carry an HTTP status.
type httpHolder struct{ *call.Frontend }

// Settle implements httpcheck.Holder.
func (h httpHolder) Settle(ctx context.Context, hold string, cost int64) error {
	return withHTTPStatus(h.Frontend.Settle(ctx, hold, cost))
}

// SettleItemized implements httpcheck.Holder.
func (h httpHolder) SettleItemized(ctx context.Context, hold string, s *request.Settlement) error {
	return withHTTPStatus(h.Frontend.SettleItemized(ctx, hold, s))
}

// Renew implements httpcheck.Holder.
func (h httpHolder) Renew(ctx context.Context, hold string, timeout time.Duration) error {
	return withHTTPStatus(h.Frontend.Renew(ctx, hold, timeout))
}

// Balances is httpcheck.Options.Balances.
func (h httpHolder) Balances(req *request.Request) ([]request.Balance, error) {
	all, err := h.Frontend.Balances(req)
	return all, withHTTPStatus(err)
}

func withHTTPStatus(err error) error {
	code := http.StatusServiceUnavailable
	switch {
	case err == nil:
		return nil
	case errors.Is(err, call.ErrInvalidSettlement):
		code = http.StatusBadRequest
	case errors.Is(err, call.ErrHoldUnknown), errors.Is(err, call.ErrUnknownDomain):
		code = http.StatusNotFound
	case errors.Is(err, call.ErrHoldSettled), errors.Is(err, call.ErrHoldExpired):
		code = http.StatusGone
	}
	return &httpcheck.HoldError{Code: code, Message: err.Error()}
}
