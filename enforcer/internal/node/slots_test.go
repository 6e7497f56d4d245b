package node_test

import (
	"fmt"
	"testing"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

const oneSlotPerPath = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: parallel, key: [request.path], inFlight: {requests: 1, timeout: 1h}}
`

// In a pool, a check waits for the owner of its slot and for the backup. Any enforcer returns the slot.
func TestACheckTakesSlotsInAPool(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, oneSlotPerPath)
		pool := startPool(t, 2, enforcer.Options{Policies: policies})
		var clients []limitsv1.LimitsClient
		for _, e := range pool {
			conn := e.connect()
			clients = append(clients, limitsv1.NewLimitsClient(conn))
		}
		check := func(c limitsv1.LimitsClient) *limitsv1.Decision {
			stream, err := c.Check(t.Context(), &limitsv1.CheckRequest{Requests: []*limitsv1.Request{{Domain: "web", Path: "/", TakeSlots: true}}})
			if err != nil {
				t.Fatal(err)
			}
			answer, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			return answer.GetDecisions()[0]
		}
		for i, c := range clients {
			other := clients[1-i]
			d := (*limitsv1.Decision)(nil)
			enforcertest.Soon(t, "an answer of the owner", func() error {
				d = check(c)
				if !d.GetAdmitted() {
					return fmt.Errorf("the decision is %v", d)
				}
				return nil
			})
			if _, err := other.Renew(t.Context(), &limitsv1.RenewRequest{Hold: d.GetHold()}); err != nil {
				t.Fatalf("renewing %q: %v", d.GetHold(), err)
			}
			if second := check(other); second.GetAdmitted() || second.GetHold() != "" {
				t.Errorf("a second request gets %v, want a denial without a hold", second)
			}
			if _, err := other.Settle(t.Context(), &limitsv1.SettleRequest{Hold: d.GetHold()}); err != nil {
				t.Fatal(err)
			}
		}
	})
}
