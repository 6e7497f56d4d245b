package extproc

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// queued opens a stream that may wait for 5 s, and sends its request.
func (s *stage) queued() *stream {
	one := s.open(domainKey, "web", maxWaitKey, "5s")
	_ = one.Send(post("/")) // Recv returns the error
	synctest.Wait()
	return one
}

// expectStatus checks the answer to a request. An admission counts as 200.
func (s *stream) expectStatus(want int) {
	s.Helper()
	r, err := s.Recv()
	if denial := r.GetImmediateResponse(); err != nil || (denial == nil) != (want == http.StatusOK) || denial != nil && int(denial.GetStatus().GetCode()) != want {
		s.Errorf("got %v, %v; want the status %d", r, err, want)
	}
}

func TestARequestWaitsItsTurn(t *testing.T) {
	limits := func() []policy.Limit {
		l := oneSlot
		l.Wait = &policy.Wait{UpTo: "30s", Requests: 1}
		return []policy.Limit{l}
	}
	busy := func(name string, test func(s *stage, first *stream)) {
		run(t, name, limits(), func(s *stage) {
			first := s.open()
			defer first.leave()
			first.send(post("/"))
			test(s, first)
		})
	}
	busy("until the slot returns", func(s *stage, first *stream) {
		second := s.queued()
		defer second.leave()
		time.Sleep(4 * time.Second)
		first.leave()
		s.options.Frontend.Engine.Driver().Tick(s.now(), nil) // as the transport does when a slot returns
		second.expectStatus(http.StatusOK)
	})
	busy("no longer than its hook has declared", func(s *stage, _ *stream) {
		began := time.Now()
		if status := s.status(post("/")); status != http.StatusTooManyRequests || time.Since(began) > 0 {
			s.Errorf("without a declared wait: status %d after %v", status, time.Since(began))
		}
		s.queued().expectStatus(http.StatusTooManyRequests)
		if took := time.Since(began); took < 5*time.Second || took > 5*time.Second+decisionTimeout.Duration() {
			s.Errorf("the request has waited for %v", took)
		}
	})
	busy("or until the enforcer stops", func(s *stage, _ *stream) {
		second := s.queued()
		s.options.Frontend.Runner.Drain()
		if r, err := second.Recv(); !maxwait.IsStopping(err) {
			s.Errorf("got %v, %v; want an error that Envoy retries", r, err)
		}
	})
}

func TestAnInvalidWaitIsReported(t *testing.T) {
	run(t, "no unit", []policy.Limit{oneSlot}, func(s *stage) {
		if _, err := s.open(domainKey, "web", maxWaitKey, "5").Recv(); err == nil || !strings.Contains(strings.Join(s.corrections, ""), `sluice-max-wait is "5": write`) {
			s.Errorf("the error is %v, and the corrections are %q", err, s.corrections)
		}
	})
}
