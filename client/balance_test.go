package client_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
)

// hasty lets holds expire at once, like those of a process that was paused for longer than their timeout.
type hasty struct{ *enforcer.Enforcer }

func (h hasty) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	r.Timeout = durationpb.New(100 * time.Millisecond)
	return h.Enforcer.Reserve(ctx, r)
}

func TestAnExpiredHoldIsSettled(t *testing.T) {
	e, _ := start(t, "127.0.0.1:0")
	c := connect(t, client.Options{Enforcer: hasty{e}})
	usedWithoutHolds := func(r client.Request) int64 {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		for poll := time.Tick(time.Millisecond); ; <-poll {
			all, err := c.Balance(ctx, r)
			if err != nil || len(all) != 1 {
				t.Fatalf("%+v, %v", all, err)
			}
			if all[0].Held == 0 {
				return all[0].Used
			}
		}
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
}

func TestAnEnforcerWithoutBalances(t *testing.T) {
	c := connect(t, client.Options{Enforcer: struct{ client.Enforcer }{}})
	if _, err := c.Balance(t.Context(), user("web", "alice")); err == nil || !strings.Contains(err.Error(), "client.BalanceReader") {
		t.Errorf("error %v", err)
	}
}
