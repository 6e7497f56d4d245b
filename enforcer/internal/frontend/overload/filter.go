package overload

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/admin"
	"github.com/sluice-dev/sluice/enforcer/jsonhttp"
)

// Filter refuses the calls of one front end until the enforcer is ready for the first time, and those that have waited too
// long. A refused call is neither decoded nor charged, and the proxy can try another enforcer.
type Filter struct {
	opened             *atomic.Bool
	starting, overload prometheus.Counter
}

// NewFilter returns the Filter of a front end. It refuses all calls until opened is true.
func NewFilter(opened *atomic.Bool, refused *admin.Refused, frontend string) *Filter {
	return &Filter{opened, refused.Counter(frontend, admin.Starting), refused.Counter(frontend, admin.Overload)}
}

// The errors are allocated once, because an overloaded enforcer refuses many calls.
var (
	ErrStarting = status.Error(codes.Unavailable, "this enforcer is starting: ask another one")
	errOverload = status.Error(codes.Unavailable, "this enforcer is overloaded: ask another one")
)

// refusal returns the reason to refuse a call that arrived at a local address, and counts it.
// It returns nil if the call is allowed.
func (f *Filter) refusal(local net.Addr) error {
	switch {
	case !f.opened.Load():
		f.starting.Inc()
		return ErrStarting
	case Late(local):
		f.overload.Inc()
		return errOverload
	}
	return nil
}

// extProcPatience is how long a call of ext_proc may wait at the throttle. The hook waits 1 s, and admits a request
// unchecked if all its attempts are refused. Smaller: a burst of requests switches limits off. Larger: under overload,
// Envoy gives up before it has tried another enforcer.
const extProcPatience = 250 * time.Millisecond

// Tap returns the function that guards the gRPC port: extProc guards ext_proc, and calls guards the other services.
// It runs before a call's message is decoded and before the call gets a goroutine. Health checks always pass, and so
// do callers that settle a hold, and the messages of an open stream.
func Tap(calls, extProc *Filter) tap.ServerInHandle {
	return func(ctx context.Context, call *tap.Info) (context.Context, error) {
		p, ok := peer.FromContext(ctx)
		if !ok {
			return ctx, nil
		}
		switch call.FullMethodName {
		case rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, limitsv1.Limits_Check_FullMethodName, limitsv1.Limits_Reserve_FullMethodName,
			limitsv1.Balances_Balance_FullMethodName:
			return ctx, calls.refusal(p.LocalAddr)
		case extprocv3.ExternalProcessor_Process_FullMethodName:
			SetPatience(p.LocalAddr, extProcPatience)
			return ctx, extProc.refusal(p.LocalAddr)
		}
		return ctx, nil
	}
}

// lastAttemptHeader marks a call after which the proxy fails open. It waits at the throttle like any other, but is never
// too late: a refusal would let the flood through that has caused the overload.
const lastAttemptHeader = "Sluice-Last-Attempt"

// Handler refuses HTTP calls before next reads their bodies.
func (f *Filter) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var local net.Addr // without it, a call is not late
		if r.Header.Get(lastAttemptHeader) == "" {
			local, _ = r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		}
		if err := f.refusal(local); err != nil {
			w.Header().Set("Retry-After", "1")
			jsonhttp.Problem(w, http.StatusServiceUnavailable, status.Convert(err).Message())
			return
		}
		next.ServeHTTP(w, r)
	})
}
