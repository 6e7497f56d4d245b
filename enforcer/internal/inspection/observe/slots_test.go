package observe

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// slotPolicy returns a policy whose limit has four slots for each path.
func slotPolicy() policy.Policy {
	return policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{
		{Name: "l", Key: []string{"request.path"}, InFlight: &policy.InFlight{Requests: 4, Timeout: "1h"}},
	}}
}

func slotRequest(path string) *request.Request {
	return &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: path}}
}

// keepChecking sends plain checks of several clients until a warning is due.
func keepChecking(o watched, name string) {
	for range 1 + slotGrace.Duration()/time.Second {
		time.Sleep(time.Second) // in virtual time
		for _, path := range []string{"/a", "/b", "/c"} {
			frontend(o, name).Decide(slotRequest(path), &request.Answer{})
		}
	}
}

func inVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func warnsAboutSlots(o watched) bool {
	all := o.Unsupplied()
	return len(all) == 1 && all[0].Value == report.Slot && all[0].Limit == "l"
}

func TestChecksThatTakeNoSlotGetAWarning(t *testing.T) {
	share := func(l *policy.Limit) {
		l.Algorithm = policy.FairShare
		l.Overrides = []policy.Override{{Key: []string{"/a"}, Minimum: 2}}
	}
	queue := func(l *policy.Limit) {
		share(l)
		l.Wait = &policy.Wait{UpTo: "5s"}
	}
	for name, c := range map[string]struct {
		frontend string
		change   func(*policy.Limit)
		warned   bool
	}{
		"a plain check":           {"http", func(*policy.Limit) {}, true},
		"the rate limit protocol": {"rls", func(*policy.Limit) {}, true},
		"the gRPC client":         {"client", func(*policy.Limit) {}, true},
		"a shared capacity":       {"http", share, true},
		"a queue":                 {"http", queue, true},
		"mode Shadow":             {"http", func(l *policy.Limit) { l.Mode = policy.Shadow }, true},
		"identified slots":        {"rls", func(l *policy.Limit) { l.InFlight.Slot = "request.headers['id']" }, false},
		"a limit for other calls": {"http", func(l *policy.Limit) { l.When = []string{"request.path == '/z'"} }, false},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			p := slotPolicy()
			c.change(&p.Limits[0])
			o := observed(t, p)
			keepChecking(o, c.frontend)
			if warnsAboutSlots(o) != c.warned {
				t.Errorf("the warnings are %v, want one: %t", o.Unsupplied(), c.warned)
			}
		})
	}
}

func TestOneSlotAmongManyChecksPreventsTheWarning(t *testing.T) {
	for name, take := range map[string]func(watched){
		"a reservation": func(o watched) {
			_, _ = frontend(o, "http").Reserve(slotRequest("/z"), &request.Answer{}, time.Minute) // a failure leaves the warning
		},
		"the Go middleware": func(o watched) { frontend(o, "client").BeginWithSlots(slotRequest("/z"), &request.Answer{}) },
		"ext_proc":          func(o watched) { frontend(o, "extproc").Open(slotRequest("/z"), &request.Answer{}).End(nil) },
		"a caller of another enforcer": func(o watched) {
			unobserved := frontend(o, "http")
			unobserved.Record = func(*request.Request, *request.Answer) {}
			_, _ = unobserved.Reserve(slotRequest("/a"), &request.Answer{}, time.Minute)
		},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			o := observed(t, slotPolicy())
			for range 100 { // they use up the sample
				frontend(o, "http").Decide(slotRequest("/a"), &request.Answer{})
			}
			take(o)
			keepChecking(o, "http")
			if len(o.Unsupplied()) > 0 || len(o.SlotsTaken()) != 1 {
				t.Errorf("the warnings are %v, and slots were taken of %v", o.Unsupplied(), o.SlotsTaken())
			}
		})
	}
}

func TestTheWarningAboutSlotsBeginsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		o := observed(t, slotPolicy())
		o.log = slog.New(slog.NewTextHandler(&log, nil))
		check := func(when string, warned bool, lines int) {
			t.Helper()
			if warnsAboutSlots(o) != warned || strings.Count(log.String(), "shop/web: limit l has inFlight") != lines {
				t.Errorf("%s: the warnings are %v, and the log has %q; want a warning: %t, and %d lines", when, o.Unsupplied(), &log, warned, lines)
			}
		}
		frontend(o, "http").Decide(slotRequest("/a"), &request.Answer{})
		time.Sleep(time.Minute)
		check("after a single check", false, 0)

		keepChecking(o, "http")
		check("after more checks", true, 1)

		time.Sleep(suppliedFor.Duration())
		check("without recent calls", false, 1)

		frontend(o, "extproc").Open(slotRequest("/z"), &request.Answer{}).End(nil)
		time.Sleep(suppliedFor.Duration())
		keepChecking(o, "http")
		check("long after the last slot", true, 2)

		load(t, o, policy.New("default", []policy.Policy{shopPolicy("web", "request.path", "")}))
		check("with a rate instead", false, 2)
	})
}
