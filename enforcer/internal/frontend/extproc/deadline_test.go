package extproc

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
)

func (s *stage) openWithTimeout(timeout string) *stream {
	return s.open(domainKey, "web", "sluice-message-timeout", timeout)
}

// lendTurn lets the first waiting stream of an occupied queue have one turn. It gets in line before it gives the turn away.
// Otherwise that stream could take any number of turns in between.
func lendTurn(q *queue) {
	synctest.Wait()
	next := q.join(longBurst)
	q.leave()
	<-next.granted
}

// slowTurn gives one turn of the occupied queue away after some virtual time. It reports whether the stream goes on.
func (s *stream) slowTurn(after time.Duration) bool {
	<-time.After(after)
	lendTurn(&s.reading)
	r, err := s.Recv()
	if r.GetOverrideMessageTimeout() != nil {
		r, err = s.Recv()
	}
	return err == nil && r.GetImmediateResponse() == nil
}

func TestTheDeadlineFollowsTheTimeoutOfTheFilter(t *testing.T) {
	for timeout, want := range map[string]time.Duration{
		"": 400 * time.Millisecond, "1s": 400 * time.Millisecond, "10s": 4 * time.Second, "241s": 10 * time.Second,
	} {
		for _, size := range []int{0, largeMessage} {
			run(t, timeout, []policy.Limit{daily(1, "", byName)}, func(s *stage) {
				occupy(&s.reading)
				occupy(&s.large)
				began := time.Now()
				forged := post("/", "sluice-message-timeout: 20s")
				s.expectStatus("an upload", s.openWithTimeout(timeout).play(forged, upload(padded(size), true)), 503)
				if took := time.Since(began); took != want {
					s.Errorf("the refusal took %v, want %v", took, want)
				}
			})
		}
	}
}

func TestAWrongTimeoutIsReported(t *testing.T) {
	for _, timeout := range []string{"10", "0s", "-1s"} {
		run(t, timeout, []policy.Limit{daily(1, "")}, func(s *stage) {
			one := s.openWithTimeout(timeout)
			_ = one.Send(post("/"))
			if _, err := one.Recv(); err == nil || !strings.Contains(strings.Join(s.corrections, ""), "such as 10s") {
				s.Errorf("the error is %v, and the corrections are %q", err, s.corrections)
			}
		})
	}
}

// A chunked upload ends with an empty chunk. No response can have waited while the prompt was incomplete.
func TestAPromptMayTakeLongerThanTheTimeout(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
		one := s.openWithTimeout("10s")
		defer one.leave()
		one.send(post(chat))
		occupy(&s.reading)
		chunks := []string{`{"prompt": "`, "a", "b", `"}`, ""}
		for _, chunk := range chunks {
			_ = one.Send(upload(chunk, chunk == ""))
		}
		for _, chunk := range chunks {
			if !one.slowTurn(3 * time.Second) {
				s.Fatalf("the chunk %q is refused", chunk)
			}
		}
	})
}

// A message in the other direction would wait for all chunks, and Envoy would fail open.
func TestChunksShareADeadlineWhileBothSidesMaySend(t *testing.T) {
	type messages = []*extprocv3.ProcessingRequest
	socket := messages{get("/v1/realtime", false, "upgrade: websocket"), respond(false, ":status: 101")}
	for name, c := range map[string]struct {
		start messages
		chunk *extprocv3.ProcessingRequest
	}{
		"a socket's client":      {socket, upload("\x89\x80mask", false)},
		"a socket's server":      {socket, download("\x89\x00", false)},
		"padding after a prompt": {messages{post(chat), upload("{}", false)}, upload(" ", false)},
		"an early response":      {messages{post(chat), upload("{", false), respond(false, ":status: 200")}, upload(" ", false)},
	} {
		run(t, name, []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
			one := s.openWithTimeout("10s")
			defer one.leave()
			one.play(c.start...)
			occupy(&s.reading)
			for range 20 {
				_ = one.Send(c.chunk)
			}
			synctest.Wait()
			answered := 0
			for answered < 20 && one.slowTurn(300*time.Millisecond) {
				answered++
			}
			if answered != 13 {
				s.Errorf("%d chunks are answered, want the 13 that fit into 4 s", answered)
			}
		})
	}
}

// The headers of an early response would wait behind the chunks.
func TestASlowUploadExtendsTheTimeout(t *testing.T) {
	for timeout, want := range map[string]time.Duration{"": 0, "10s": 5 * time.Minute} {
		run(t, timeout, []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
			one := s.openWithTimeout(timeout)
			defer one.leave()
			one.send(post(chat))
			if r := one.send(upload("{", false)); r.GetRequestBody() == nil {
				s.Errorf("the first answer is %v", r)
			}
			<-time.After(time.Second) // virtual time
			if r := one.send(upload(" ", false)); r.GetOverrideMessageTimeout().AsDuration() != want {
				s.Errorf("the second answer is %v, want an extension of %v", r, want)
			}
		})
	}
}

func TestABacklogEndsBeforeTheExtendedTimeout(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
		one := s.openWithTimeout("10s")
		defer one.leave()
		one.send(post(chat))
		occupy(&s.reading)
		for range 50 {
			_ = one.Send(upload(" ", false))
		}
		for range 50 {
			if !one.slowTurn(3 * time.Second) {
				return
			}
		}
		s.Error("the upload is not refused")
	})
}

func TestOnePauseDoesNotClearALongBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := receiver{behind: time.Now().Add(-time.Second - pause)}
		for _, want := range []time.Duration{600 * time.Millisecond, 200*time.Millisecond - pause, 0} {
			var a arrival
			r.note(&a, time.Now().Add(-pause), 1)
			if got := time.Since(a.behind); got != want {
				t.Errorf("the stream is %v behind, want %v", got, want)
			}
		}
	})
}
