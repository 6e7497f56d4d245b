package extproc

import (
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/policy"
)

func shadowSlot() policy.Limit {
	l := oneSlot
	l.Mode = policy.Shadow
	return l
}

func TestAStreamWithASlotEndsLastAndWithAnError(t *testing.T) {
	byBody := oneSlot
	byBody.Key = []string{byUser}
	for name, l := range map[string]policy.Limit{"a slot for the headers": oneSlot, "a slot for the body": byBody} {
		run(t, name, []policy.Limit{l}, func(s *stage) {
			one := s.open()
			one.play(post("/"), upload(ann, true))
			s.EndStreams()
			s.CloseOtherConnections()
			synctest.Wait()
			if n := s.AwaitedStreams(); n != 1 {
				s.Fatalf("%d streams are left for the drain, want 1", n)
			}
			s.EndAwaitedStreams()
			if r, err := one.Recv(); status.Code(err) != codes.Unavailable {
				s.Errorf("the stream gets %v and %v, want an error, so that Envoy's failure mode decides", r, err)
			}
			if n := s.AwaitedStreams(); n != 0 {
				s.Errorf("%d streams still count", n)
			}
		})
	}
}

func TestOnlyAnEnforcedSlotDelaysAStop(t *testing.T) {
	run(t, "", []policy.Limit{shadowSlot()}, func(s *stage) {
		one := s.open()
		one.send(post("/"))
		if n := s.AwaitedStreams(); n != 0 {
			s.Fatalf("%d streams delay a stop", n)
		}
		s.EndStreams()
		one.expectEnd()
	})
}

func TestAStoppingEnforcerWaitsForAnUpload(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "response.status", byUser)}, func(s *stage) {
		one := s.open()
		one.play(post("/"), upload(ann[:12], false))
		s.EndStreams()
		synctest.Wait()
		s.CloseOtherConnections()
		if n := s.AwaitedStreams(); n != 1 {
			s.Fatalf("%d streams delay the stop, want 1", n)
		}
		s.expectStatus("the upload", one.play(upload(ann[12:], true)), 200)
		one.expectEnd()
		if n := s.AwaitedStreams(); n != 0 {
			s.Errorf("%d streams still count", n)
		}
	})
}
