package extproc

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

func padded(size int) string { return `{"name": "ann"` + strings.Repeat(" ", size) + "}" }

// occupy takes all turns of a queue, as other streams would.
func occupy(q *queue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free = 0
}

func (s *stage) expectLost(want ...string) {
	s.Helper()
	synctest.Wait()
	if !slices.Equal(s.lost, want) {
		s.Errorf("the streams have ended as %q, want %q", s.lost, want)
	}
}

func TestAllThatEnvoyHasBufferedIsRead(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "", byName)}, func(s *stage) {
		s.expectStatus("the first request", s.play(post("/"), upload(padded(envoyBuffer), true)), 200)
		s.expectStatus("the second one", s.play(post("/"), upload(padded(0), true)), 429)
	})
}

func TestABodyThatCannotBeReadInTimeIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		size  int
		queue func(*Server) *queue
	}{
		"no turn":   {0, func(s *Server) *queue { return &s.reading }},
		"no memory": {largeMessage, func(s *Server) *queue { return &s.large }},
	} {
		run(t, name, []policy.Limit{daily(1, "", byName)}, func(s *stage) {
			occupy(c.queue(s.Server))
			began := time.Now()
			s.expectStatus("a request without a body", s.play(get("/", true)), 200)
			s.expectStatus("an upload", s.play(post("/"), upload(padded(c.size), true)), 503)
			if took := time.Since(began); took != defaultBodyTimeout {
				s.Errorf("the answers took %v", took)
			}
			s.expectLost("overload")
		})
	}
}

func TestAShadowLimitRefusesNoBacklog(t *testing.T) {
	trial := daily(1, "", byName)
	trial.Mode = policy.Shadow
	run(t, "", []policy.Limit{trial}, func(s *stage) {
		occupy(&s.reading)
		one := s.open()
		one.send(post("/"))
		_ = one.Send(upload("{}", true))
		one.expectEnd()
	})
}

func TestAResponseThatCannotBeReadInTimeIsEnded(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.output")}, func(s *stage) {
		one := s.open()
		one.play(post(chat), upload(`{"max_tokens": 500}`, true), respond(false, ":status: 200", jsonType))
		occupy(&s.reading)
		s.expectStatus("the response", one.play(download("{}", true)), 503)
		s.expectUsed(500)
	})
}

// Each answer restarts Envoy's timeout.
func TestASlowDecisionDoesNotMakeTheNextChunkLate(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "", byName)}, func(s *stage) {
		s.options.Observe = func(string, time.Duration) { <-time.After(2 * defaultBodyTimeout) } // virtual time
		one := s.open()
		defer one.leave()
		one.send(post("/"))
		_ = one.Send(upload(`{"name": "ann",`, false))
		_ = one.Send(upload(strings.Repeat(" ", pieceSize)+`"x": 1}`, true))
		for range 2 {
			if r, err := one.Recv(); r.GetRequestBody() == nil {
				s.Fatalf("the answer is %v, %v", r, err)
			}
		}
	})
}

// Each message is read within defaultBodyTimeout, but a message of the server would wait for all of them.
func TestASocketMustKeepUpWithItsClient(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
		one := s.open()
		one.play(get("/v1/realtime", false, "upgrade: websocket"), respond(false, ":status: 101"))
		occupy(&s.reading)
		for range 10 {
			_ = one.Send(upload("\x89\x80mask", false))
		}
		synctest.Wait()
		for range 10 {
			<-time.After(defaultBodyTimeout / 3) // virtual time
			lendTurn(&s.reading)
			if r, _ := one.Recv(); r.GetImmediateResponse() != nil {
				return
			}
		}
		s.Error("the socket is still open")
	})
}

func TestTheSmallestBodyComesFirstAndTheLargestIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q queue
		turns := make(chan int, 5)
		refusals := make(chan int, 5)
		for _, bytes := range []int{maxBacklog / 2, 3, maxBacklog / 4, 1, maxBacklog / 3} {
			go func() {
				if !q.enter(t.Context(), bytes, time.Now().Add(time.Second)) {
					refusals <- bytes
					return
				}
				turns <- bytes
				q.leave()
			}()
			synctest.Wait()
		}
		q.leave()
		got := []int{<-refusals, <-turns, <-turns, <-turns, <-turns}
		if want := []int{maxBacklog / 2, 1, 3, maxBacklog / 4, maxBacklog / 3}; !slices.Equal(got, want) {
			t.Errorf("the refusal and the turns are %v, want %v", got, want)
		}
	})
}

func TestStreamsWithoutADecisionAreCounted(t *testing.T) {
	run(t, "", []policy.Limit{daily(5, "", byName)}, func(s *stage) {
		s.play(post("/"), upload(padded(0), true))
		s.expectLost()

		s.play(post("/"), upload("{", false))
		s.expectLost(Incomplete)

		occupy(&s.reading)
		one := s.open()
		one.send(post("/"))
		_ = one.Send(upload("{}", true))
		synctest.Wait()
		one.leave()
		s.expectLost(Incomplete, Unanswered)
	})
}
