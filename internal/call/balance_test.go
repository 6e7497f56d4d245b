package call

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// addSilentPeer adds a node that seems to be alive, and never answers.
func addSilentPeer(f *Frontend) {
	peer := gossip.Member{Name: "b", Address: "b", State: gossip.Alive}
	f.Engine.Driver().SetView(f.Runner.now(), gossip.View{Expected: 2, Members: []gossip.Member{peer}})
}

func TestNoBalanceWithoutAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, req := alone(t, perYear(100))
		addSilentPeer(f)
		began := time.Now()
		if all, err := f.Balances(req); !errors.Is(err, ErrNoBalance) || time.Since(began) != updateTimeout.Duration() {
			t.Errorf("%v, %v after %v", all, err, time.Since(began))
		}
	})
}

func TestNoBalanceOfSlotsWithoutTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, req := alone(t, slices.Repeat([]policy.Limit{oneSlot("1h")}, hold.MaxSlots)...) // the peer owns some
		addSilentPeer(f)
		began := time.Now()
		if all, err := f.Balances(req); !errors.Is(err, ErrNoBalance) || time.Since(began) > updateTimeout.Duration() {
			t.Errorf("%v, %v after %v", all, err, time.Since(began))
		}
	})
}

// A client with demand would make the shares of the others smaller.
func TestABalanceDoesNotClaimAFairShare(t *testing.T) {
	l := oneSlot("1h")
	l.Algorithm = policy.FairShare
	l.Key = []string{"request.path"}
	f, req := alone(t, l)
	if all, err := f.Balances(req); err != nil || len(all) != 1 || all[0].Left != 1 || all[0].Approximate {
		t.Errorf("the balances are %+v, %v", all, err)
	}
	if shares := slices.Collect(maps.Values(f.Engine.Inspector().Report().Shares)); len(shares) != 1 || shares[0].Active != 0 {
		t.Errorf("the capacities are %+v, want one without clients", shares)
	}
}

// limits.proto promises the length.
func TestTheLongestHandleFitsIntoAURL(t *testing.T) {
	const large = 1_000_000_000
	f, req := alone(t, append(slices.Repeat([]policy.Limit{perYear(large)}, hold.MaxParts), slices.Repeat([]policy.Limit{oneSlot("1h")}, hold.MaxSlots)...)...)
	req.Cost = large
	handle := reserve(t, f, req, 24*time.Hour)
	t.Log(len(handle))
	if len(handle) > 5000 || url.PathEscape(handle) != handle {
		t.Errorf("the handle has %d characters: %s", len(handle), handle)
	}
	if err := f.Settle(t.Context(), handle, 1); err != nil {
		t.Error(err)
	}
}
