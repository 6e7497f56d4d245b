package extproc

import (
	"fmt"
	"testing"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
)

func handshake(minor any) *extprocv3.ProcessingRequest {
	return withAttributes(get("/v1/realtime", false, "upgrade: websocket"), map[string]any{versionAttribute: minor})
}

func TestNoVersionOfEnvoyWaitsForAMessageBeforeTheHandshake(t *testing.T) {
	for _, c := range []struct {
		minor      any
		cost, want string
	}{
		{40, "usage.total", "STREAMED SEND NONE"},
		{36, "usage.total", "STREAMED SEND NONE"},
		{39, "usage.total", "NONE SKIP"},
		{39, "response.status == 401 ? 100 : usage.total", "NONE SEND STREAMED"},
		{nil, "usage.total", "NONE SEND STREAMED"},
	} {
		run(t, fmt.Sprint(c.minor), []policy.Limit{daily(100, c.cost)}, func(s *stage) {
			one := s.open()
			defer one.leave()
			mode := one.send(handshake(c.minor)).GetModeOverride()
			got := fmt.Sprint(mode.GetRequestBodyMode(), " ", mode.GetResponseHeaderMode())
			if got != "NONE SKIP" {
				got += " " + one.send(respond(false, ":status: 101")).GetModeOverride().GetRequestBodyMode().String()
			}
			if got != c.want {
				s.Errorf("with the cost %s, the modes are %s, want %s", c.cost, got, c.want)
			}
		})
	}
}

func TestASocketIsChargedWithoutItsHandshake(t *testing.T) {
	const event = `{"type": "response.completed", "response": {"usage": {"output_tokens": 40}}}`
	for name, body := range map[string]string{"a frame": string([]byte{0x81, byte(len(event))}) + event, "an ordinary response": event} {
		run(t, name, []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
			s.play(handshake(39), download("", false), download(body, true))
			s.expectUsed(40)
		})
	}
}

func TestACostFromTrailersAsksForNoMessagesOfASocket(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "response.trailers['grpc-status'] == '16' ? 5 : 0")}, func(s *stage) {
		one := s.open()
		one.send(get("/", false, "upgrade: websocket"))
		if r := one.send(respond(false, ":status: 101")); r.GetModeOverride() != nil {
			s.Errorf("the handshake gets %v", r)
		}
		one.leave()
		s.expectUsed(0)
	})
}
