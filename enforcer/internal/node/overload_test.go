package node_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var decidedCalls = regexp.MustCompile(`(?m)^sluice_limit_tokens_total\{.*\} [1-9]`)

// An overloaded enforcer counts the calls that it refuses, and still answers its probes.
// Afterwards it answers all calls again.
func TestOverload(t *testing.T) {
	suite.Only(t, suite.Integration)
	path := enforcertest.PolicyFile(t, strings.Replace(perHour(1000), "descriptor['tenant']", "descriptor['client']", 1))
	e := start(t, enforcer.Options{Node: "n", Policies: path})
	crowd := load.Crowd{Callers: 1000, Calls: []*rlsv3.RateLimitRequest{load.Call("web", "a"), load.Call("web", "b")}}
	conns := make([]*grpc.ClientConn, 200)
	for i := range conns {
		conns[i] = e.connect()
	}
	crowd.To = func(caller int) grpc.ClientConnInterface { return conns[caller%len(conns)] }

	ctx, end := context.WithCancel(t.Context())
	answered := make(chan load.Answered)
	go func() { answered <- crowd.Ask(ctx) }()
	enforcertest.Soon(t, "a decision for the crowd", func() error { // otherwise the probes may end before the load begins
		if !decidedCalls.MatchString(e.metrics()) {
			return errNotYet
		}
		return nil
	})
	for range 10 {
		for _, probe := range []string{"/readyz", "/healthz"} {
			resp, err := http.Get("http://" + e.Admin + probe)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Errorf("%s answers %s under overload", probe, resp.Status)
			}
		}
	}
	end()
	got := <-answered
	t.Logf("%d calls were decided and %d refused", len(got.Latencies), got.Refused)
	if got.Failed > 0 || len(got.Latencies) == 0 {
		t.Errorf("%d calls failed and %d were decided", got.Failed, len(got.Latencies))
	}
	e.hasMetric(fmt.Sprintf(`sluice_requests_refused_total{frontend="rls",reason="overload"} %d`, got.Refused))

	crowd.Callers = 1
	enforcertest.Soon(t, "all calls to be answered again", func() error {
		ctx, end := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer end()
		if got := crowd.Ask(ctx); got.Refused+got.Failed > 0 {
			return fmt.Errorf("%d calls were refused and %d failed", got.Refused, got.Failed)
		}
		return nil
	})
}
