package extproc

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	byUser   = "request.json['user.name']"
	ann      = `{"user": {"name": "ann"}}`
	jsonType = "content-type: application/json"
)

// get returns the headers of a GET. With end, it has no body.
func get(path string, end bool, lines ...string) *extprocv3.ProcessingRequest {
	headers := &extprocv3.HttpHeaders{Headers: headerMap(append([]string{":method: GET", ":authority: shop", ":path: " + path}, lines...)...), EndOfStream: end}
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: headers}}
}

// play sends the messages of one request until one is denied. It returns that status, or 200.
func (s *stage) play(messages ...*extprocv3.ProcessingRequest) int {
	s.Helper()
	one := s.open()
	defer one.leave()
	return one.play(messages...)
}

func (s *stream) play(messages ...*extprocv3.ProcessingRequest) int {
	s.Helper()
	for _, m := range messages {
		if denial := s.send(m).GetImmediateResponse(); denial != nil {
			return int(denial.GetStatus().GetCode())
		}
	}
	return 200
}

func (s *stage) expectStatus(what string, got, want int) {
	s.Helper()
	if got != want {
		s.Errorf("%s gets %d, want %d", what, got, want)
	}
}

func TestALimitReadsTheBody(t *testing.T) {
	type messages = []*extprocv3.ProcessingRequest
	for name, c := range map[string]struct {
		messages messages
		want     int
	}{
		"another user":        {messages{post("/"), upload(`{"user": {"name": "bob"}}`, true)}, 200},
		"the same user":       {messages{post("/"), upload(ann[:12], false), upload(ann[12:], true)}, 429},
		"an end that is late": {messages{post("/"), upload(ann, false)}, 429},
		"a full length":       {messages{post("/", formType, "content-length: 13"), upload("user.name=ann", false)}, 429},
		"an early answer":     {messages{post("/"), upload(ann[:len(ann)-1], false), respond(false, ":status: 200")}, 429},
		"an early failure":    {messages{post("/"), upload(ann[:len(ann)-1], false), respond(true, ":status: 503")}, 200},
		"a repeated field":    {messages{post("/"), upload(`{"user": {"name": "bob", "name": "ann"}}`, true)}, 400},
		"a second document":   {messages{post("/"), upload(`{"user": {"name": "bob"}}`, false), upload(ann, true)}, 400},
		"compression":         {messages{post("/", "content-encoding: gzip")}, 415},
		"a false upgrade":     {messages{post("/", "upgrade: websocket"), upload(ann, false)}, 429},
		"no body":             {messages{get("/", true)}, 200},
	} {
		// The second field never comes, so no decision is early.
		run(t, name, []policy.Limit{daily(1, "", byUser, "request.json['team']")}, func(s *stage) {
			s.expectStatus("the first request", s.play(post("/"), upload(ann, true)), 200)
			s.expectStatus("the second one", s.play(c.messages...), c.want)
		})
	}
}

func TestAShadowLimitRefusesNoBody(t *testing.T) {
	trial := daily(1, "", byUser)
	trial.Mode = policy.Shadow
	run(t, "", []policy.Limit{trial}, func(s *stage) {
		s.expectStatus("a compressed body", s.play(post("/", "content-encoding: gzip"), upload("\x1f\x8b", true)), 200)
	})
}

func TestEnvoyIsAskedForTheBodyOnlyIfItsLimitMayApply(t *testing.T) {
	logins := daily(1, "", byUser)
	logins.When = []string{"request.path == '/login' && request.json['kind'] == 'password'"}
	run(t, "", []policy.Limit{logins}, func(s *stage) {
		for m, want := range map[*extprocv3.ProcessingRequest]filterv3.ProcessingMode_BodySendMode{
			post("/photos"): filterv3.ProcessingMode_NONE, post("/login", "content-length: 100"): filterv3.ProcessingMode_BUFFERED,
			post("/login"): filterv3.ProcessingMode_STREAMED, post("/login", "content-length: 20000000"): filterv3.ProcessingMode_STREAMED,
		} {
			one := s.open()
			if got := one.send(m).GetModeOverride().GetRequestBodyMode(); got != want {
				s.Errorf("for %v the mode is %v, want %v", m, got, want)
			}
			one.leave()
		}
	})
}

func TestADenialAtTheBodyChargesNoOtherLimit(t *testing.T) {
	always := daily(100, "")
	always.Charge = policy.Always
	for name, c := range map[string]struct {
		other policy.Limit
		want  limit.Amount
	}{
		"a quota":         {daily(100, ""), 1},
		"an exact quota":  {policy.Limit{Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 100, Per: "Year"}, Sharing: "Exact"}, 1},
		"a rate":          {policy.Limit{Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 100, Per: "1m"}, Burst: 100}, 1},
		"a response cost": {daily(100, failedLogin), estimate},
		"a slot":          {oneSlot, 0},
		"charge: Always":  {always, 4},
	} {
		run(t, name, []policy.Limit{c.other, daily(1, "", byUser)}, func(s *stage) {
			s.expectStatus("the first request", s.play(post("/"), upload(ann, true)), 200)
			s.expectStatus("the second one", s.play(post("/"), upload(ann, true)), 429)
			s.expectStatus("an invalid one", s.play(post("/"), upload("[]", true)), 400)
			s.expectStatus("a compressed one", s.play(post("/", "content-encoding: br")), 415)
			s.expectUsed(c.want)
		})
	}
}

func TestADenialAtTheBodyLeavesNoRecord(t *testing.T) {
	const byPath = "request.path"
	exact := daily(100, "", byPath)
	exact.Sharing = "Exact"
	unlimited := daily(100, "", byPath)
	unlimited.Overrides = []policy.Override{{When: []string{"true"}, Unlimited: true}}
	for name, other := range map[string]policy.Limit{
		"a quota": daily(100, "", byPath), "an exact quota": exact, "a response cost": daily(100, failedLogin, byPath), "a bill": unlimited,
	} {
		run(t, name, []policy.Limit{other, daily(1, "", byUser)}, func(s *stage) {
			s.expectStatus("the first request", s.play(post("/"), upload(ann, true)), 200)
			before := s.storedBytes()
			s.expectStatus("the second one", s.play(post("/new"), upload(ann, true)), 429)
			if after := s.storedBytes(); after != before {
				s.Errorf("the records have grown from %d to %d bytes", before, after)
			}
		})
	}
}

func (s *stage) storedBytes() int {
	var all []byte
	for part := range record.Parts {
		all = s.options.Frontend.Engine.Records().AppendPart(all, part)
	}
	return len(all)
}

func TestASlotForEachModel(t *testing.T) {
	perModel := oneSlot
	perModel.Key = []string{"request.json['model']"}
	run(t, "", []policy.Limit{perModel}, func(s *stage) {
		one := s.open()
		one.play(post("/"), upload(`{"model": "a"}`, true), respond(false, ":status: 200"))
		s.expectStatus("the same model", s.play(post("/"), upload(`{"model": "a"}`, true)), 429)
		s.expectStatus("another model", s.play(post("/"), upload(`{"model": "b"}`, true)), 200)
		one.leave()
		s.expectStatus("the next request", s.play(post("/"), upload(`{"model": "a"}`, true)), 200)
	})
}

func TestTheHeadersShowTheStrictestLimitOfBothDecisions(t *testing.T) {
	for quota, want := range map[int64]string{2: "X-RateLimit-Limit: 2", 50: "X-RateLimit-Limit: 10"} {
		run(t, want, []policy.Limit{daily(quota, ""), daily(10, failedLogin, byUser)}, func(s *stage) {
			one := s.open()
			defer one.leave()
			one.play(post("/"), upload(ann, true))
			if got := linesOf(one.send(respond(true, ":status: 200")).GetResponseHeaders().GetResponse().GetHeaderMutation()); !slices.Contains(got, want) {
				s.Errorf("the headers are %q", got)
			}
		})
	}
}

func TestAPolicyCountsACallOnce(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, ""), daily(1, "", byUser)}, func(s *stage) {
		records := 0
		s.options.Frontend.Record = func(*request.Request, *request.Answer) { records++ }
		s.play(post("/"), upload(ann, true))
		s.play(post("/"), upload(ann, true))
		s.play(post("/"), upload("{", false))
		var limited int64
		for _, u := range s.options.Frontend.Engine.Inspector().Report().Usage {
			limited += u.LimitedCalls
		}
		if records != 3 || limited != 1 {
			s.Errorf("%d calls are recorded and %d limited, want 3 and 1", records, limited)
		}
	})
}

func TestAStoppingEnforcerAdmitsNothingUnchecked(t *testing.T) {
	for name, first := range map[string]*extprocv3.ProcessingRequest{"an upload": post(chat), "a WebSocket": get("/v1/responses", false, "upgrade: websocket")} {
		run(t, name, []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
			one := s.open()
			one.send(first)
			s.EndStreams()
			if name == "an upload" {
				s.EndAwaitedStreams()
			}
			r, _ := one.Recv()
			s.expectStatus(name, int(r.GetImmediateResponse().GetStatus().GetCode()), 503)
		})
	}
}

func TestARequestReservesItsMaximum(t *testing.T) {
	run(t, "", []policy.Limit{daily(10_000, "usage.output")}, func(s *stage) {
		var got []int
		for range 4 {
			one := s.open()
			defer one.leave()
			got = append(got, one.play(post(chat), upload(`{"max_tokens": 4000}`, true)))
		}
		if !slices.Equal(got, []int{200, 200, 200, 429}) {
			s.Errorf("parallel requests get %v", got)
		}
	})
}

func TestMetricsCountTheRealUsageAndNotTheMaximum(t *testing.T) {
	run(t, "", []policy.Limit{daily(10_000, "usage.total")}, func(s *stage) {
		s.play(post(chat), upload(`{"max_tokens": 4000}`, true), respond(false, ":status: 200", events), download(usage+done, true))
		e := s.options.Frontend.Engine
		if got := e.Inspector().Report().Usage[e.Snapshot().Meters[0].Limit]; got.Admitted != 40 || got.AdmittedCalls != 1 {
			s.Errorf("the usage is %+v, want 40 tokens in one call", got)
		}
	})
}

func TestOneClientDoesNotSetThePriceOfAnother(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total", "request.headers['x-user']")}, func(s *stage) {
		s.play(post(chat, "x-user: large"), upload("{}", true), respond(false, ":status: 200", jsonType), download(`{"usage": {"prompt_tokens": 100000}}`, true))
		s.play(post(chat), upload(`{"stream": true, "max_tokens": 50000}`, true), respond(false, ":status: 200", events), download(strings.Repeat(hello, 300), false))
		all, _ := s.options.Frontend.Balances(&request.Request{Domain: "web", HTTP: &request.HTTP{}})
		if used := all[0].Used; used < 300 || used > 600 {
			s.Errorf("a client that leaves after 300 tokens pays %d", used)
		}
	})
}

func TestABackgroundResponseIsChargedOnce(t *testing.T) {
	ok := respond(false, ":status: 200", jsonType)
	stored := func(id string) *extprocv3.ProcessingRequest {
		return download(fmt.Sprintf(`{"id": %q, "status": "completed", "usage": {"input_tokens": 10, "output_tokens": 30}}`, id), true)
	}
	run(t, "", []policy.Limit{daily(500, "usage.output")}, func(s *stage) {
		s.play(post("/v1/responses"), upload(`{"background": true, "max_output_tokens": 500}`, true), ok, download(`{"id": "r1", "status": "queued", "usage": null}`, true))
		s.expectUsed(500)
		s.expectStatus("a poll", s.play(get("/v1/responses/r1", true), ok, download(`{"id": "r1", "status": "in_progress", "usage": null}`, true)), 200)
		s.play(get("/v1/responses/r0", true), ok, stored("r0"))
		s.expectUsed(500)
		for range 3 {
			s.play(get("/v1/responses/r1", true), ok, stored("r1"))
			s.expectUsed(30)
		}
	})
}

func TestUsageThatIsNotUnderstoodIsReported(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
		var paths []string
		s.options.Frontend.NoteUnread = func(_ uint64, path string) { paths = append(paths, path) }
		ok := respond(false, ":status: 200", jsonType)
		other := download(`{"spent": 5}`, true)
		s.play(post("/generate"), upload("{}", true), ok, other)
		s.play(post("/aborted"), upload("{}", true), ok)
		s.play(post("/failed"), upload("{}", true), respond(false, ":status: 400", jsonType), other)
		s.play(post("/v1/messages/count_tokens"), ok, other)
		s.play(get("/v1/models", true), ok, other)
		if !slices.Equal(paths, []string{"/generate"}) {
			s.Errorf("the reported paths are %q", paths)
		}
	})
}

func TestAWebSocketEndsWithItsBudget(t *testing.T) {
	event, _ := json.Marshal(map[string]any{"type": "response.completed", "response": map[string]any{"usage": map[string]int{"output_tokens": 40}}})
	frame := download(string(append([]byte{0x81, byte(len(event))}, event...)), false)
	run(t, "", []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
		one := s.open()
		one.play(get("/v1/responses", false, "upgrade: websocket"), respond(false, ":status: 101"))
		for i := range 3 {
			if closes := len(forwarded(frame, one.send(frame))) > len(event)+2; closes != (i == 2) {
				s.Errorf("after %d tokens, the socket closes: %v", 40*(i+1), closes)
			}
		}
		s.expectStatus("one more frame", one.play(upload("\x81\x80mask", false)), 429)
		one.leave()
		s.expectUsed(120)
		if strings.Join(s.explained, ", ") != "admitted true, denied false" {
			s.Errorf("the log of denials and the traces get %q", s.explained)
		}
	})
}

func TestOnlyAGetOpensAWebSocket(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
		s.expectStatus("a POST", s.play(post("/v1/responses", "upgrade: websocket"), respond(false, ":status: 101", "upgrade: websocket")), 400)
	})
}
