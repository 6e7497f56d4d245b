// Package abandoned checks that a frozen enforcer, once it resumes, does not charge the calls that were given up meanwhile.
// Their proxies have asked another enforcer, so the requests would count twice.
package abandoned

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const policy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: all, rate: {requests: 1000, per: 720h}}
  - {name: parallel, when: ["request.path == '/export'"], inFlight: {requests: 1, timeout: 1h}}
`

const (
	calls = 30

	// giveUpAfter is how long a caller waits for a frozen enforcer. A busy machine can only make that longer.
	giveUpAfter = 100 * time.Millisecond
)

// frozen is an enforcer that the test stops and resumes.
type frozen struct {
	*program.Enforcer
	t    *testing.T
	grpc *grpc.ClientConn
}

// A caller makes one call, and returns when it has the answer or ctx ends.
type caller func(ctx context.Context, e *frozen) error

func TestAnAbandonedCallIsNotCharged(t *testing.T) {
	suite.Only(t, suite.Integration)
	const descriptors = `{"domain": "web", "descriptors": [{"entries": [{"key": "a", "value": "b"}]}]}`
	for name, call := range map[string]caller{
		"forward auth":      overHTTP("/v1/auth/web/orders", ""),
		"check":             overHTTP("/v1/check/web", "{}"),
		"reserve":           overHTTP("/v1/reserve/web", `{"cost": 1, "timeout": "1h"}`),
		"JSON":              overHTTP("/json", descriptors),
		"rate limit filter": rateLimitFilter,
		"ext_proc":          extProc,
		"Go client":         goClient,
	} {
		t.Run(name, func(t *testing.T) {
			e := start(t)
			must(t, call(t.Context(), e))
			e.abandon(calls, call)
			must(t, call(t.Context(), e))
			if used := e.used(); used != 2 {
				t.Errorf("2 answered and %d abandoned calls have used %d tokens", calls, used)
			}
		})
	}
}

// A caller may have admitted the request after its last attempt, and it may not repeat a settlement.
func TestSomeAbandonedCallsStillCount(t *testing.T) {
	suite.Only(t, suite.Integration)
	e := start(t)
	var reserved struct{ Hold string }
	must(t, e.post(t.Context(), "/v1/reserve/web", `{"cost": 1, "timeout": "1h"}`, &reserved))
	e.abandon(1, overHTTP("/v1/settle/"+reserved.Hold, `{"cost": 7}`))
	wait.Until(t, "the settlement", func() bool { return e.used() == 7 })
	e.abandon(1, overHTTP("/v1/auth/web/orders", "", "Sluice-Last-Attempt"))
	wait.Until(t, "the last attempt", func() bool { return e.used() == 8 })
}

func TestAnAbandonedLastAttemptKeepsItsTokensButNoSlot(t *testing.T) {
	suite.Only(t, suite.Integration)
	const export = `{"path": "/export", "cost": 1, "timeout": "1h"}`
	e := start(t)
	e.abandon(1, overHTTP("/v1/reserve/web", export, "Sluice-Last-Attempt"))
	wait.Until(t, "the last attempt", func() bool { return e.used() == 1 })
	wait.Until(t, "its slot", func() bool { return e.post(t.Context(), "/v1/reserve/web", export, nil, "Sluice-Last-Attempt") == nil })
	if e.post(t.Context(), "/v1/reserve/web", export, nil) == nil {
		t.Error("a last attempt that was answered has lost its slot")
	}
	if used := e.used(); used != 2 {
		t.Errorf("two reservations have used %d tokens", used)
	}
}

func start(t *testing.T) *frozen {
	binary, err := program.BuildEnforcer(t.Context(), "../..", "../../bin/local/abandoned")
	must(t, err)
	stage, err := program.NewStageIn(t.Context(), t.TempDir(), io.Discard)
	must(t, err)
	t.Cleanup(stage.Kill)
	e := &frozen{t: t}
	e.Enforcer, err = stage.NewEnforcer("frozen", binary, "--policies", enforcertest.PolicyFile(t, policy))
	must(t, err)
	must(t, errors.Join(e.Start(), e.AwaitReady()))
	e.grpc, err = grpc.NewClient(e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { _ = e.grpc.Close() })
	return e
}

// abandon freezes the enforcer, makes calls and gives them up, and resumes it. Like most proxies, it sends no deadline.
func (e *frozen) abandon(n int, call caller) {
	e.Signal(syscall.SIGSTOP)
	defer e.Signal(syscall.SIGCONT)
	wait.Until(e.t, "the enforcer to freeze", func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", e.PID()))
		return err == nil && strings.Contains(string(status), "(stopped)")
	})
	var callers sync.WaitGroup
	for range n {
		callers.Go(func() {
			ctx, cancel := context.WithCancel(e.t.Context())
			defer time.AfterFunc(giveUpAfter, cancel).Stop()
			if call(ctx, e) == nil {
				e.t.Error("a frozen enforcer has answered")
			}
		})
	}
	callers.Wait()
	// gRPC sends its cancellations in the background. They are on their way once a later call has timed out.
	ctx, cancel := context.WithTimeout(e.t.Context(), giveUpAfter)
	defer cancel()
	_, _ = limitsv1.NewBalancesClient(e.grpc).Balance(ctx, &limitsv1.BalanceRequest{})
}

// used includes the tokens of open holds.
func (e *frozen) used() int {
	var balance struct{ Limits []struct{ Left int } }
	must(e.t, e.post(e.t.Context(), "/v1/balance/web", "{}", &balance))
	return 1000 - balance.Limits[0].Left
}

// post sends a call with the given headers set to 1. It decodes the answer into out unless out is nil.
func (e *frozen) post(ctx context.Context, path, body string, out any, headers ...string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+e.HTTP+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	for _, name := range headers {
		r.Header.Set(name, "1")
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch {
	case answer.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s", path, answer.Status)
	case out == nil:
		return nil
	}
	return json.NewDecoder(answer.Body).Decode(out)
}

func overHTTP(path, body string, headers ...string) caller {
	return func(ctx context.Context, e *frozen) error { return e.post(ctx, path, body, nil, headers...) }
}

func rateLimitFilter(ctx context.Context, e *frozen) error {
	descriptor := &ratelimitv3.RateLimitDescriptor{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "a", Value: "b"}}}
	call := &rlsv3.RateLimitRequest{Domain: "web", Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor}}
	_, err := rlsv3.NewRateLimitServiceClient(e.grpc).ShouldRateLimit(ctx, call)
	return err
}

func extProc(ctx context.Context, e *frozen) error {
	stream, err := extprocv3.NewExternalProcessorClient(e.grpc).Process(metadata.AppendToOutgoingContext(ctx, "sluice-domain", "web"))
	if err != nil {
		return err
	}
	headers := &extprocv3.HttpHeaders{Headers: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: ":path", RawValue: []byte("/orders")}}}}
	_ = stream.Send(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: headers}}) // Recv returns the error
	_, err = stream.Recv()
	return err
}

func goClient(ctx context.Context, e *frozen) error {
	stream, err := limitsv1.NewLimitsClient(e.grpc).Check(ctx, &limitsv1.CheckRequest{Requests: []*limitsv1.Request{{Domain: "web"}}})
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
