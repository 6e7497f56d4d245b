package limitsgrpc

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// recordingStream keeps the messages of a call.
type recordingStream struct {
	grpc.ServerStream
	sent []*limitsv1.CheckResponse
}

func (*recordingStream) Context() context.Context { return context.Background() }

func (s *recordingStream) Send(m *limitsv1.CheckResponse) error {
	s.sent = append(s.sent, m)
	return nil
}

func TestACallHasEachDescriptionOnce(t *testing.T) {
	s := withOneSlot(t)
	stream := &recordingStream{}
	asks := &limitsv1.Request{Domain: "web", KnownDescription: new(uint64)}
	earlierRelease := &limitsv1.Request{Domain: "web"}
	if err := s.Check(&limitsv1.CheckRequest{Requests: []*limitsv1.Request{asks, asks, earlierRelease}, AnswerWithinUs: 1}, stream); err != nil {
		t.Fatal(err)
	}
	d := stream.sent[0].GetDecisions()
	first, second := d[0].GetDescription(), d[1].GetDescription()
	if first.GetReads() == nil || second.GetReads() != nil || second.GetDigest() != first.GetDigest() || d[2].GetDescription() != nil || !stream.sent[0].GetKnowsAnswerWithin() {
		t.Errorf("the answer is %v", stream.sent)
	}
}

func TestARequestThatMayLackAHeaderIsNotCharged(t *testing.T) {
	s := withOneSlot(t)
	r := &limitsv1.Request{Domain: "web", TakeSlots: true, OmitsHeaders: true, KnownDescription: new(uint64(12))}
	outdated := s.CheckOne(t.Context(), r)
	if reserved, err := s.Reserve(t.Context(), &limitsv1.ReserveRequest{Request: r}); !outdated.GetSendAgain() || !reserved.GetDecision().GetSendAgain() {
		t.Fatalf("with an outdated description, Check answers %v, and Reserve %v, %v", outdated, reserved, err)
	}
	r.KnownDescription = &outdated.GetDescription().Digest
	if d := s.CheckOne(t.Context(), r); d.GetHold() == "" || !d.GetDescriptionIsCurrent() || d.GetDescription() != nil {
		t.Errorf("with the current description: %v", d)
	}
}

func TestAReservationSaysWhenItsSlotReturns(t *testing.T) {
	for want, timeout := range map[time.Duration]*durationpb.Duration{time.Hour: nil, time.Minute: durationpb.New(time.Minute)} {
		out, err := withOneSlot(t).Reserve(t.Context(), &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web"}, Timeout: timeout})
		if err != nil || out.GetSlotTimeout().AsDuration() != want {
			t.Errorf("got %v, %v; want a slot timeout of %v", out, err, want)
		}
	}
}

func TestTheEarlierDeadlineApplies(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	for within, want := range map[int64]time.Duration{0: 30 * time.Minute, 6e8: 10 * time.Minute, 3e9: 30 * time.Minute, 1 << 62: 30 * time.Minute} {
		if got := time.Until(deadlineOf(ctx, within)).Round(10 * time.Minute); got != want {
			t.Errorf("within %d µs: the deadline is in %v, want %v", within, got, want)
		}
	}
}
