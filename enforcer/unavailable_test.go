package enforcer_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/account"
)

// An error would make the Go client admit the request by its fallback.
func TestAFullTableOfHoldsIsNoUsedUpQuota(t *testing.T) {
	policies := filepath.Join(t.TempDir(), "policies.yaml")
	writePolicy(t, policies, perHour(1_000_000))
	e := start(t, enforcer.Options{Node: "node", Policies: policies, MaxKeys: account.MinKeys})
	conn, err := grpc.NewClient(e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	client := limitsv1.NewLimitsClient(conn)
	in := &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web", Headers: map[string]string{"x-api-key": "alice"}, WithHttp: true}}
	var out *limitsv1.ReserveResponse
	for range 10 * account.MinKeys {
		if out, err = client.Reserve(t.Context(), in); !out.GetDecision().GetAdmitted() {
			break
		}
	}
	d := out.GetDecision()
	if err != nil || !d.GetUnavailable() || d.RetryAfterUs == nil || out.GetHold() != "" || !strings.Contains(string(d.GetHttp().GetProblem()), `"status":503`) {
		t.Fatalf("over gRPC: %v, %v", out, err)
	}
	code, answer := e.post("/v1/reserve/web", `{"headers":{"x-api-key":"alice"}}`)
	if problem, _ := answer["type"].(string); code != http.StatusServiceUnavailable || !strings.HasSuffix(problem, "#temporary-reduced-capacity") {
		t.Errorf("over HTTP: %d %v", code, answer)
	}
	e.hasMetric(`sluice_requests_refused_total{frontend="client",reason="unavailable"} 1`)
	e.hasMetric(`sluice_requests_refused_total{frontend="http",reason="unavailable"} 1`)
}
