package recent_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func now() limit.Instant { return limit.InstantOf(time.Now()) }

var quota = &request.Quota{Namespace: "shop", Policy: "web", Limit: "l", Requests: 10, Per: limit.Second}

// answers has one answer of each kind.
var answers = map[string]*request.Answer{
	"admitted":    {Outcome: request.Admitted, KnownDomain: true, Verdict: request.Verdict{Quota: quota}},
	"denied":      {Outcome: request.Denied, KnownDomain: true, Verdict: request.Verdict{Quota: quota, Denied: true}},
	"not_limited": {KnownDomain: true},
	"unknown":     {},
}

// paths returns what identifies the requests in these tests.
func paths(all []inspect.Seen) []string {
	out := []string{}
	for _, s := range all {
		out = append(out, s.Path)
	}
	return out
}

func add(r *recent.Requests, domain, path string, ans *request.Answer) bool {
	return r.Add("http", &request.Request{Domain: domain, HTTP: &request.HTTP{Path: path}}, ans)
}

// A rare request stays visible among a million others, if it is of another kind or domain.
func TestRareRequestsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := recent.New(now)
		flood := func() {
			for i := range 10_000 {
				add(r, "storefront", fmt.Sprint("/", i), answers["admitted"])
			}
			time.Sleep(time.Minute)
		}
		flood()
		add(r, "storefront", "/denied", answers["denied"])
		time.Sleep(time.Millisecond)
		add(r, "storefront", "/free", answers["not_limited"])
		add(r, "storefornt", "/misspelt", answers["unknown"])
		add(r, "backend", "/other", answers["admitted"])
		for range 5 {
			flood()
		}
		for domain, want := range map[string][]string{
			"storefornt": {"/misspelt"}, "backend": {"/other"}, "nowhere": {},
		} {
			if diff := cmp.Diff(want, paths(r.List(domain, 100))); diff != "" {
				t.Errorf("%s (-want +got):\n%s", domain, diff)
			}
		}
		if got := paths(r.List("storefront", 100))[:2]; !cmp.Equal(got, []string{"/denied", "/free"}) {
			t.Errorf("the oldest requests are %v, want the rare ones", got)
		}
		if got := r.List("", 3); len(got) != 3 || got[2].Path != "/15" {
			t.Errorf("the last requests of all domains are %v, want 3 until /15", paths(got))
		}
		time.Sleep(time.Minute) // the last refills
	})
}

// A burst is complete, and then a few requests per second are.
func TestTheSampleIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := recent.New(now)
		count := func(calls int) (kept int) {
			for range calls {
				if add(r, "web", "/", answers["admitted"]) {
					kept++
				}
			}
			return kept
		}
		for _, step := range []struct {
			after       time.Duration
			calls, want int
		}{
			{0, 10, 10}, {0, 10, 6}, {time.Second, 1000, 4}, {100 * time.Millisecond, 1000, 0}, {time.Hour, 1000, 16}, {time.Hour, 1, 1}, {time.Hour, 1000, 16},
		} {
			time.Sleep(step.after + time.Millisecond)
			if got := count(step.calls); got != step.want {
				t.Errorf("%v later %d of %d requests are kept, want %d", step.after, got, step.calls, step.want)
			}
		}
		time.Sleep(time.Minute) // the last refills
	})
}

func TestRequestsAreAddedAndListedAtOnce(t *testing.T) {
	r := recent.New(now)
	var adding sync.WaitGroup
	for range 4 {
		adding.Go(func() {
			for i := range 1000 {
				add(r, fmt.Sprint("d", i%50), "/", answers["denied"])
				if i%100 == 0 {
					r.List("", 10)
				}
			}
		})
	}
	adding.Wait()
	if got := len(r.List("", 10_000)); got < 50 {
		t.Errorf("%d requests are kept, want one of each domain at least", got)
	}
}

func TestWarningsAreRepeatedAfterMinutes(t *testing.T) {
	var w recent.Warnings[string]
	at := func(minutes int) limit.Instant { return limit.Instant(0).Add(limit.Span(minutes) * limit.Minute) }
	warn := func(minutes int, about string) string {
		return w.Add(at(minutes), about, func() string { return about + "!" })
	}
	for _, c := range []struct {
		minutes     int
		about, want string
	}{
		{0, "a", "a!"}, {1, "a", ""}, {1, "b", "b!"}, {9, "a", ""}, {10, "a", "a!"}, {12, "b", "b!"},
	} {
		if got := warn(c.minutes, c.about); got != c.want {
			t.Errorf("minute %d: a warning about %s is %q, want %q", c.minutes, c.about, got, c.want)
		}
	}
	if diff := cmp.Diff([]string{"a!", "b!"}, w.Current(at(12))); diff != "" {
		t.Errorf("current warnings (-want +got):\n%s", diff)
	}

	lines := 0
	for i := range 10_000 {
		if warn(30, fmt.Sprint("made-up-", i)) != "" {
			lines++
		}
	}
	if got := len(w.Current(at(30))); lines != 16 || got != 16 {
		t.Errorf("10000 made-up domains write %d lines and leave %d warnings, want 16", lines, got)
	}
	if got := w.Current(at(60)); got != nil {
		t.Errorf("half an hour later there is still %v", got)
	}
}
