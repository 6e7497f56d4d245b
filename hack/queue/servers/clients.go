package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	runTime, warmUp = 45 * time.Second, 5 * time.Second // longer than keepAbandoned, so that kept slots return

	modestGap      = 500 * time.Millisecond
	modestWork     = 200 * time.Millisecond
	modestTimeout  = 5 * time.Second
	modestRequests = int((runTime - warmUp) / modestGap)

	retryAfter = 500 * time.Millisecond // the first pause of common SDKs
)

var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// run is a scenario whose programs are ready.
type run struct {
	*scenario
	address string       // for clients
	ledger  string       // path of the server's count
	answers atomic.Int64 // of the modest client
	failure atomic.Value // the text of its last error
}

// play returns when the last modest request has ended.
func (r *run) play(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var flood, modest sync.WaitGroup
	for worker := range r.flood.keys * r.flood.workers {
		flood.Go(func() { r.keepSending(ctx, worker) })
	}
	for i := range modestRequests {
		modest.Go(func() {
			sleep(ctx, warmUp+time.Duration(i)*modestGap)
			if err := r.send(ctx, "job", "modest", modestWork, modestTimeout); err != nil {
				r.failure.Store(err.Error())
				return
			}
			r.answers.Add(1)
		})
	}
	modest.Wait()
	stop()
	flood.Wait()
}

func (r *run) keepSending(ctx context.Context, worker int) {
	random := rand.New(rand.NewPCG(1, uint64(worker)))
	route := "job"
	if r.flood.streams {
		route = "stream"
	}
	sleep(ctx, time.Duration(random.Int64N(int64(warmUp))))
	for ctx.Err() == nil {
		work := r.flood.work*3/4 + time.Duration(random.Int64N(int64(r.flood.work/2)))
		if r.send(ctx, route, fmt.Sprint("key", worker%r.flood.keys), work, r.flood.timeout) != nil {
			sleep(ctx, retryAfter)
		}
	}
}

// send returns nil if a request gets its whole answer in time.
func (r *run) send(ctx context.Context, route, key string, work, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/%s/%s/%f", r.address, route, key, work.Seconds()), http.NoBody)
	if err != nil {
		return err
	}
	req.Header.Set("X-Api-Key", key)
	resp, err := httpClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %s", resp.StatusCode, body)
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
