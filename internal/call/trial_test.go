package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// drawLimit returns a small limit of any kind, except for those with a queue.
func drawLimit(t *rapid.T) policy.Limit {
	pick := func(label string, all ...string) string { return rapid.SampledFrom(all).Draw(t, label) }
	requests := rapid.Int64Range(1, 8).Draw(t, "requests")
	l := policy.Limit{Key: []string{pick("key", "request.host", "request.path", "string(request.json['user'])")}}
	if pick("condition", "", "", "yes") != "" {
		l.When = []string{"request.path != '/a'"}
	}
	l.Algorithm = pick("algorithm", policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow, policy.FairShare, "")
	if l.Algorithm == "" {
		l.Key[0] = pick("key of slots", "request.host", "request.path")
		l.InFlight = &policy.InFlight{Requests: requests, Timeout: "1h"}
		return l
	}
	l.Rate = policy.Rate{Requests: requests, Per: pick("per", "1s", "1m", "24h")}
	if l.Algorithm == policy.FairShare {
		l.Rate.Per = "1s"
		l.Key[0] = "request.host"
		return l
	}
	l.Sharing = pick("sharing", "", "Gossip", "Exact", "Local")
	switch pick("extra", "", "", "cost", "response", "always", "ban", "block") {
	case "cost":
		l.Cost = "size(request.path)"
	case "response":
		l.Cost = failedLogin
	case "always":
		l.Charge = policy.Always
	case "ban":
		l.Ban = "5s"
	case "block":
		l.Overrides = []policy.Override{{When: []string{"request.host == 'y'"}, Deny: true}}
	}
	return l
}

// lone is a pool of one enforcer in virtual time.
type lone struct {
	*Frontend
	now limit.Instant
}

func newLone(t *rapid.T, limits []policy.Limit) *lone {
	l := &lone{now: limit.Instant(1_800_000_000 * limit.Second)}
	s, err := policy.Compile(policy.New("default", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: limits}}))
	if err != nil {
		t.Skip(err)
	}
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: l.now})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(l.now, gossip.View{Expected: 1})
	e.Driver().SetPolicy(l.now, s)
	l.Frontend = &Frontend{Engine: e, Runner: NewRunner(func() limit.Instant { return l.now }), Record: func(*request.Request, *request.Answer) {}}
	return l
}

// upload is a request of the property.
type upload struct {
	Host, Path, User string
	Cost             limit.Amount
	Status           int
	Pause            time.Duration // before it
	StaysOpen        bool          // until the next one has been decided
}

// send decides an upload with its body. It returns the limits that deny it or would, and a function that ends it.
func (l *lone) send(v upload) (deniers []string, end func()) {
	l.now = l.now.Add(limit.Span(v.Pause))
	l.Engine.Driver().Tick(l.now, nil)
	req := &request.Request{Domain: "web", Cost: v.Cost, Body: request.BodyFollows, HTTP: &request.HTTP{Method: "POST", Host: v.Host, Path: v.Path}}
	req.Patience = 1 // too short to wait for a slot that may return, because no time passes here
	ans := &request.Answer{}
	x := l.Open(req, ans)
	if b := x.Bodies(); b != nil {
		if _, _, next := b.Request(fmt.Appendf(nil, `{"user":%q}`, v.User), true); next == Decide {
			b.Decide()
		}
	}
	for _, verdict := range ans.Applied {
		if verdict.Denied {
			deniers = append(deniers, verdict.Quota.Limit)
		}
	}
	slices.Sort(deniers)
	return deniers, func() {
		if x != nil {
			x.End(&request.Response{Status: v.Status})
		}
	}
}

func TestATrialReportsWhatEnforcingDenies(t *testing.T) {
	uploads := rapid.Custom(func(t *rapid.T) upload {
		pick := func(all ...string) string { return rapid.SampledFrom(all).Draw(t, "") }
		return upload{
			Host: pick("x", "x", "y"), Path: pick("/", "/a", "/bb"), User: pick("u", "v"), Cost: limit.Amount(rapid.IntRange(1, 2).Draw(t, "")),
			Status: rapid.SampledFrom([]int{200, 401}).Draw(t, ""), StaysOpen: rapid.Bool().Draw(t, ""),
			Pause: rapid.SampledFrom([]time.Duration{time.Millisecond, 100 * time.Millisecond, time.Second, 20 * time.Second}).Draw(t, ""),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		limits := rapid.SliceOfN(rapid.Custom(drawLimit), 2, 4).Draw(t, "limits")
		tried := slices.Clone(limits)
		for i := range limits {
			limits[i].Name = fmt.Sprint("l", i)
			tried[i].Name = limits[i].Name
			tried[i].Mode = policy.Shadow
		}
		enforcing := newLone(t, limits)
		trying := newLone(t, tried)
		var open []func()
		for i, v := range rapid.SliceOfN(uploads, 20, 80).Draw(t, "uploads") {
			denied, endEnforced := enforcing.send(v)
			predicted, endTried := trying.send(v)
			if !slices.Equal(predicted, denied) {
				t.Fatalf("request %d: the trial reports %v, and enforcing denies by %v", i, predicted, denied)
			}
			ending := open
			open = []func(){endEnforced, endTried}
			if !v.StaysOpen || len(denied) > 0 { // after a denial at the body, a trial keeps its slots until the request ends
				ending = append(ending, open...)
				open = nil
			}
			for _, end := range ending {
				end()
			}
		}
		for _, end := range open {
			end()
		}
	})
}

func TestATrialUsesNoTokensOfARequestThatIsDenied(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		for _, per := range []string{"1m", "24h"} {
			trial := policy.Limit{Algorithm: policy.SlidingWindow, Rate: policy.Rate{Requests: 5, Per: per}, Sharing: sharing, Mode: policy.Shadow}
			f, req := alone(t, daily(2, ""), trial)
			var outcomes []string
			for range 8 {
				var ans request.Answer
				f.Decide(req, &ans)
				outcomes = append(outcomes, fmt.Sprint(ans.Outcome, " ", ans.Applied[1].Remaining))
			}
			if got, want := strings.Join(outcomes, ", "), "admitted 4, admitted 3"+strings.Repeat(", denied 3", 6); got != want {
				t.Errorf("sharing %q, per %s: %s, want %s", sharing, per, got, want)
			}
		}
	}
}

func TestABanOutlastsAChangeUnlessItIsATrials(t *testing.T) {
	version := func(mode string, requests int64) policy.Limit {
		l := perHour(requests)
		l.Key = []string{"request.method + 'k'"}
		l.Ban = "24h"
		l.Mode = mode
		return l
	}
	for name, c := range map[string]struct {
		before, after policy.Limit
		isBanned      bool
	}{
		"the same trial":        {version(policy.Shadow, 2), version(policy.Shadow, 2), true},
		"another trial":         {version(policy.Shadow, 2), version(policy.Shadow, 1000), false},
		"the trial, enforced":   {version(policy.Shadow, 2), version("", 1000), false},
		"an enforced limit":     {version("", 2), version("", 1000), true},
		"the trial of that one": {version("", 2), version(policy.Shadow, 1000), true},
	} {
		f, req := alone(t, c.before)
		req.HTTP.Method = "GET"
		var ans request.Answer
		for range 3 {
			f.Decide(req, &ans)
		}
		f.Engine.Driver().SetPolicy(f.Runner.now(), compile(t, c.after))
		f.Decide(req, &ans)
		if v := ans.Applied[0]; v.RetryAfter > limit.Hour != c.isBanned {
			t.Errorf("%s: the client has to wait for %v", name, v.RetryAfter)
		}
	}
}

func TestADenialWithoutACostShowsInTheUsage(t *testing.T) {
	f, req := alone(t, perHour(1))
	var ans request.Answer
	f.Decide(req, &ans)
	req.Cost = 0
	f.Decide(req, &ans)
	var limited int64
	for _, u := range f.Engine.Inspector().Report().Usage {
		limited += u.Limited
	}
	if limited != 1 {
		t.Errorf("%d tokens are limited, want 1", limited)
	}
}
