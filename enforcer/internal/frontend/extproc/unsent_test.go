package extproc

import (
	"slices"
	"testing"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
)

const none, streamed = filterv3.ProcessingMode_NONE, filterv3.ProcessingMode_STREAMED

// withModes adds the body modes of a filter to its first message.
func withModes(m *extprocv3.ProcessingRequest, request, response filterv3.ProcessingMode_BodySendMode) *extprocv3.ProcessingRequest {
	m.ProtocolConfig = &extprocv3.ProtocolConfiguration{RequestBodyMode: request, ResponseBodyMode: response}
	return m
}

func TestAStreamShowsWhetherEnvoySendsBodies(t *testing.T) {
	type messages = []*extprocv3.ProcessingRequest
	users := daily(1, "", byUser)
	budget := daily(1e6, "usage.total")
	ok := respond(false, ":status: 200", jsonType)
	body := upload(ann, true)
	sent := []bool{true}
	unsent := []bool{false}
	for name, c := range map[string]struct {
		limit    policy.Limit
		messages messages
		want     []bool
	}{
		"a request's body":             {users, messages{post("/"), body}, sent},
		"only request headers":         {users, messages{post("/")}, unsent},
		"only headers":                 {users, messages{post("/"), ok}, unsent},
		"no body to send":              {users, messages{get("/?user.name=ann", true)}, nil},
		"a fixed mode, and an abort":   {users, messages{withModes(post("/"), streamed, streamed)}, nil},
		"a fixed mode, and an answer":  {users, messages{withModes(post("/"), streamed, streamed), ok}, nil},
		"no limit reads a body":        {oneSlot, messages{post("/"), ok}, nil},
		"a budget without bodies":      {budget, messages{post(chat), ok}, unsent},
		"overrides, and an abort":      {budget, messages{post(chat), body, ok}, sent},
		"both modes are fixed":         {budget, messages{withModes(post(chat), streamed, streamed), body, ok, download("{}", true)}, sent},
		"both are fixed, and an abort": {budget, messages{withModes(post(chat), streamed, streamed), body, ok}, nil},
		"only the request's is fixed":  {budget, messages{withModes(post(chat), streamed, none), body, ok}, unsent},
		"only the response's is fixed": {budget, messages{withModes(post(chat), none, streamed), ok, download("{}", true)}, unsent},
		"an empty response":            {budget, messages{withModes(post(chat), streamed, none), body, respond(true, ":status: 204")}, nil},
		"a silent socket":              {budget, messages{get("/v1/realtime", false, "upgrade: websocket")}, nil},
	} {
		run(t, name, []policy.Limit{c.limit}, func(s *stage) {
			s.play(c.messages...)
			if !slices.Equal(s.sentBodies, c.want) {
				s.Errorf("the reports are %v, want %v", s.sentBodies, c.want)
			}
		})
	}
}

// A filter with a fixed mode may ignore the request to buffer a short body, and then forwards each part at once.
func TestAFilterThatStreamsIsNotTrustedToHoldARequest(t *testing.T) {
	const length = "content-length: 100"
	run(t, "", []policy.Limit{daily(1, "", byUser)}, func(s *stage) {
		s.play(post("/"), upload(ann, true))
		s.expectStatus("a field in the query", s.play(withModes(post("/?user.name=ann", length), streamed, streamed)), 429)
		one := s.open()
		defer one.leave()
		one.play(withModes(post("/", length), streamed, streamed))
		r := one.send(upload(ann[:len(ann)-1], false))
		if r.GetRequestBody().GetResponse().GetBodyMutation() == nil {
			s.Errorf("the field of a denied request is forwarded: %v", r)
		}
	})
}
