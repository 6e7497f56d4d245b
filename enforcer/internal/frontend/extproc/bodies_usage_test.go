package extproc

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/policy"
)

func TestCountingTokensNeedsNoBudget(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "usage.total")}, func(s *stage) {
		ok := respond(false, ":status: 200", jsonType)
		generated := download(`{"usage": {"output_tokens": 60}}`, true)
		s.play(post("/v1/messages/count_tokens"), ok, generated) // a server that runs its model for any path
		s.expectUsed(60)
		s.play(post(chat), upload("{}", true), ok, generated)
		s.expectStatus("a completion", s.play(post(chat)), 429)
		s.expectStatus("counting", s.play(post("/v1/messages/count_tokens"), ok, download(`{"input_tokens": 7}`, true)), 200)
		s.expectUsed(120)
	})
}

func TestALoneTotalIsChargedAsReported(t *testing.T) {
	padding := strings.Repeat("word ", 9000)
	for _, cost := range []string{"usage.total", "usage.output", "usage.input"} {
		run(t, cost, []policy.Limit{daily(1e6, cost)}, func(s *stage) {
			s.play(post(chat), upload(`{"prompt": "`+padding+`"}`, true),
				respond(false, ":status: 200", jsonType), download(`{"usage": {"total_tokens": 7000}}`, true))
			s.expectUsed(7000)
		})
	}
}
