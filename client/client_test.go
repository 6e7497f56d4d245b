package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// The client behaves the same for an enforcer over gRPC and for one in its process. This test uses real sockets.
func TestAgainstAnEnforcer(t *testing.T) {
	t.Parallel()
	e := start(t)
	address := e.Addresses().RLS
	for name, o := range map[string]client.Options{
		"over gRPC":           {Target: address},
		"a list":              {Target: address + ", " + address},
		"a name":              {Target: "dns:///" + strings.Replace(address, "127.0.0.1", "localhost", 1)},
		"in the same process": {Enforcer: e},
	} {
		t.Run(name, func(t *testing.T) {
			c := connect(t, o)
			ctx := t.Context()
			if err := c.Ready(ctx); err != nil {
				t.Fatal(err)
			}
			allow := func(r client.Request, n int64) client.Decision {
				t.Helper()
				d, err := c.AllowN(ctx, r, n)
				if err != nil || d.Alone {
					t.Fatalf("%+v, %v", d, err)
				}
				return d
			}
			alice := user("web", name)
			if d := allow(alice, 8); !d.Admitted || d.Remaining != 2 || d.Limit != "web/per-user" || d.ResetAfter <= 0 || d.RetryAfter != 0 {
				t.Errorf("8 of 10 tokens: %+v", d)
			}
			if d := allow(alice, 3); d.Admitted || d.RetryAfter <= 0 || d.RetryAfter > time.Hour {
				t.Errorf("3 of 2 tokens: %+v", d)
			}
			if d := allow(alice, 11); d.Admitted || d.RetryAfter != client.Never {
				t.Errorf("11 tokens with a burst of 10: %+v", d)
			}
			if d := allow(alice, -5); !d.Admitted || d.Remaining != 7 {
				t.Errorf("5 tokens returned: %+v", d)
			}
			if d := allow(user("other", "alice"), 1); !d.Admitted || d.Limit != "" {
				t.Errorf("a domain without a policy: %+v", d)
			}
			if _, err := c.Allow(ctx, user(strings.Repeat("x", 1000), "alice")); err == nil || !strings.Contains(err.Error(), "the request is invalid: the domain has 1000 characters") {
				t.Errorf("an invalid request: %v", err)
			}

			var denied *client.DeniedError
			if err := c.WaitN(ctx, alice, 11); !errors.As(err, &denied) || denied.Error() != "the limit web/per-user denies the request, and always will: it costs 11, but the burst is 10" {
				t.Errorf("waits for more than the burst: %v", err)
			}
			testHolds(t, c, name)
		})
	}
}

func testHolds(t *testing.T, c *client.Client, name string) {
	t.Helper()
	ctx := t.Context()
	bob := user("web", name+" bob")
	hold, err := c.Reserve(ctx, bob, 9)
	if err != nil {
		t.Fatal(err)
	}
	var denied *client.DeniedError
	if _, err := c.Reserve(ctx, bob, 2); !errors.As(err, &denied) || denied.Limit != "web/per-user" {
		t.Errorf("a reservation that does not fit: %v", err)
	}
	if err := errors.Join(hold.Settle(ctx, 4), hold.Settle(ctx, 4)); err != nil {
		t.Errorf("settled twice: %v", err)
	}
	if d, err := c.AllowN(ctx, bob, 0); err != nil || d.Remaining != 6 {
		t.Errorf("after a cost of 4: %+v, %v", d, err)
	}

	export := user("exports", name)
	slot, err := c.Acquire(ctx, export)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Reserve(ctx, export, 1); !errors.As(err, &denied) {
		t.Errorf("a second slot: %v", err)
	}
	acquired := make(chan error)
	go func() {
		second, err := c.Acquire(ctx, export)
		if err == nil {
			second.Release()
		}
		acquired <- err
	}()
	slot.Release()
	if err := <-acquired; err != nil {
		t.Errorf("a slot after the first one returned: %v", err)
	}
}

// Concurrent calls travel together, and each one gets its own answer.
func TestConcurrentCalls(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Target: e.Addresses().RLS})
		admitted := atomic.Int64{}
		all := sync.WaitGroup{}
		for i := range 100 {
			all.Go(func() {
				name := string(rune('a' + i%5)) // 5 users with 10 tokens, and 20 requests each
				d, err := c.Allow(t.Context(), user("web", name))
				if err != nil || d.Alone {
					t.Errorf("%+v, %v", d, err)
				}
				if d.Admitted {
					admitted.Add(1)
				}
			})
		}
		all.Wait()
		if n := admitted.Load(); n != 50 {
			t.Errorf("%d admitted, want 50", n)
		}
	})
}

// Long headers of many clients at the same time do not exceed the size of a message. Otherwise the
// fallback would admit all of them.
func TestLongHeaders(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Target: e.Addresses().RLS})
		long := strings.Repeat("x", 1<<20)
		all := sync.WaitGroup{}
		for range 40 {
			all.Go(func() {
				d, err := c.Allow(t.Context(), client.Request{Domain: "web", Headers: map[string]string{"cookie": long}})
				if err != nil || d.Alone {
					t.Errorf("%+v, %v", d, err)
				}
			})
		}
		all.Wait()
		d, err := c.Allow(t.Context(), client.Request{Domain: "web", Path: strings.Repeat(long, 17)})
		if err == nil || d.Admitted || !strings.Contains(err.Error(), "send at most") {
			t.Errorf("a request above the size of a message: %+v, %v", d, err)
		}
	})
}

// A caller that leaves gets the error of its context, and is not charged.
func TestACallerLeaves(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Target: e.Addresses().RLS})
		left, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.Allow(left, user("web", "alice")); !errors.Is(err, context.Canceled) {
			t.Errorf("%v, want that the context is cancelled", err)
		}
		if d, err := c.Allow(t.Context(), user("web", "alice")); err != nil || !d.Admitted || d.Remaining != 9 {
			t.Errorf("the next request: %+v, %v", d, err)
		}
	})
}

// Without enforcers, callers get the fallback that they chose. They get normal answers again when the
// enforcers are back.
func TestEnforcersRestart(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		address := e.Addresses().RLS
		admits := connect(t, client.Options{Target: address})
		denies := connect(t, client.Options{Target: address, Fallback: client.Deny})
		share := connect(t, client.Options{Target: address, Fallback: client.LocalShare(0.2)})
		allow := func(c *client.Client) client.Decision {
			t.Helper()
			d, err := c.Allow(t.Context(), user("web", "alice"))
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		for _, c := range []*client.Client{admits, denies, share} {
			if d := allow(c); !d.Admitted || d.Alone {
				t.Errorf("with an enforcer: %+v", d)
			}
		}
		e.Stop()
		if d := allow(admits); !d.Admitted || !d.Alone {
			t.Errorf("fallback Admit: %+v", d)
		}
		if d := allow(denies); d.Admitted || !d.Alone || d.RetryAfter <= 0 {
			t.Errorf("fallback Deny: %+v", d)
		}
		n := 0
		for range 10 {
			if d := allow(share); d.Admitted && d.Alone && d.Limit == "web/per-user" {
				n++
			}
		}
		if n != 2 {
			t.Errorf("fallback LocalShare(0.2) of 10 tokens admits %d requests, want 2", n)
		}
		startWith(t, enforcer.Options{RLSListen: address}, policies)
		for _, c := range []*client.Client{admits, denies, share} {
			enforcertest.Soon(t, "an answer after the restart", func() error { return allow(c).Cause })
		}
	})
}

func TestWrongOptions(t *testing.T) {
	for want, o := range map[string]client.Options{
		"set either Options.Target":              {},
		"Options.Timeout is -1s: set a positive": {Target: "a:1", Timeout: -time.Second},
		"Options.TrustedHops is -1: set the":     {Target: "a:1", TrustedHops: -1},
	} {
		if _, err := client.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
