package extproc

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/limit"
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

type messages = []*extprocv3.ProcessingRequest

// beginStop takes the steps of a stop up to the drain, and checks how many streams it then waits for.
func (s *stage) beginStop(awaited int) {
	s.Helper()
	s.EndStreams()
	synctest.Wait()
	if n := s.AwaitedStreams(); n != awaited {
		s.Fatalf("%d streams delay the stop, want %d", n, awaited)
	}
	if awaited > 0 {
		s.CloseOtherConnections()
		synctest.Wait()
	}
}

func TestATrialDelaysNoStop(t *testing.T) {
	trial := daily(100, "usage.total")
	trial.Mode = policy.Shadow
	for name, limits := range map[string][]policy.Limit{
		"of slots":                    {shadowSlot()},
		"of a budget":                 {trial},
		"beside a cost that is known": {daily(100, failedLogin), trial, shadowSlot()},
	} {
		run(t, name, limits, func(s *stage) {
			one := s.open()
			one.send(post(chat))
			if len(limits) > 1 {
				one.play(upload("{}", true), respond(false, ":status: 401", events))
			}
			s.beginStop(0)
			one.expectEnd()
			if len(limits) > 1 {
				s.expectUsed(5)
			}
		})
	}
}

func TestAStoppingEnforcerWaitsForACost(t *testing.T) {
	const prompt = `{"stream": true, "max_tokens": 90}`
	whole := messages{post(chat), upload(`{"max_tokens": 90}`, true), respond(false, ":status: 200", jsonType), download(`{"usage": {"completion_tokens": 40}}`, true)}
	streamed := messages{
		post(chat), upload(prompt[:20], false), upload(prompt[20:], true), respond(false, ":status: 200", events),
		download(hello, false), download(usage[:30], false), download(usage[30:]+done, true),
	}
	for name, c := range map[string]struct {
		cost string
		all  messages
		want limit.Amount
	}{
		"a model call": {"usage.output", whole, 40},
		"a stream":     {"usage.total", streamed, 40},
		"a status":     {failedLogin, messages{post("/"), respond(false, ":status: 401")}, 5},
		"trailers":     {failedCall, messages{post("/"), respond(false, ":status: 200", "content-type: application/grpc"), trailers("grpc-status: 16")}, 5},
	} {
		for sent := 1; sent < len(c.all); sent++ {
			run(t, fmt.Sprintf("%s after %d messages", name, sent), []policy.Limit{daily(100, c.cost)}, func(s *stage) {
				one := s.open()
				one.play(c.all[:sent]...)
				s.beginStop(1)
				s.expectStatus("the rest", one.play(c.all[sent:]...), 200)
				s.beginStop(0)
				one.expectEnd()
				s.expectUsed(c.want)
			})
		}
	}
}

func TestACallThatOutlastsTheDrainGoesOnAndPaysLikeAnAbortedOne(t *testing.T) {
	for name, c := range map[string]struct {
		sent messages
		want limit.Amount
	}{
		"its maximum":       {messages{upload(`{"max_tokens": 90}`, true)}, 90},
		"its output so far": {messages{upload(`{"stream": true, "max_tokens": 90}`, true), respond(false, ":status: 200", events), download(hello, false)}, helloTokens},
	} {
		run(t, name, []policy.Limit{daily(100, "usage.output")}, func(s *stage) {
			one := s.open()
			one.send(post(chat))
			one.play(c.sent...)
			s.beginStop(1)
			s.EndAwaitedStreams()
			one.expectEnd() // after an error, Envoy would cut the response unless it fails open
			s.expectUsed(c.want)
		})
	}
}

func TestASocketDelaysAStopOnlyDuringAResponse(t *testing.T) {
	const text, masked = 0x81, 0x80
	fromClient := func(event string) *extprocv3.ProcessingRequest {
		return upload(string([]byte{text, masked | byte(len(event)), 0, 0, 0, 0})+event, false)
	}
	fromServer := func(event string) *extprocv3.ProcessingRequest {
		return download(string([]byte{text, byte(len(event))})+event, false)
	}
	response := messages{
		fromClient(`{"type": "response.create"}`),
		fromServer(`{"type": "response.created"}`),
		fromServer(`{"type": "response.output_text.delta", "delta": "Hello"}`),
		fromServer(`{"type": "response.completed", "response": {"usage": {"output_tokens": 40}}}`),
	}
	type stop struct {
		before, after messages
		want          limit.Amount
	}
	stops := map[string]stop{
		"before the first response":      {},
		"between two responses":          {before: response, want: 40},
		"after a change of settings":     {before: messages{fromClient(`{"type": "session.update"}`)}},
		"during the second response":     {slices.Concat(response, response[:1]), response[1:], 80},
		"with a server that is no model": {before: messages{fromClient(`{}`), fromServer(`{}`)}, want: -1},
	}
	for sent := 1; sent < len(response); sent++ {
		stops[fmt.Sprintf("after %d messages", sent)] = stop{response[:sent], response[sent:], 40}
	}
	for name, c := range stops {
		run(t, name, []policy.Limit{daily(1000, "usage.output")}, func(s *stage) {
			one := s.open()
			one.play(handshake(40), respond(false, ":status: 101"))
			one.play(c.before...)
			s.beginStop(min(1, len(c.after)))
			s.expectStatus("the rest of the response", one.play(c.after...), 200)
			s.beginStop(0)
			r, _ := one.Recv()
			s.expectStatus("the idle socket", int(r.GetImmediateResponse().GetStatus().GetCode()), 503)
			if c.want >= 0 { // an estimate by size is not the subject here
				s.expectUsed(c.want)
			}
		})
	}
}

func TestAStoppingEnforcerWaitsForAnUpload(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "", byUser)}, func(s *stage) {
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
