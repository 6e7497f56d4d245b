package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// hasty lets holds expire at once, like those of a process that was paused for longer than their timeout.
type hasty struct{ *enforcertest.Enforcer }

func (h hasty) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	r.Timeout = durationpb.New(100 * time.Millisecond)
	return h.Enforcer.Reserve(ctx, r)
}

func TestAnExpiredHoldIsSettled(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Enforcer: hasty{e}})
		usedWithoutHolds := func(r client.Request) int64 {
			t.Helper()
			var all []client.Balance
			enforcertest.Soon(t, "the end of the hold", func() (err error) {
				if all, err = c.Balance(t.Context(), r); err != nil || len(all) != 1 {
					t.Fatalf("%+v, %v", all, err)
				}
				if all[0].Held != 0 {
					return fmt.Errorf("%d tokens are held", all[0].Held)
				}
				return nil
			})
			return all[0].Used
		}
		for name, afterExpiry := range map[string]int64{"returned": 0, "kept": 6} {
			r := user("web", name)
			r.KeepEstimate = name == "kept"
			hold, err := c.Reserve(t.Context(), r, 6)
			if err != nil {
				t.Fatal(err)
			}
			if got := usedWithoutHolds(r); got != afterExpiry {
				t.Errorf("%s: %d are used after the timeout, want %d", name, got, afterExpiry)
			}
			if err := hold.Settle(t.Context(), 2); err != nil || usedWithoutHolds(r) != 2 {
				t.Errorf("%s: %d are used after a late settlement of 2: %v", name, usedWithoutHolds(r), err)
			}
		}
	})
}

func TestAnEnforcerWithoutBalances(t *testing.T) {
	c := connect(t, client.Options{Enforcer: struct{ client.Enforcer }{}})
	if _, err := c.Balance(t.Context(), user("web", "alice")); err == nil || !strings.Contains(err.Error(), "client.BalanceReader") {
		t.Errorf("error %v", err)
	}
}
