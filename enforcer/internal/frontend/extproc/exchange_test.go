package extproc

import (
	"slices"
	"strings"
	"testing"
	"time"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

const (
	failedLogin = "response.status == 401 ? 5 : 0"
	failedCall  = "response.trailers['grpc-status'] == '16' ? 5 : 0"

	chat   = "/v1/chat/completions"
	events = "content-type: text/event-stream"
	hello  = `data: {"choices":[{"delta":{"content":"Hello"}}]}` + "\n\n"
	usage  = `data: {"choices":[],"usage":{"prompt_tokens":25,"completion_tokens":15}}` + "\n\n"
	done   = "data: [DONE]\n\n"

	// estimate is what the first request of a limit reserves.
	estimate = 1

	helloTokens = 2 // as estimated from its text
)

// parts returns what an answer asks Envoy for.
func parts(r *extprocv3.ProcessingResponse) string {
	var all []string
	m := r.GetModeOverride()
	for name, asked := range map[string]bool{
		"upload": m.GetRequestBodyMode() == filterv3.ProcessingMode_STREAMED, "headers": m.GetResponseHeaderMode() == filterv3.ProcessingMode_SEND,
		"body": m.GetResponseBodyMode() == filterv3.ProcessingMode_STREAMED, "trailers": m.GetResponseTrailerMode() == filterv3.ProcessingMode_SEND,
	} {
		if asked {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestEnvoyIsAskedOnlyForWhatLimitsRead(t *testing.T) {
	for name, c := range map[string]struct {
		limit      policy.Limit
		path, want string
	}{
		"status":     {daily(100, failedLogin), chat, "headers"},
		"trailers":   {daily(100, failedCall), chat, "headers trailers"},
		"slot":       {oneSlot, chat, "trailers"},
		"embeddings": {daily(100, "usage.total"), "/v1/embeddings", "body headers trailers upload"},
		"a file":     {daily(100, "usage.total"), "/v1/files", "body headers trailers"},
		"a field":    {daily(100, "", "request.json['user']"), "/login", "headers upload"},
		"chat":       {daily(100, "usage.total"), chat, "body headers trailers upload"},
	} {
		run(t, name, []policy.Limit{c.limit}, func(s *stage) {
			one := s.open()
			defer one.leave()
			if got := parts(one.send(post(c.path))); got != c.want {
				s.Errorf("Envoy is asked for %q, want %q", got, c.want)
			}
		})
	}
}

func TestWhatAStreamCosts(t *testing.T) {
	type messages = []*extprocv3.ProcessingRequest
	ok := respond(false, ":status: 200")
	okCall := respond(false, ":status: 200", "content-type: application/grpc")
	okEvents := respond(false, ":status: 200", events)
	for name, c := range map[string]struct {
		cost     string
		messages messages
		ends     bool // the enforcer ends the stream; otherwise Envoy does
		want     limit.Amount
	}{
		"a failed login":          {failedLogin, messages{respond(false, ":status: 401")}, true, 5},
		"a login":                 {failedLogin, messages{ok}, true, 0},
		"an aborted login":        {failedLogin, nil, false, estimate},
		"a failed call":           {failedCall, messages{okCall, trailers("grpc-status: 16")}, true, 5},
		"an early failure":        {failedCall, messages{respond(true, ":status: 200", "content-type: application/grpc", "grpc-status: 16")}, true, 5},
		"an aborted call":         {failedCall, messages{okCall}, false, estimate},
		"no trailers":             {failedCall, messages{ok, download("text", true)}, true, 0},
		"events":                  {"usage.total", messages{okEvents, download(hello+usage[:30], false), download(usage[30:]+done, true)}, true, 40},
		"events without usage":    {"usage.total", messages{okEvents, download(hello+done, true)}, true, helloTokens},
		"an abort before usage":   {"usage.total", messages{okEvents, download(hello, false)}, false, helloTokens},
		"an abort after usage":    {"usage.total", messages{okEvents, download(hello+usage, false)}, false, 40},
		"an error of the model":   {"usage.total", messages{respond(false, ":status: 500"), download("sorry", true)}, true, 0},
		"an error without a body": {"usage.total", messages{respond(true, ":status: 503")}, true, 0},
	} {
		run(t, name, []policy.Limit{daily(100, c.cost)}, func(s *stage) {
			one := s.open()
			one.send(post("/"))
			for _, m := range c.messages {
				one.send(m)
			}
			if c.ends {
				s.expectUsed(c.want) // before the client has the end of its response
				one.expectEnd()
			}
			one.leave()
			s.expectUsed(c.want)
		})
	}
}

func TestOnlyTheBodyShowsTheEndOfAResponseWithoutTrailers(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, failedCall)}, func(s *stage) {
		for contentType, want := range map[string]string{"application/grpc": "", "application/grpc-web": "body headers trailers"} {
			one := s.open()
			one.send(post("/"))
			if got := parts(one.send(respond(false, ":status: 200", "content-type: "+contentType))); got != want {
				s.Errorf("for %s, the mode changes to %q, want %q", contentType, got, want)
			}
			one.leave()
		}
	})
}

// forwarded returns what Envoy passes on of a chunk.
func forwarded(m *extprocv3.ProcessingRequest, r *extprocv3.ProcessingResponse) []byte {
	answer, chunk := r.GetRequestBody(), m.GetRequestBody()
	if chunk == nil {
		answer, chunk = r.GetResponseBody(), m.GetResponseBody()
	}
	if change := answer.GetResponse().GetBodyMutation(); change != nil {
		return change.GetBody()
	}
	return chunk.GetBody()
}

func TestAChatAsksForItsUsage(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
		one := s.open()
		changes := one.send(post(chat, "accept-encoding: br")).GetRequestHeaders().GetResponse().GetHeaderMutation()
		if !slices.Equal(linesOf(changes), []string{"Accept-Encoding: identity"}) || !slices.Equal(changes.GetRemoveHeaders(), []string{"content-length"}) {
			s.Errorf("the changes of the headers are %v", changes)
		}
		var body []byte
		for _, m := range []*extprocv3.ProcessingRequest{upload(`{"`, false), upload(`str`, false), upload(`eam":true}`, true)} {
			body = append(body, forwarded(m, one.send(m))...)
		}
		if want := `{"stream":true,"stream_options":{"include_usage":true}}`; string(body) != want {
			s.Errorf("the body is %s, want %s", body, want)
		}
		one.leave()
	})
}

// Envoy does not tell how a response has ended unless it sends the body.
func TestASlotDoesNotMakeAResponseAnAbort(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, failedLogin), oneSlot}, func(s *stage) {
		one := s.open()
		one.send(post("/"))
		one.send(respond(false, ":status: 200"))
		if got := s.status(post("/")); got != 429 {
			s.Errorf("during the body, another request gets %d", got)
		}
		one.leave()
		s.expectUsed(0)
		if got := s.status(post("/")); got != 200 {
			s.Errorf("after the response, another request gets %d", got)
		}
	})
}

func TestAStreamOutlastsTheAgeOfItsConnection(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "usage.total"), oneSlot}, func(s *stage) {
		one := s.open()
		one.send(post("/"))
		one.send(respond(false, ":status: 200", events))
		time.Sleep(3 * rls.DefaultMaxConnectionAge)
		if got := s.status(post("/")); got != 429 {
			s.Errorf("another request gets %d", got)
		}
		one.send(download(usage+done, true))
		s.expectUsed(40)
	})
}

// The measure includes the client's side of each stream.
func TestAStreamKeepsNoBody(t *testing.T) {
	const streams, maxBytes = 50, 64 << 10
	run(t, "", []policy.Limit{daily(1e9, "usage.total")}, func(s *stage) {
		s.status(post(chat)) // opens the connection
		text := strings.Repeat("a", 2*maxBytes)
		before := memory.Live()
		for range streams {
			one := s.open()
			one.send(post(chat))
			one.send(upload(`{"prompt":"`+text, false))
			one.send(respond(false, ":status: 200", events))
			one.send(download(`data: {"text":"`+text, false))
		}
		if each := (memory.Live() - before) / streams; each > maxBytes {
			s.Errorf("an open stream takes %d bytes, want at most %d", each, maxBytes)
		} else {
			s.Logf("an open stream takes %d bytes", each)
		}
	})
}
