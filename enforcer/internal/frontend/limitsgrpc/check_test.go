package limitsgrpc

import (
	"context"
	"io"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// withOneSlot returns a Service whose domain web has one slot.
func withOneSlot(t *testing.T) *Service {
	t.Helper()
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{{Name: "all", InFlight: &policy.InFlight{Requests: 1, Timeout: "1h"}, Wait: &policy.Wait{UpTo: "30s"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	now := clock.New().Now
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: now()})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(now(), gossip.View{Expected: 1})
	e.Driver().SetPolicy(now(), snapshot)
	f := &call.Frontend{Engine: e, Runner: call.NewRunner(now), Record: func(*request.Request, *request.Answer) {}}
	return New(f, nil, func(string, time.Duration) {})
}

// brokenStream belongs to a caller that leaves just before the answer.
type brokenStream struct{ grpc.ServerStream }

func (brokenStream) Context() context.Context { return context.Background() }

func (brokenStream) Send(*limitsv1.CheckResponse) error { return io.ErrClosedPipe }

func TestASlotReturnsIfItsAnswerCannotBeSent(t *testing.T) {
	s := withOneSlot(t)
	take := &limitsv1.Request{Domain: "web", TakeSlots: true}
	if err := s.Check(&limitsv1.CheckRequest{Requests: []*limitsv1.Request{take}}, brokenStream{}); err == nil {
		t.Error("Check does not report the broken stream")
	}
	if d := s.CheckOne(t.Context(), take); d.GetHold() == "" {
		t.Errorf("the next request gets no slot: %v", d)
	}
}

func TestACheckTakesNoSlotUnlessAsked(t *testing.T) {
	s := withOneSlot(t)
	for range 2 {
		if d := s.CheckOne(t.Context(), &limitsv1.Request{Domain: "web"}); !d.GetAdmitted() || d.GetHold() != "" {
			t.Errorf("got %v, want an admission without a hold", d)
		}
	}
}

func TestACallWithoutARequestIsInvalid(t *testing.T) {
	s := withOneSlot(t)
	_, reserveErr := s.Reserve(t.Context(), &limitsv1.ReserveRequest{})
	_, balanceErr := s.Balance(t.Context(), &limitsv1.BalanceRequest{})
	if status.Code(reserveErr) != codes.InvalidArgument || status.Code(balanceErr) != codes.InvalidArgument {
		t.Errorf("Reserve returns %v, and Balance %v; want InvalidArgument", reserveErr, balanceErr)
	}
}
