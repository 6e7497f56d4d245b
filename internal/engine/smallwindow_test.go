package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// eachSmallWindow runs a test on a pool of three for some small sliding windows. Those above a minute have records.
func eachSmallWindow(t *testing.T, sharing policy.Sharing, test func(t *testing.T, p *livePool, requests int64, per limit.Span)) {
	for _, c := range []struct{ requests, seconds int64 }{{1, 1}, {3, 10}, {5, 60}, {30, 60}, {1, 61}, {3, 61}, {5, 61}, {30, 61}} {
		t.Run(fmt.Sprintf("%v/%d per %ds", sharing, c.requests, c.seconds), func(t *testing.T) {
			per := limit.Span(c.seconds) * limit.Second
			if per > limit.Minute && c.requests != 5 {
				suite.Part(t, suite.Long) // it simulates minutes
			}
			for seed := range *pacedSeeds {
				test(t, newLivePool(t, seed, countedBy(t, policy.SlidingWindow, sharing, c.requests, per)), c.requests, per)
			}
		})
	}
}

func TestASmallSlidingWindowAdmitsSteadyClients(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		eachSmallWindow(t, sharing, func(t *testing.T, p *livePool, requests int64, per limit.Span) {
			calls := p.callSteadily(18, per*100/90/limit.Span(requests))
			p.Run(max(5*per, limit.Minute))
			if calls.denied > 0 || calls.admitted == 0 {
				t.Errorf("clients at 90 %% got %+v", *calls)
			}
		})
	}
}

// A hand-over loses the times of use, which must not let a token return early.
func TestASmallExactWindowKeepsItsBoundInARollout(t *testing.T) {
	eachSmallWindow(t, policy.Exact, func(t *testing.T, p *livePool, requests int64, per limit.Span) {
		most := int(2*requests - 1)
		for i := range 12 {
			var admitted []limit.Instant
			note := func(a *request.Answer, _ limit.Span) {
				if a.Outcome != request.Admitted {
					return
				}
				admitted = append(admitted, p.Now())
				if first := len(admitted) - 1 - most; first >= 0 && p.Now().Sub(admitted[first]) < per {
					t.Errorf("client %d got more than %d requests in %v", i, most, p.Now().Sub(admitted[first]).Duration())
				}
			}
			p.Every(p.Now().Add(p.upTo(per)), per/97, func() bool {
				p.askAndWait(p.serving[p.Rand().IntN(len(p.serving))], client(fmt.Sprint("greedy", i)), note)
				return true
			})
		}
		p.Run(per + p.upTo(per))
		p.rollOut()
		p.Run(per * 3 / 2)
	})
}

// With their times, several tokens can return at once. Nodes must not each admit them, period after period.
func TestASmallGossipWindowKeepsItsBound(t *testing.T) {
	const clients, periods = 3, 8
	eachSmallWindow(t, policy.Gossip, func(t *testing.T, p *livePool, requests int64, per limit.Span) {
		p.Run(per - limit.Span(p.Now())%per)
		calls := p.callSteadily(clients, 23*limit.Millisecond)
		p.Run(periods * per)
		most := clients * (periods*requests*102/100 + int64(len(p.serving)))
		t.Logf("%d requests were admitted, and the bound is %d", calls.admitted, most)
		if int64(calls.admitted) > most {
			t.Error("greedy clients have exceeded the bound")
		}
	})
}
