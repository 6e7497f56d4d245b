package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// post sends JSON to the HTTP port, and returns the status and the text members of the answer.
func (r *running) post(path, body string) (code int, answer map[string]any) {
	r.t.Helper()
	resp, err := http.Post("http://"+r.HTTP+path, "application/json", strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		r.t.Fatalf("%s: %s: %v", path, resp.Status, err)
	}
	return resp.StatusCode, answer
}

// A hold can be settled at any enforcer, also after the one that granted it has stopped.
func TestHolds(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(100))
		pool := startPool(t, 3, enforcer.Options{Policies: policies})
		reserve := func(e *running, cost int) (hold string) {
			t.Helper()
			code, answer := e.post("/v1/reserve/web", fmt.Sprintf(`{"headers":{"x-api-key":"alice"},"cost":%d,"timeout":"1h"}`, cost))
			hold, _ = answer["hold"].(string)
			if code != http.StatusOK || hold == "" {
				t.Fatalf("reserved: %d %v", code, answer)
			}
			return hold
		}
		one, two := reserve(pool[0], 30), reserve(pool[0], 20)
		seesAbout := func(want int64) { // an estimate can be wrong by a token
			for _, e := range pool[1:] {
				enforcertest.Soon(t, fmt.Sprintf("alice to have %d left", want), func() error {
					if _, got := e.check("web", "alice", 0); got < want-1 || got > want+1 {
						return fmt.Errorf("it has %d", got)
					}
					return nil
				})
			}
		}
		seesAbout(50)
		if code, answer := pool[1].post("/v1/reserve/web", `{"headers":{"x-api-key":"alice"},"cost":55}`); code != http.StatusTooManyRequests || answer["hold"] != nil {
			t.Errorf("a reservation that does not fit gets %d %v, want 429 without a hold", code, answer)
		}
		if code, answer := pool[1].post("/v1/renew/"+one, `{"timeout":"2h"}`); code != http.StatusOK {
			t.Errorf("renewed: %d %v", code, answer)
		}
		pool[0].Stop()
		for range 2 { // the second time changes nothing
			if code, answer := pool[1].post("/v1/settle/"+one, `{"cost":5}`); code != http.StatusOK {
				t.Errorf("settled: %d %v", code, answer)
			}
		}
		if code, answer := pool[2].post("/v1/settle/"+two, `{"cost":0}`); code != http.StatusOK {
			t.Errorf("cancelled: %d %v", code, answer)
		}
		seesAbout(95)
	})
}

func TestInvalidCallsAboutHolds(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(100))
		e := start(t, enforcer.Options{Node: "node", Policies: policies})
		missing := "/v1/settle/" + strings.Repeat("1", 32)
		for name, tc := range map[string]struct {
			path, body string
			code       int
			want       string
		}{
			"no hold":           {"/v1/settle/abc", `{"cost":1}`, 404, "is no hold"},
			"an unknown hold":   {missing, `{"cost":1}`, 404, "there is no such hold"},
			"without a cost":    {missing, `{}`, 400, "send the real cost"},
			"a negative cost":   {missing, `{"cost":-1}`, 400, "send the real cost"},
			"an unknown field":  {missing, `{"cots":1}`, 400, "unknown field"},
			"a refund":          {"/v1/reserve/web", `{"cost":-5}`, 400, "cost is negative"},
			"a partial refund":  {"/v1/reserve/web", `{"descriptors":[{"entries":[{"key":"k"}],"cost":-5}]}`, 400, "descriptors[0].cost is negative"},
			"no duration":       {"/v1/reserve/web", `{"timeout":"soon"}`, 400, "send a duration"},
			"a long duration":   {"/v1/renew/" + strings.Repeat("1", 32), `{"timeout":"48h"}`, 400, "send a duration"},
			"no domain":         {"/v1/reserve/", `{}`, 404, "POST /v1/reserve/DOMAIN for a hold"},
			"a path after it":   {"/v1/reserve/web/x", `{}`, 404, "ask POST"},
			"an invalid member": {"/v1/reserve/web", `{"cots":1}`, 400, "the body is not a reservation"},
		} {
			code, answer := e.post(tc.path, tc.body)
			if detail, _ := answer["detail"].(string); code != tc.code || !strings.Contains(detail, tc.want) {
				t.Errorf("%s: %d %q, want %d and %q", name, code, detail, tc.code, tc.want)
			}
		}
	})
}

// The gRPC service does what the HTTP calls do, also for holds that they have made.
func TestHoldsOverGRPC(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, perHour(100))
		e := start(t, enforcer.Options{Node: "node", Policies: policies})
		conn := e.connect()
		client := limitsv1.NewLimitsClient(conn)
		cost := int64(60)
		ask := &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web", Headers: map[string]string{"x-api-key": "alice"}, Cost: &cost}}
		first, err := client.Reserve(t.Context(), ask)
		if err != nil || !first.GetDecision().GetAdmitted() || first.GetHold() == "" {
			t.Fatalf("reserved: %v, %v", first, err)
		}
		if second, err := client.Reserve(t.Context(), ask); err != nil || second.GetDecision().GetAdmitted() || second.GetHold() != "" || second.GetDecision().GetLimit() != "web/per-client" || second.GetDecision().GetRetryAfterUs() == 0 {
			t.Errorf("a reservation that does not fit: %v, %v", second, err)
		}
		if _, err := client.Renew(t.Context(), &limitsv1.RenewRequest{Hold: first.GetHold(), Timeout: durationpb.New(time.Hour)}); err != nil {
			t.Errorf("renewed: %v", err)
		}
		if code, answer := e.post("/v1/settle/"+first.GetHold(), `{"cost":10}`); code != http.StatusOK {
			t.Errorf("settled over HTTP: %d %v", code, answer)
		}
		if _, err := client.Settle(t.Context(), &limitsv1.SettleRequest{Hold: first.GetHold(), Cost: 99}); err != nil {
			t.Errorf("settled twice: %v", err)
		}
		cost = -5
		if _, err := client.Reserve(t.Context(), ask); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a negative reservation: %v", err)
		}
		e.sees("web", "alice", 90)
		for want, call := range map[codes.Code]func() error{
			codes.NotFound: func() error {
				_, err := client.Settle(t.Context(), &limitsv1.SettleRequest{Hold: strings.Repeat("1", 32)})
				return err
			},
			codes.FailedPrecondition: func() error {
				_, err := client.Renew(t.Context(), &limitsv1.RenewRequest{Hold: first.GetHold()})
				return err
			},
			codes.InvalidArgument: func() error {
				_, err := client.Reserve(t.Context(), &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web"}, Timeout: durationpb.New(time.Nanosecond)})
				return err
			},
		} {
			if got := status.Code(call()); got != want {
				t.Errorf("code %v, want %v", got, want)
			}
		}
	})
}
