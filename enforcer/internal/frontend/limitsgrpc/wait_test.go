package limitsgrpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

func reserveWithin(ctx context.Context, s *Service, wait time.Duration) (*limitsv1.ReserveResponse, error) {
	return s.Reserve(ctx, &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web", Wait: durationpb.New(wait)}})
}

func TestAWaitEndsWithADenialBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const deadline = 2 * time.Second
		s := withOneSlot(t)
		if out, err := reserveWithin(t.Context(), s, 0); out.GetHold() == "" {
			t.Fatalf("no slot: %v, %v", out, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		defer cancel()
		began := time.Now()
		out, err := reserveWithin(ctx, s, time.Hour)
		d := out.GetDecision()
		took := time.Since(began)
		if err != nil || d.GetAdmitted() || d.GetUnavailable() || took < deadline/2 || took >= deadline {
			t.Errorf("after %v: %v, %v", took, out, err)
		}
	})
}

func TestANegativeWaitIsInvalid(t *testing.T) {
	if _, err := reserveWithin(t.Context(), withOneSlot(t), -time.Second); status.Code(err) != codes.InvalidArgument {
		t.Errorf("got %v", err)
	}
}
