package extproc

import (
	"fmt"
	"net/http"
	"testing"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
)

func slotOfEachPath(keepAbandoned string) policy.Limit {
	return policy.Limit{Key: []string{"request.path"}, InFlight: &policy.InFlight{Requests: 1, Timeout: "1m", KeepAbandoned: keepAbandoned}}
}

func TestWhichRequestsKeepTheirSlots(t *testing.T) {
	const fromApp = "x-envoy-upstream-service-time: 5"
	for name, c := range map[string]struct {
		response []string
		keeps    bool
	}{
		"the client leaves":         {keeps: true},
		"Envoy times out":           {[]string{":status: 504"}, true},
		"the same with gRPC":        {[]string{":status: 200", "grpc-message: upstream request timeout"}, true},
		"the response has begun":    {response: []string{":status: 200", fromApp}},
		"the application's 504":     {response: []string{":status: 504", fromApp}},
		"the connection is refused": {response: []string{":status: 503"}},
	} {
		for _, field := range []string{"30s", ""} {
			run(t, fmt.Sprintf("%s, with %q", name, field), []policy.Limit{slotOfEachPath(field)}, func(s *stage) {
				first := s.open()
				seesResponse := first.send(post("/")).GetModeOverride().GetResponseHeaderMode() == filterv3.ProcessingMode_SEND
				if seesResponse && c.response != nil {
					first.send(respond(false, c.response...))
				}
				first.leave()
				if kept := s.status(post("/")) != http.StatusOK; kept != (c.keeps && field != "") {
					s.Errorf("the slot is kept: %v", kept)
				}
				if s.status(post("/other")) != http.StatusOK {
					s.Error("another client is denied")
				}
			})
		}
	}
}

func TestARequestThatIsDeniedByItsBodyKeepsNoSlot(t *testing.T) {
	run(t, "too costly", []policy.Limit{slotOfEachPath("30s"), daily(1, "int(request.json['n'])")}, func(s *stage) {
		headers := post("/", "content-type: application/json")
		first := s.open()
		first.send(headers)
		if first.send(upload(`{"n": 2}`, true)).GetImmediateResponse() == nil {
			s.Fatal("the request is admitted")
		}
		first.leave()
		if s.status(headers) != http.StatusOK {
			s.Error("the slot is kept")
		}
	})
}
