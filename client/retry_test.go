package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluice-dev/sluice/client"
)

// service is an HTTP service without a network.
type service func(*http.Request) *http.Response

// RoundTrip implements http.RoundTripper. A nil response is a failed connection.
func (s service) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer r.Body.Close()
	}
	if resp := s(r); resp != nil {
		return resp, nil
	}
	return nil, errors.New("connection refused")
}

func answer(code int, fields ...string) *http.Response {
	resp := &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("body"))}
	for i := 0; i < len(fields); i += 2 {
		resp.Header.Set(fields[i], fields[i+1])
	}
	return resp
}

// A service denies or fails the first call, and answers the second one.
func TestWhatIsRepeated(t *testing.T) {
	key := []string{"Idempotency-Key", "1"}
	for name, c := range map[string]struct {
		method string
		fields []string
		code   int    // of the first answer; 0 is a lost connection
		after  string // its Retry-After
		want   int    // attempts
	}{
		"a denied GET":                     {http.MethodGet, nil, 429, "", 2},
		"a denied POST was not processed":  {http.MethodPost, nil, 429, "", 2},
		"a failed GET":                     {http.MethodGet, nil, 502, "", 2},
		"a failed POST may have succeeded": {http.MethodPost, nil, 502, "", 1},
		"a failed POST with a key":         {http.MethodPost, key, 502, "", 2},
		"a lost connection":                {http.MethodDelete, nil, 0, "", 2},
		"a lost connection of a POST":      {http.MethodPost, nil, 0, "", 1},
		"an overloaded service":            {http.MethodGet, nil, 503, "1", 2},
		"a wrong request":                  {http.MethodGet, nil, 400, "", 1},
		"not implemented":                  {http.MethodGet, nil, 501, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				attempts := 0
				transport := client.NewRetrier(client.RetryOptions{}).Transport(service(func(r *http.Request) *http.Response {
					attempts++
					if body, _ := io.ReadAll(r.Body); string(body) != "order" {
						t.Errorf("attempt %d has the body %q", attempts, body)
					}
					switch {
					case attempts > 1:
						return answer(200)
					case c.code == 0:
						return nil
					}
					return answer(c.code, "Retry-After", c.after)
				}))
				req, err := http.NewRequestWithContext(t.Context(), c.method, "http://shop.example/", strings.NewReader("order"))
				if err != nil {
					t.Fatal(err)
				}
				for i := 0; i < len(c.fields); i += 2 {
					req.Header.Set(c.fields[i], c.fields[i+1])
				}
				resp, err := transport.RoundTrip(req)
				if err == nil {
					_ = resp.Body.Close()
				}
				if attempts != c.want || (c.want == 2) != (err == nil && resp.StatusCode == 200) {
					t.Errorf("%d attempts, %v, %v; want %d", attempts, resp, err, c.want)
				}
			})
		})
	}
}

// The caller waits at least as long as the service says, and not beyond its deadline.
func TestHowLongACallerWaits(t *testing.T) {
	for name, c := range map[string]struct {
		fields []string
		least  time.Duration
		most   time.Duration
	}{
		"a time in seconds":       {[]string{"Retry-After", "3"}, 3 * time.Second, 6 * time.Second},
		"a date":                  {[]string{"Retry-After", "Sat, 01 Jan 2000 00:00:05 GMT"}, 5 * time.Second, 10 * time.Second},
		"an exhausted quota":      {[]string{"RateLimit", `"shop/a";r=5;t=60, "shop/b";r=0;t=7`}, 7 * time.Second, 14 * time.Second},
		"a newer draft":           {[]string{"RateLimit", `"shop/b";a=0;w=7`}, 7 * time.Second, 14 * time.Second},
		"nothing":                 {nil, 0, 100 * time.Millisecond},
		"an unreadable field":     {[]string{"Retry-After", "soon", "RateLimit", `"`}, 0, 100 * time.Millisecond},
		"longer than the caller":  {[]string{"Retry-After", "20"}, 0, 0},
		"more than any caller":    {[]string{"Retry-After", "99999999999999999999"}, 0, 100 * time.Millisecond},
		"a date that lies behind": {[]string{"Retry-After", "Fri, 31 Dec 1999 00:00:00 GMT"}, 0, 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				began := time.Now()
				attempts := 0
				transport := client.NewRetrier(client.RetryOptions{}).Transport(service(func(*http.Request) *http.Response {
					attempts++
					if attempts == 1 {
						return answer(429, c.fields...)
					}
					return answer(200)
				}))
				req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://shop.example/", nil)
				if err != nil {
					t.Fatal(err)
				}
				resp, err := transport.RoundTrip(req)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				if took := time.Since(began); took < c.least || took > c.most {
					t.Errorf("the caller got %s after %v, want %v to %v", resp.Status, took, c.least, c.most)
				}
			})
		})
	}
}

// While a service fails, callers get an error at once. They use it again when it works.
func TestCircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		works := false
		web := http.Client{Transport: client.NewRetrier(client.RetryOptions{}).Transport(service(func(*http.Request) *http.Response {
			attempts++
			if works {
				return answer(200)
			}
			return answer(500)
		}))}
		get := func() error {
			resp, err := web.Get("http://shop.example/")
			if err == nil {
				_ = resp.Body.Close()
			}
			return err
		}
		for range 100 {
			_ = get()
		}
		if err := get(); !errors.Is(err, client.ErrOpen) || attempts > 40 {
			t.Errorf("%v after %d attempts, want ErrOpen after about 20", err, attempts)
		}
		works = true
		time.Sleep(2 * time.Second)
		for range 10 {
			if err := get(); err != nil {
				t.Errorf("the service works again: %v", err)
			}
		}
	})
}

// statusOf sends a request without a body, and returns the status of the answer, or 0 after an error.
func statusOf(ctx context.Context, transport http.RoundTripper, method string) int {
	req, _ := http.NewRequestWithContext(ctx, method, "http://shop.example/", nil)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// A POST without a deadline or an idempotency key always gets the same answer.
func TestHeadersThatDecideAboutRepeating(t *testing.T) {
	for name, c := range map[string]struct {
		code     int
		fields   []string
		attempts int
	}{
		"403 with a time":          {403, []string{"Retry-After", "1"}, 4},
		"403 with nothing left":    {403, []string{"X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "1"}, 4},
		"403 without a time":       {403, []string{"X-RateLimit-Remaining", "9", "X-RateLimit-Reset", "1"}, 1},
		"Stripe says yes":          {409, []string{"Stripe-Should-Retry", "true"}, 4},
		"Stripe says no":           {429, []string{"Stripe-Should-Retry", "false"}, 1},
		"OpenAI says yes":          {500, []string{"X-Should-Retry", "true"}, 4},
		"OpenAI says no":           {429, []string{"X-Should-Retry", "false"}, 1},
		"a success is never again": {200, []string{"X-Should-Retry", "true"}, 1},
		"MaxWait":                  {429, []string{"Retry-After", "60"}, 4},
		"more than MaxWait":        {429, []string{"Retry-After", "86400"}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			got := statusOf(t.Context(), client.NewRetrier(client.RetryOptions{}).Transport(service(func(*http.Request) *http.Response {
				attempts++
				return answer(c.code, c.fields...)
			})), http.MethodPost)
			if got != c.code || attempts != c.attempts {
				t.Errorf("%s: %d after %d attempts, want %d attempts", name, got, attempts, c.attempts)
			}
		})
	}
}

// The random part of a pause never costs a call whose time fits into its deadline, even beyond MaxWait.
func TestPauseFitsTheDeadline(t *testing.T) {
	for range 40 {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 401*time.Second)
			defer cancel()
			began := time.Now()
			if got := statusOf(ctx, client.NewRetrier(client.RetryOptions{}).Transport(service(func(*http.Request) *http.Response {
				if time.Since(began) < 400*time.Second {
					return answer(429, "Retry-After", "400")
				}
				return answer(200)
			})), http.MethodGet); got != 200 {
				t.Errorf("%d after %v", got, time.Since(began))
			}
		})
	}
}

// 100 calls begin together, and the service admits 20 a second. They may use the whole budget that they
// have earned, and calls that ended earlier add nothing to it.
func TestBudgetOfABurst(t *testing.T) {
	for budget, want := range map[float64]struct{ leastAdmitted, mostAttempts int32 }{0.2: {40, 130}, 5: {100, 600}} {
		synctest.Test(t, func(t *testing.T) {
			limit := rate.NewLimiter(rate.Inf, 20)
			var attempts, admitted atomic.Int32
			transport := client.NewRetrier(client.RetryOptions{Budget: budget, Attempts: 10}).Transport(service(func(*http.Request) *http.Response {
				attempts.Add(1)
				time.Sleep(10 * time.Millisecond)
				if !limit.Allow() {
					return answer(429, "Retry-After", "1")
				}
				return answer(200)
			}))
			for range 1000 {
				statusOf(t.Context(), transport, http.MethodGet)
			}
			attempts.Store(0)
			limit = rate.NewLimiter(20, 20)
			var all sync.WaitGroup
			for range 100 {
				all.Go(func() {
					if statusOf(t.Context(), transport, http.MethodGet) == 200 {
						admitted.Add(1)
					}
				})
			}
			all.Wait()
			if admitted.Load() < want.leastAdmitted || attempts.Load() > want.mostAttempts {
				t.Errorf("budget %v: %d admitted with %d attempts, want %+v", budget, admitted.Load(), attempts.Load(), want)
			}
		})
	}
}

// The doubled backoff does not overflow.
func TestManyAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		attempts := 0
		statusOf(t.Context(), client.NewRetrier(client.RetryOptions{Attempts: 100, Budget: 100}).Transport(service(func(*http.Request) *http.Response {
			attempts++
			return answer(429)
		})), http.MethodGet)
		if took := time.Since(began); attempts != 100 || took < 300*time.Second || took > 1000*time.Second {
			t.Errorf("%d attempts in %v, want 100 with pauses of about 5 s", attempts, took)
		}
	})
}

func TestOneCallTriesAServiceThatFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		transport := client.NewRetrier(client.RetryOptions{}).Transport(service(func(*http.Request) *http.Response {
			attempts.Add(1)
			time.Sleep(time.Millisecond)
			return answer(500)
		}))
		for statusOf(t.Context(), transport, http.MethodPost) != 0 {
			attempts.Store(0)
		}
		time.Sleep(2 * time.Second)
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() { statusOf(t.Context(), transport, http.MethodPost) })
		}
		all.Wait()
		if attempts.Load() != 1 {
			t.Errorf("%d calls reached the service, want 1", attempts.Load())
		}
	})
}
