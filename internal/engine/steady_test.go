package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const strictSliding = "StrictWindow"

// countedBy returns a policy with one limit. The algorithm may also be strictSliding.
func countedBy(t testing.TB, algorithm string, sharing policy.Sharing, requests int64, per limit.Span) *policy.Snapshot {
	l := perClient("client", requests, fmt.Sprintf("%ds", per/limit.Second), 0)
	l.Sharing = sharing.String()
	l.Algorithm = algorithm
	if algorithm == strictSliding {
		l.Algorithm = policy.SlidingWindow
		l.Strict = true
	}
	return compile(t, l)
}

// steadyCalls counts the calls of steady clients.
type steadyCalls struct{ admitted, denied int }

// callSteadily starts clients that each call once in every gap: at one node, at all in turn, or at random ones.
func (p *livePool) callSteadily(clients int, gap limit.Span) *steadyCalls {
	calls := &steadyCalls{}
	for i := range clients {
		node := i / 3
		p.Every(p.Now().Add(p.upTo(gap)), gap, func() bool {
			node += []int{0, 1, p.Rand().IntN(3)}[i%3]
			p.askAndWait(p.serving[node%len(p.serving)], client(fmt.Sprint("steady", i)), func(a *request.Answer, _ limit.Span) {
				if a.Outcome == request.Admitted {
					calls.admitted++
				} else {
					calls.denied++
				}
			})
			return true
		})
	}
	return calls
}

// eachAlgorithmChange runs a test on a pool of three for each change of algorithm. Strict windows and periods above a minute have
// records, so some of these changes also move the usage.
func eachAlgorithmChange(t *testing.T, requests int64, test func(t *testing.T, p *livePool, per limit.Span, next *policy.Snapshot)) {
	algorithms := []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow, strictSliding}
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		for _, per := range []limit.Span{20 * limit.Second, 61 * limit.Second} {
			for pair := range len(algorithms) * len(algorithms) {
				from := algorithms[pair/len(algorithms)]
				to := algorithms[pair%len(algorithms)]
				if from == to {
					continue
				}
				t.Run(fmt.Sprintf("%v/%v/%s to %s", sharing, per.Duration(), from, to), func(t *testing.T) {
					if per > limit.Minute {
						suite.Part(t, suite.Long) // it simulates minutes
					}
					for seed := range *pacedSeeds {
						p := newLivePool(t, seed<<4+uint64(pair), countedBy(t, from, sharing, requests, per))
						test(t, p, per, countedBy(t, to, sharing, requests, per))
					}
				})
			}
		}
	}
}

func TestAPoolChangesTheAlgorithmOfSteadyClients(t *testing.T) {
	const requests = 30
	eachAlgorithmChange(t, requests, func(t *testing.T, p *livePool, per limit.Span, next *policy.Snapshot) {
		calls := p.callSteadily(9, per*100/90/requests)
		p.Run(per + p.upTo(per))
		p.changePolicy(next)
		p.Run(per * 3 / 2)
		if calls.denied > 0 || calls.admitted == 0 {
			t.Errorf("clients at 90 %% got %+v", *calls)
		}
	})
}

func TestAPoolChangesTheAlgorithmOfGreedyClients(t *testing.T) {
	const clients, requests = 9, 10
	eachAlgorithmChange(t, requests, func(t *testing.T, p *livePool, per limit.Span, next *policy.Snapshot) {
		p.Run(per - limit.Span(p.Now())%per + p.upTo(per/2)) // no fixed window ends during the test
		calls := p.callSteadily(clients, 100*limit.Millisecond)
		p.Run(2 * limit.Second)
		p.changePolicy(next)
		p.Run(limit.Second)
		most := clients * (requests + 1) // a bucket refills one token
		if next.Meters[0].Params.Algorithm() == decide.Sliding {
			most += clients // its estimate can return the next one early
		}
		if m := &next.Meters[0]; m.Sharing == policy.Gossip && m.Params.Algorithm() == decide.Strict && per <= limit.Minute {
			most += clients / 2 // the limit gains records, so nodes with different policies can both admit that token
		}
		if calls.admitted > most {
			t.Errorf("%d requests were admitted, want at most %d", calls.admitted, most)
		}
	})
}

// A checkpoint of a sliding window loses its times on the way to another node.
func TestAPoolMakesASmallWindowStrictUnderSteadyClients(t *testing.T) {
	const requests, per = 3, 15 * limit.Second
	for seed := range uint64(4) {
		p := newLivePool(t, seed, countedBy(t, policy.SlidingWindow, policy.Gossip, requests, per))
		calls := p.callSteadily(18, per*100/88/requests)
		p.Run(2*per + p.upTo(per))
		p.changePolicy(countedBy(t, strictSliding, policy.Gossip, requests, per))
		p.Run(2 * per)
		if calls.denied > 0 {
			t.Errorf("seed %d: clients at 88 %% got %+v", seed, *calls)
		}
	}
}
