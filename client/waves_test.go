package client_test

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/client"
)

const (
	callers  = 1000
	capacity = 1000             // requests per second
	duration = 20 * time.Second // of the measurement
	part     = 100 * time.Millisecond
)

// limited is a service with a limit of capacity requests per second.
type limited struct {
	admits func() (retryAfter string) // "" if a request fits

	mu        sync.Mutex
	began     time.Time
	requests  int
	admitted  int
	attempts  int
	repeated  [duration / part]int
	remaining int
	window    int64
}

// inBucket has a token bucket, and sends a number of seconds.
func (l *limited) inBucket() string {
	now := time.Now().UnixMicro() * capacity / 1e6
	l.remaining = min(capacity/10, l.remaining+int(now-l.window))
	l.window = now
	if l.remaining == 0 {
		return "1"
	}
	l.remaining--
	return ""
}

// inWindow has a new quota each second, and sends the time at which it begins.
func (l *limited) inWindow() string {
	now := time.Now()
	if l.window != now.Unix() {
		l.window = now.Unix()
		l.remaining = capacity
	}
	if l.remaining == 0 {
		return now.Add(time.Second).UTC().Format(http.TimeFormat)
	}
	l.remaining--
	return ""
}

type firstAttempt struct{}

// RoundTrip implements http.RoundTripper.
func (l *limited) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	after := l.admits()
	if at := time.Since(l.began); at >= 0 && at < duration {
		l.attempts++
		if first := r.Context().Value(firstAttempt{}).(*bool); *first {
			*first = false
			l.requests++
		} else {
			l.repeated[at/part]++
		}
		if after == "" {
			l.admitted++
		}
	}
	if after != "" {
		return answer(http.StatusTooManyRequests, "Retry-After", after), nil
	}
	return answer(http.StatusOK), nil
}

// run lets all callers use the service.
func (l *limited) run(t *testing.T, r *client.Retrier) {
	const warmUp = 5 * time.Second
	l.began = time.Now().Add(warmUp)
	web := r.Transport(l)
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			time.Sleep(rand.N(part))
			for ; time.Since(l.began) < duration; time.Sleep(part) {
				first := true
				req, err := http.NewRequestWithContext(context.WithValue(t.Context(), firstAttempt{}, &first), http.MethodGet, "http://shop.example/", nil)
				if err != nil {
					t.Error(err)
					return
				}
				if resp, err := web.RoundTrip(req); err != nil {
					t.Error(err)
				} else {
					_ = resp.Body.Close()
				}
			}
		})
	}
	all.Wait()
}

// wave returns the highest number of repeated calls in 100 ms, as a multiple of the average.
func (l *limited) wave() float64 {
	most := 0
	sum := 0
	for _, n := range l.repeated {
		most = max(most, n)
		sum += n
	}
	return float64(most*len(l.repeated)) / float64(max(1, sum))
}

// 1,000 callers want ten times what a service can do. They use all of its capacity, repeat few calls,
// and repeat them at different times.
func TestCallersOfAThrottledService(t *testing.T) {
	for name, admits := range map[string]func(*limited) string{"a token bucket": (*limited).inBucket, "a fixed window": (*limited).inWindow} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &limited{}
				l.admits = func() string { return admits(l) }
				l.run(t, client.NewRetrier(client.RetryOptions{}))
				used := float64(l.admitted) / (capacity * duration.Seconds())
				t.Logf("%d requests, %d attempts, %.1f %% of the capacity used, at most %.1f times the average repeated", l.requests, l.attempts, 100*used, l.wave())
				if l.wave() > 2 || l.attempts*10 > l.requests*13 || used < 0.95 {
					t.Error("want at most 1.3 attempts for each request, 2 times the average, and 95 % of the capacity")
				}
			})
		})
	}
}

// Without jitter, the callers return together when the next window begins. The service above would
// then see waves, so the test above can fail.
func TestWavesWithoutJitter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &limited{}
		l.admits = l.inWindow
		r := client.NewRetrier(client.RetryOptions{})
		r.WithoutJitter()
		l.run(t, r)
		t.Logf("at most %.1f times the average repeated", l.wave())
		if l.wave() < 4 {
			t.Error("want waves of at least 4 times the average")
		}
	})
}
