package extproc

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

const (
	byName   = "request.json['name']"
	formType = "content-type: application/x-www-form-urlencoded"
)

// pass sends the chunks of a form that never ends. It returns what the application gets, and the status of a denial or 200.
func (s *stage) pass(chunks ...string) (got string, status int) {
	s.Helper()
	one := s.open()
	before := len(s.explained)
	defer one.leave()
	one.send(post("/", formType))
	for _, chunk := range chunks {
		m := upload(chunk, false)
		r := one.send(m)
		if denial := r.GetImmediateResponse(); denial != nil {
			return got, int(denial.GetStatus().GetCode())
		}
		got += string(forwarded(m, r))
	}
	if slices.Contains(s.explained[before:], "denied true") { // the client would learn it at the end of the form
		return got, 429
	}
	return got, 200
}

func TestADenialWaitsForTheEndOfTheRequest(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "", byName)}, func(s *stage) {
		s.play(post("/"), upload(padded(0), true))
		for last, want := range map[*extprocv3.ProcessingRequest]int{
			upload(`"}`, true): 429, respond(false, ":status: 200"): 429, upload(strings.Repeat("x", 33<<20), false): 429, upload("x", false): 200,
		} {
			one := s.open()
			one.send(post("/"))
			for _, m := range []*extprocv3.ProcessingRequest{upload(`{"name": "ann", "x": "`, false), upload("x", false)} {
				if r := one.send(m); r.GetRequestBody() == nil || len(forwarded(m, r)) > 0 {
					s.Errorf("the answer to %v is %v", m, r)
				}
			}
			s.expectStatus("the last message", one.play(last), want)
			one.leave()
		}
	})
}

func TestAStoppingEnforcerSendsTheDenialThatWaits(t *testing.T) {
	calls := daily(1, "")
	calls.OnDeny = &policy.OnDeny{Format: policy.JSONRPC, Status: 402}
	run(t, "", []policy.Limit{calls}, func(s *stage) {
		s.play(post("/"), upload("{}", true))
		one := s.open()
		one.play(post("/"), upload(`{"id": 1, `, false))
		s.EndStreams()
		r, _ := one.Recv()
		s.expectStatus("the call", int(r.GetImmediateResponse().GetStatus().GetCode()), 402)
	})
}

func TestTheApplicationGetsNoFieldBeforeItIsCharged(t *testing.T) {
	file := strings.Repeat("x", jsonbody.MaxWithheld)
	for name, c := range map[string]struct {
		key    []string
		chunks []string
		want   string
		status int
		again  int // the status of the same chunks afterwards
	}{
		"an unfinished value":     {[]string{byName}, []string{"x=1&name=a", "nn"}, "x=1&name=", 200, 200},
		"a finished value":        {[]string{byName}, []string{"x=1&name=a", "nn&y="}, "x=1&name=ann&y=", 200, 429},
		"an unfinished repeat":    {[]string{byName}, []string{"name=ann&", "name=bob"}, "name=ann&name=", 200, 429},
		"a finished repeat":       {[]string{byName}, []string{"name=ann&", "name=bo", "b&"}, "name=ann&name=", 200, 429},
		"one of two fields":       {[]string{byName, "request.json['z']"}, []string{"name=ann&", "y=1"}, "name=", 200, 200},
		"a file before the other": {[]string{byName, "request.json['z']"}, []string{"name=ann&y=", file, "&z=1&"}, "name=ann&y=" + file + "&z=", 200, 429},
	} {
		run(t, name, []policy.Limit{daily(1, "", c.key...)}, func(s *stage) {
			if got, status := s.pass(c.chunks...); got != c.want || status != c.status {
				s.Errorf("the application gets %.40q with the status %d, want %.40q and %d", got, status, c.want, c.status)
			}
			got, status := s.pass(c.chunks...)
			if status != c.again || status == 429 && strings.Contains(got, "=a") {
				s.Errorf("the second time it gets %.40q with the status %d, want %d", got, status, c.again)
			}
		})
	}
}

func TestAFormIsNotCutForItsTrailers(t *testing.T) {
	end := &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestTrailers{RequestTrailers: &extprocv3.HttpTrailers{}}}
	run(t, "", []policy.Limit{daily(5, "", byName)}, func(s *stage) {
		s.expectStatus("a value that ends with the body", s.play(post("/", formType), upload("name=ann", false), end), 400)
		s.expectStatus("an earlier value", s.play(post("/", formType), upload("name=ann&x=1", false), end), 200)
	})
}

func TestTheQueryCannotHideAField(t *testing.T) {
	type messages = []*extprocv3.ProcessingRequest
	short := "content-length: 8"
	for name, c := range map[string]struct {
		messages messages
		want     int
	}{
		"a decoy in the form":     {messages{post("/?name=ann", formType, short), upload("Name=bob", true)}, 429},
		"the same value":          {messages{post("/?name=ann", formType, short), upload("name=ann", true)}, 429},
		"no body":                 {messages{get("/?name=ann", true)}, 429},
		"no body, another name":   {messages{get("/?name=bob", true)}, 200},
		"a socket":                {messages{get("/?name=ann", false, "upgrade: websocket")}, 429},
		"a path that is stored":   {messages{get("/v1/files?name=ann", true)}, 429},
		"no body, two names":      {messages{get("/?name=bob&name=ann", true)}, 429},
		"a body that never comes": {messages{post("/?name=ann", formType)}, 429},
		"a decoy in the query":    {messages{post("/?name=bob", formType, short), upload("name=ann", true)}, 429},
	} {
		run(t, name, []policy.Limit{daily(100, ""), daily(1, "", byName)}, func(s *stage) {
			s.expectStatus("the first request", s.play(post("/", formType), upload("name=ann", true)), 200)
			s.expectStatus("the second one", s.play(c.messages...), c.want)
			if c.want == 429 {
				s.expectUsed(1)
			}
		})
	}
}

func TestTheFieldsOfASocketAreUnknownUnlessItsQueryHasThem(t *testing.T) {
	large := daily(1, "")
	large.When = []string{"request.json['model'] == 'large'"}
	run(t, "", []policy.Limit{large, daily(1e6, "usage.total")}, func(s *stage) {
		open := func(query string) int {
			return s.play(get("/v1/realtime?"+query, false, "upgrade: websocket"), respond(false, ":status: 101"), upload("\x89\x80mask", false))
		}
		s.expectStatus("the first socket", open("model=large"), 200)
		s.expectStatus("another model", open("model=small"), 200)
		s.expectStatus("an unknown model", open("x=1"), 429)
	})
}

func TestAStreamThatCannotBeAskedForItsUsagePaysItsMaximum(t *testing.T) {
	for name, request := range map[string][]*extprocv3.ProcessingRequest{
		"gzip":   {post(chat, "content-encoding: gzip"), upload("\x1f\x8b", true)},
		"UTF-16": {post(chat), upload("{\x00}\x00", true)},
	} {
		run(t, name, []policy.Limit{daily(1e6, "usage.output")}, func(s *stage) {
			s.play(append(request, respond(false, ":status: 200", events), download(hello+done, true))...)
			s.expectUsed(1024)
		})
	}
}

func TestACostThatCannotBeReadIsRefused(t *testing.T) {
	pages := daily(100, "int(request.json['pages'])")
	run(t, "enforced", []policy.Limit{pages}, func(s *stage) {
		s.expectStatus("a number as text", s.play(post("/"), upload(`{"pages": "5e1"}`, true)), 400)
		s.expectStatus("a number", s.play(post("/"), upload(`{"pages": 50.0}`, true)), 200)
		s.expectStatus("no number", s.play(post("/"), upload(`{}`, true)), 200)
		s.expectStatus("a negative number", s.play(post("/"), upload(`{"pages": -1}`, true)), 400)
		s.expectStatus("a zero that the application may not see", s.play(post("/"), upload(`{"PAGES": 0}`, true)), 200)
		s.expectUsed(52)
	})
	pages.Mode = policy.Shadow
	run(t, "shadow", []policy.Limit{pages}, func(s *stage) {
		s.expectStatus("a number as text", s.play(post("/"), upload(`{"pages": "5e1"}`, true)), 200)
	})
}

func TestADenialAnswersACallOfJSONRPC(t *testing.T) {
	for name, key := range map[string][]string{"a limit on a field": {"request.json['method']"}, "a plain rate": nil} {
		calls := daily(1, "", key...)
		calls.OnDeny = &policy.OnDeny{Format: policy.JSONRPC, Message: "Slow down."}
		run(t, name, []policy.Limit{calls}, func(s *stage) {
			s.expectStatus("the first call", s.play(post("/"), upload(`{"method": "a", "id": 1}`, true)), 200)
			for rest, want := range map[string]string{`"id": 2}`: "200 2", `"id": "2"}`: `200 "2"`, `"x": 1}`: "429 null"} {
				one := s.open()
				one.play(post("/"), upload(`{"method": "a", `, false))
				denial := one.send(upload(rest, true)).GetImmediateResponse()
				var answer struct {
					ID    json.RawMessage
					Error struct{ Message string }
				}
				err := json.Unmarshal(denial.GetBody(), &answer)
				if got := fmt.Sprintf("%d %s", denial.GetStatus().GetCode(), answer.ID); got != want || answer.Error.Message != "Slow down." {
					s.Errorf("a call with %s gets %s, want %s: %s, %v", rest, got, want, denial.GetBody(), err)
				}
			}
		})
	}
}

func TestASmallRequestHasItsLength(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.total")}, func(s *stage) {
		for body, changes := range map[string]bool{`{"stream": false}`: false, `{"stream": true}`: true} {
			one := s.open()
			m := upload(body, true)
			removed := one.send(post(chat, fmt.Sprint("content-length: ", len(body)))).GetRequestHeaders().GetResponse().GetHeaderMutation().GetRemoveHeaders()
			r := one.send(m)
			var want []string
			if changes {
				want = []string{fmt.Sprint("Content-Length: ", len(forwarded(m, r)))}
			}
			if got := linesOf(r.GetRequestBody().GetResponse().GetHeaderMutation()); len(removed) > 0 || !slices.Equal(got, want) {
				s.Errorf("%s loses %q, and gets %q, want %q", body, removed, got, want)
			}
			one.leave()
		}
	})
}

func TestAShadowBudgetChangesNoRequest(t *testing.T) {
	trial := daily(1e6, "usage.total")
	trial.Mode = policy.Shadow
	run(t, "", []policy.Limit{trial}, func(s *stage) {
		one := s.open()
		defer one.leave()
		headers := one.send(post(chat, "content-length: 100000")).GetRequestHeaders().GetResponse()
		body := one.send(upload(`{"stream": true}`, false)).GetRequestBody().GetResponse()
		if headers != nil || body != nil {
			s.Errorf("the changes are %v and %v", headers, body)
		}
	})
}

func TestAPolicyCanLeaveStreamOptionsAlone(t *testing.T) {
	runPolicy(t, "", policy.Policy{KeepsStreamOptions: true, Limits: []policy.Limit{daily(1e6, "usage.total")}}, func(s *stage) {
		one := s.open()
		defer one.leave()
		removed := one.send(post(chat, "content-length: 100000")).GetRequestHeaders().GetResponse().GetHeaderMutation().GetRemoveHeaders()
		body := one.send(upload(`{"stream": true}`, false)).GetRequestBody().GetResponse()
		if len(removed) > 0 || body != nil {
			s.Errorf("the request loses %q, and its body gets %v", removed, body)
		}
	})
}
