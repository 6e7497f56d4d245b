package extproc

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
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

const longAnswer = `{"max_tokens": 4000}`

// fail plays Envoy's own answer to a request whose connection to the server was reset.
func (s *stream) fail(reason string) {
	s.Helper()
	text := "upstream connect error or disconnect/reset before headers. reset reason: " + reason
	s.play(respond(false, ":status: 503"), download(text, true))
}

// The pauses of this test pass in virtual time.
func TestAClosedConnectionIsFreeOnlyRightAfterTheCall(t *testing.T) {
	type part struct {
		text  string
		pause time.Duration // after it
	}
	const closed = "connection termination"
	for name, c := range map[string]struct {
		parts  []part
		reason string
		want   limit.Amount
	}{
		"at once":                 {[]part{{longAnswer, 0}}, closed, 0},
		"after a second":          {[]part{{longAnswer, time.Second}}, closed, 0},
		"later":                   {[]part{{longAnswer, 1100 * time.Millisecond}}, closed, 4000},
		"another reset":           {[]part{{longAnswer, 0}}, "remote reset", 4000},
		"after a slow upload":     {[]part{{longAnswer[:5], 3 * time.Second}, {longAnswer[5:], 0}}, closed, 0},
		"after trailing spaces":   {[]part{{longAnswer, 3 * time.Second}, {" ", 0}}, closed, 4000},
		"after a slow other body": {[]part{{"sound", 3 * time.Second}, {"sound", 0}}, closed, 0},
	} {
		run(t, name, []policy.Limit{daily(1e6, "usage.output")}, func(s *stage) {
			one := s.open()
			defer one.leave()
			one.play(post(chat))
			for i, p := range c.parts {
				one.play(upload(p.text, i == len(c.parts)-1))
				time.Sleep(p.pause)
			}
			one.fail(c.reason)
			s.expectUsed(c.want)
		})
	}
}

func TestAClosedConnectionIsFreeAfterAWaitInAQueue(t *testing.T) {
	queue := oneSlot
	queue.Wait = &policy.Wait{UpTo: "30s", Requests: 1}
	run(t, "", []policy.Limit{daily(1e6, "usage.output"), queue}, func(s *stage) {
		first := s.open()
		defer first.leave()
		first.play(post(chat), upload(longAnswer, true))
		second := s.queued()
		defer second.leave()
		time.Sleep(4 * time.Second)
		first.play(respond(true, ":status: 400"))
		synctest.Wait()
		s.options.Frontend.Engine.Driver().Tick(s.now(), nil) // as the transport does when a slot returns
		second.expectStatus(200)
		second.play(upload(longAnswer, true))
		second.fail("connection termination")
		s.expectUsed(0)
	})
}
