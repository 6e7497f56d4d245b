package shipped

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const failures = "response.status == 401 ? 1 : 0"

func logins() policy.Limit {
	return policy.Limit{Name: "logins", Key: []string{"source.address"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 5, Per: "10m"}}
}

func subjectOf(t *testing.T, l policy.Limit) subject {
	return subjectsOfLimit(t, policy.Policy{Namespace: "shop", Name: "web", Domain: "web"}, l)[0]
}

func TestALimitOnFailuresIsPreciseWithoutSharing(t *testing.T) {
	l := logins()
	l.Cost = failures
	s := subjectOf(t, l)
	st := newStage(t, 1, s.snapshot)
	for _, client := range clients {
		client.play(st.newComparison(s, client.name))
	}
	c := st.newComparison(s, "honest")
	c.response.Status = http.StatusOK
	c.pace(50, 5*limit.Millisecond)
	c.wait(20 * limit.Millisecond)
	c.send(20)
	good := c.pool.admitted // more can pass with the tokens that the first ones return
	if good < 50+5 || c.pool.last.Denied && c.pool.retryAfter() != 1 {
		c.fail("%d good logins pass, and the last gets %+v", good, c.pool.last)
	}
	c.wait(20 * limit.Millisecond)
	c.response.Status = http.StatusUnauthorized
	c.send(20)
	if guesses := c.pool.admitted - good; guesses != 5 {
		c.fail("%d of 20 parallel guesses pass", guesses)
	}
}

func TestAClientThatObeysABanIsNeverDeniedTwiceInARow(t *testing.T) {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	for seed := range 40 * *seeds {
		r := rand.New(rand.NewPCG(seed, 1))
		l := logins()
		l.Algorithm = pick(r, policy.TokenBucket, policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow)
		l.Strict = l.Algorithm == policy.SlidingWindow && r.IntN(2) == 0
		l.Rate = policy.Rate{Requests: pick[int64](r, 1, 2, 5), Per: pick(r, "5s", "40s", "1h")}
		l.Ban = pick(r, "1s", "7s", "10m", "2h")
		l.Sharing = pick(r, "", "", "Exact", "Gossip")
		l.Cost = pick(r, "", "", failures)
		s := subjectOf(t, l)
		c := newStage(t, seed, s.snapshot).newComparison(s, fmt.Sprint(seed, " ", l.Algorithm, l.Strict, l.Rate, l.Ban, " ", l.Sharing, " ", l.Cost))
		for range 3 {
			for !c.pool.last.Denied {
				c.wait(pick(r, 10*limit.Millisecond, 50*limit.Millisecond, s.interval()/3))
				c.send(1)
			}
			told := c.pool.retryAfter()
			c.wait(limit.Span(told) * limit.Second)
			c.send(1)
			if c.pool.last.Denied {
				c.fail("it is denied after Retry-After: %d, now for %v", told, c.pool.last.RetryAfter.Duration())
			}
		}
	}
}

func TestAfterADoubleClickRetryAfterEarnsNoBan(t *testing.T) {
	l := logins()
	l.Rate = policy.Rate{Requests: 1, Per: "3s"}
	l.Sharing = "Exact"
	l.Ban = "1m"
	s := subjectOf(t, l)
	for seed := range uint64(20) {
		c := newStage(t, seed, s.snapshot).newComparison(s, fmt.Sprint("seed ", seed))
		c.send(2)
		if told := c.pool.retryAfter(); c.pool.last.Denied && told < 3 {
			c.fail("Retry-After is %d, and the token returns after 3 s", told)
		}
	}
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }
