package main

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// traffic has the requests of one client as an open loop: the client sends at a constant rate
// and does not wait for answers.
type traffic struct {
	domain, apiKey string
	perSecond      int
	length         time.Duration
	share          []int // requests out of 100 to each enforcer
}

// tally counts the answers of one enforcer.
type tally struct{ admitted, limited, failed int }

func (t tally) total() int { return t.admitted + t.limited + t.failed }

// send sends the requests, and returns a tally for each enforcer.
func (t traffic) send(ctx context.Context, pool program.Pool) ([]tally, error) {
	client := &http.Client{Timeout: wait.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	defer client.CloseIdleConnections()

	var (
		mu      sync.Mutex
		tallies = make([]tally, len(pool))
		asked   sync.WaitGroup
	)
	total := int(t.length.Seconds() * float64(t.perSecond))
	gap := time.Second / time.Duration(t.perSecond)
	began := time.Now()
	for i := range total {
		if err := launch.SleepUntil(ctx, began.Add(time.Duration(i)*gap)); err != nil {
			return nil, err
		}
		to := t.pick(i)
		asked.Go(func() {
			code, err := launch.Ask(ctx, pool[to], client, t.domain, t.apiKey)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil && code == http.StatusOK:
				tallies[to].admitted++
			case err == nil && code == http.StatusTooManyRequests:
				tallies[to].limited++
			default:
				tallies[to].failed++
			}
		})
	}
	asked.Wait()
	return tallies, nil
}

// pick selects the enforcer for request i by the shares. Multiplying by 37, which has no common
// factor with 100, mixes the order without random numbers.
func (t traffic) pick(i int) int {
	at := i * 37 % 100
	for e, share := range t.share {
		if at < share {
			return e
		}
		at -= share
	}
	return len(t.share) - 1
}

// sum returns the total of all tallies.
func sum(all []tally) (total tally) {
	for _, t := range all {
		total.admitted += t.admitted
		total.limited += t.limited
		total.failed += t.failed
	}
	return total
}
