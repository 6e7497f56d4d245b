package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

func from(address string, r *http.Request) *http.Request {
	r.RemoteAddr = address
	return r
}

func TestAnOutageAdmitsNoClientThatThePoolHasDenied(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		l := linkTo(e)
		c := connect(t, client.Options{Enforcer: l})
		served(c, 11, func(int) *http.Request { return get("/", "alice") })
		served(c, 3, func(int) *http.Request { return from("192.0.2.7:1", get("/search?q=1", "bob")) })
		serve(c, get("/", "banned"))

		l.down.Store(true)
		if w := serve(c, from("192.0.2.9:9", get("/other", "alice", "Cookie", "new"))); w.Code != http.StatusTooManyRequests || len(w.Header().Get("Retry-After")) < 4 {
			t.Errorf("a used-up key gets %d %v, want 429 and hours to wait", w.Code, w.Header())
		}
		wantStatus(t, "a banned key", c, get("/", "banned"), http.StatusTooManyRequests)
		wantStatus(t, "a used-up address", c, from("192.0.2.7:2", get("/search?q=2", "carol")), http.StatusTooManyRequests)
		wantStatus(t, "that address at a path without its limit", c, from("192.0.2.7:1", get("/", "bob")), http.StatusNoContent)
		wantStatus(t, "another key", c, get("/", "carol"), http.StatusNoContent)
	})
}

func TestARememberedDenialIsNeverFalseWhileThePoolAnswers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		reset := start(t)
		changed := startWith(t, enforcer.Options{}, strings.ReplaceAll(policies, "requests: 10, per: 1h", "requests: 20, per: 1h"))
		l := linkTo(e)
		alice := user("web", "alice")
		c := connect(t, client.Options{Enforcer: l})
		want := func(what string, r client.Request, cost int64, down, admitted bool) {
			t.Helper()
			l.down.Store(down)
			if d, err := c.AllowN(t.Context(), r, cost); err != nil || d.Admitted != admitted || d.Alone != down {
				t.Errorf("%s: %+v, %v", what, d, err)
			}
		}
		want("above the burst", alice, 11, false, false)
		want("a lower cost in an outage", alice, 10, true, true)
		want("the whole quota", alice, 10, false, true)
		want("one more", alice, 1, false, false)
		want("above the burst again", alice, 11, false, false)
		want("one more in an outage", alice, 1, true, false)

		l.enforcer.Store(reset)
		want("after a reset", alice, 10, false, true)
		want("in an outage after a reset", alice, 1, true, true)

		want("used up again", alice, 1, false, false)
		l.enforcer.Store(changed)
		want("another client finds a new policy", user("web", "bob"), 1, false, true)
		want("in an outage after a new policy", alice, 1, true, true)
	})
}

// deniesOnce denies each client for a time, until it goes down.
type deniesOnce struct {
	client.Enforcer
	retryAfter *int64
	down       bool
}

func (e *deniesOnce) Check(context.Context, *limitsv1.Request) (*limitsv1.Decision, error) {
	if e.down {
		return nil, errDown
	}
	return &limitsv1.Decision{Limit: "web/all", RetryAfterUs: e.retryAfter, Description: &limitsv1.Description{
		Digest: 7, Limits: []*limitsv1.DescribedLimit{{Limit: "web/all", Reads: &limitsv1.Reads{Entries: &limitsv1.Names{Names: []string{"user"}}}}},
	}}, nil
}

func TestDenialsAreBoundedInTimeAndNumber(t *testing.T) {
	denied := func(t *testing.T, c *client.Client, name string) bool {
		d, err := c.Allow(t.Context(), user("web", name))
		return err == nil && !d.Admitted
	}
	for lasts, retryAfter := range map[time.Duration]*int64{time.Minute: new(time.Minute.Microseconds()), time.Hour: nil} {
		synctest.Test(t, func(t *testing.T) {
			e := &deniesOnce{retryAfter: retryAfter}
			c := connect(t, client.Options{Enforcer: e})
			e.down = denied(t, c, "alice")
			time.Sleep(lasts - time.Second)
			before := denied(t, c, "alice")
			time.Sleep(time.Second)
			if !before || denied(t, c, "alice") {
				t.Errorf("the denial does not last %v", lasts)
			}
		})
	}
	e := &deniesOnce{}
	c := connect(t, client.Options{Enforcer: e})
	for i := range 20_001 {
		denied(t, c, fmt.Sprint(i))
	}
	e.down = true
	if denied(t, c, "0") || !denied(t, c, "10001") {
		t.Error("want that the client remembers the last 10,000 denials, and at most 20,000")
	}
}

func TestLocalShareIdentifiesClientsByTheKeyOfEachLimit(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		l := linkTo(e)
		c := connect(t, client.Options{Enforcer: l, Fallback: client.LocalShare(0.5)})
		for _, key := range []string{"known", "gold", "staff", "banned"} {
			serve(c, get("/", key))
		}
		serve(c, get("/search", "staff"))

		l.down.Store(true)
		connections := func(key string) func(int) *http.Request {
			return func(i int) *http.Request { return from(fmt.Sprint("192.0.2.1:", 1000+i), get(fmt.Sprint("/", i), key)) }
		}
		for name, want := range map[string]struct {
			request func(int) *http.Request
			served  int
		}{
			"a known client":         {connections("known"), 5},
			"a new client":           {connections("new"), 5},
			"an override":            {connections("gold"), 25},
			"an unlimited client":    {connections("staff"), 100},
			"a banned client":        {connections("banned"), 0},
			"keys on one connection": {func(i int) *http.Request { return get("/", fmt.Sprint("key", i)) }, 100},
			"a condition that holds": {func(i int) *http.Request { return from(fmt.Sprint("192.0.2.2:", 1000+i), get("/search", "staff")) }, 1},
		} {
			if got := served(c, 100, want.request); got != want.served {
				t.Errorf("%s: %d of 100 requests are served, want %d", name, got, want.served)
			}
		}
		served(c, 10, func(int) *http.Request { return from("192.0.2.2:1", get("/search", "careful")) })
		if got := served(c, 100, connections("careful")); got != 5 {
			t.Errorf("%d requests are served, want 5: the denials of one limit must not charge another", got)
		}
	})
}

func TestLocalShareLimitsReservations(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		l := linkTo(e)
		c := connect(t, client.Options{Enforcer: l, Fallback: client.LocalShare(0.1)})
		granted := func(name string, cost int64, times int) (n int) {
			for range times {
				if hold, err := c.Reserve(t.Context(), user("models", name), cost); err == nil {
					_ = hold.Settle(t.Context(), 0)
					n++
				}
			}
			return n
		}
		granted("alice", 100, 1)
		l.down.Store(true)
		if small, large := granted("alice", 100, 100), granted("bob", 2000, 100); small != 10 || large != 1 {
			t.Errorf("a share of 1,000 tokens grants %d holds of 100 and %d of 2,000, want 10 and 1", small, large)
		}
	})
}

func TestEachFallbackIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		l := &link{}
		l.down.Store(true)
		c := connect(t, client.Options{Enforcer: l, Log: slog.New(slog.NewTextHandler(&log, nil))})
		reported := 0
		c.OnFallback(func(domain string, d client.Decision) {
			reported++
			if domain != "api" || !d.Alone || !errors.Is(d.Cause, errDown) {
				t.Errorf("the hook gets %q and %+v", domain, d)
			}
		})
		serve(c, get("/", "ann"))
		intercept(c, get("/", "ann"))
		_, _ = c.Reserve(t.Context(), user("api", "ann"), 1)
		time.Sleep(time.Minute)
		_, _ = c.Allow(t.Context(), user("api", "ann"))
		if text := log.String(); reported != 4 || strings.Count(text, errDown.Error()) != 2 || !strings.Contains(text, "count=3") {
			t.Errorf("the hook got %d of 4 fallbacks, and the log has %s", reported, text)
		}
	})
}

func TestAWrongConfigurationIsNamed(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Target: e.Addresses().RLS, TLS: &tls.Config{MinVersion: tls.VersionTLS13}})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := c.Ready(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "handshake") {
			t.Errorf("Ready returns %v, want a timeout that names the handshake", err)
		}
	})
}
