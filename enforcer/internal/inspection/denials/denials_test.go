package denials

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// node is an engine with a Log. Its clock is that of package time, so a test can make it virtual.
type node struct {
	*Log
	frontend *call.Frontend
	out      bytes.Buffer
	ans      request.Answer
}

func newNode(t *testing.T, rate int, limits ...policy.Limit) *node {
	t.Helper()
	snapshot, err := policy.Compile(policy.New("", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: limits}}))
	if err != nil {
		t.Fatal(err)
	}
	now := func() limit.Instant { return limit.Instant(time.Now().UnixNano()) }
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 200_000, Born: now()})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(now(), gossip.View{Expected: 1})
	e.Driver().SetPolicy(now(), snapshot)
	n := &node{}
	n.Log = New(Options{Rate: rate, Node: "a", Engine: e.Inspector(), Now: now, Log: slog.New(slog.NewTextHandler(&n.out, &slog.HandlerOptions{Level: slog.LevelError}))})
	n.frontend = &call.Frontend{Engine: e, Runner: call.NewRunner(now), Record: func(req *request.Request, ans *request.Answer) { n.Record(req, ans, trace.TraceID{}) }}
	return n
}

// hourly returns a limit of one request an hour for each API key, at the path of its name.
func hourly(name string, change func(*policy.Limit)) policy.Limit {
	l := policy.Limit{
		Name: name, When: []string{"request.path == '" + name + "'"}, Key: []string{"request.headers['x-api-key']"},
		Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1h"},
	}
	if change != nil {
		change(&l)
	}
	return l
}

func requestOf(path, key string) *request.Request {
	return &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Path: path, Headers: request.Values{"x-api-key": key}}}
}

func (n *node) send(times int, req *request.Request) {
	for range times {
		if p, _ := n.frontend.BeginWithSlots(req, &n.ans); p != nil {
			n.frontend.Finish(p)
		}
	}
}

func descriptors(values ...string) (all []request.Descriptor) {
	for _, value := range values {
		name, value, _ := strings.Cut(value, "=")
		all = append(all, request.Descriptor{Entries: []request.Entry{{Key: name, Value: value}}})
	}
	return all
}

func TestEachKindOfDenialHasItsClientAndReason(t *testing.T) {
	perUser := func(l *policy.Limit) {
		l.When = nil
		l.Key = []string{"descriptor['user']"}
	}
	own := &request.OwnLimit{Quota: request.Quota{Limit: "override", Requests: 1, Burst: 1, Per: limit.Hour}}
	for name, c := range map[string]struct {
		limit   func(*policy.Limit)
		request func(*request.Request)
		want    []string // of three requests
	}{
		"Gossip":    {want: []string{"l ALICE used_up 2"}},
		"Exact":     {limit: func(l *policy.Limit) { l.Sharing = "Exact" }, want: []string{"l ALICE used_up 2"}},
		"Shadow":    {limit: func(l *policy.Limit) { l.Mode = policy.Shadow }, want: []string{"l ALICE used_up 2 shadow"}},
		"Plain":     {limit: func(l *policy.Limit) { l.KeyVisibility = "Plain" }, want: []string{"l ALICE used_up 2 alice"}},
		"no key":    {limit: func(l *policy.Limit) { l.Key = nil }, want: []string{"l  used_up 2"}},
		"two parts": {limit: func(l *policy.Limit) { l.Key = append(l.Key, "request.host") }, want: []string{"l ALICE,(empty) used_up 2"}},
		"a ban":     {limit: func(l *policy.Limit) { l.Ban = "2h" }, want: []string{"l ALICE banned 2"}},
		"an override": {
			limit: func(l *policy.Limit) { l.Overrides = []policy.Override{{Key: []string{"alice"}, Deny: true}} }, want: []string{"l ALICE blocked 3"},
		},
		"a high cost": {request: func(r *request.Request) { r.Cost = 2 }, want: []string{"l ALICE cost_too_high 3"}},
		"slots": {
			limit: func(l *policy.Limit) {
				l.Algorithm = ""
				l.Rate = policy.Rate{}
				l.InFlight = &policy.InFlight{Requests: 1, Timeout: "1m"}
			},
			want: []string{"l ALICE in_flight 2"},
		},
		"a queue": {
			limit: func(l *policy.Limit) {
				l.Algorithm = ""
				l.Rate = policy.Rate{}
				l.InFlight = &policy.InFlight{Requests: 1, Timeout: "1m"}
				l.Wait = &policy.Wait{UpTo: "1s"}
			},
			request: func(r *request.Request) { r.MaxWait = limit.Second }, want: []string{"l ALICE wait_timeout 2"},
		},
		"a share": {limit: func(l *policy.Limit) { l.Algorithm = policy.FairShare }, want: []string{"l ALICE fair_share 2"}},
		"a refund": {
			limit: func(l *policy.Limit) { l.Refunds = policy.RefundsDeny }, request: func(r *request.Request) { r.Cost = -1 }, want: []string{"l ALICE invalid_request 3"},
		},
		"conflicting headers": {
			request: func(r *request.Request) {
				r.HTTP.Headers = &canonical.Headers{{Name: "x-api-key", Value: "alice"}, {Name: "x-api-key", Value: "bob"}}
			},
			want: []string{"l ALICE invalid_request 3"},
		},
		"one descriptor": {limit: perUser, request: func(r *request.Request) { r.Descriptors = descriptors("user=alice") }, want: []string{"l ALICE used_up 2"}},
		"several descriptors": {
			limit: perUser, request: func(r *request.Request) {
				r.Descriptors = descriptors("path=/", "user=alice", "user=bob", "user=alice")
			},
			want: []string{"l ALICE used_up 2", "l BOB used_up 2"},
		},
		"the limit of a descriptor": {
			limit: perUser,
			request: func(r *request.Request) {
				r.Descriptors = descriptors("path=/", "user=bob")
				r.Descriptors[1].Own = own
			},
			want: []string{"override BOB used_up 2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, 100, hourly("l", c.limit))
				req := requestOf("l", "alice")
				if c.request != nil {
					c.request(req)
				}
				n.send(3, req)
				var got []string
				names := strings.NewReplacer(denial.Hash("alice"), "ALICE", denial.Hash("bob"), "BOB", "shop/web/", "", " false", "", " true", " shadow")
				for _, s := range n.take() {
					got = append(got, strings.TrimSpace(names.Replace(fmt.Sprintln(s.Name, strings.Join(s.Client, ","), s.Reason, s.Count, s.Shadow, s.Key))))
				}
				slices.Sort(got)
				if !slices.Equal(got, c.want) {
					t.Errorf("%q, want %q", got, c.want)
				}
			})
		})
	}
}

// flood runs a Log for half a minute, in which 100,000 clients flood a limit and one client is denied three times by
// the limit "quiet". It returns what a search for that client finds.
func flood(t *testing.T, flooded string) (answer denial.Answer) {
	const rate, clients, seconds = 100, 100_000, 30
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, rate, hourly("quiet", nil), hourly("other", nil))
		ctx, stop := context.WithCancel(t.Context())
		go n.Run(ctx)
		n.send(1, requestOf("quiet", "secret-of-alice"))
		second := time.NewTicker(time.Second)
		for s := range seconds {
			for i := s * clients / seconds; i < (s+1)*clients/seconds; i++ {
				n.send(3, requestOf(flooded, fmt.Sprint("secret-", i)))
			}
			if s%10 == 5 {
				n.send(1, requestOf("quiet", "secret-of-alice"))
			}
			<-second.C
			synctest.Wait()
		}
		stop()
		synctest.Wait()
		search := denial.NewSearch(denial.Question{Key: []string{"secret-of-alice"}, Limit: denial.Name{Limit: "quiet"}})
		lines := 0
		denied := int64(0)
		scanner := denial.Scanner{
			Found: func(e denial.Entry) {
				search.Add(e.Sum)
				lines++
				denied += e.Sum.Count
			},
			Damaged: func(line int, reason error) { t.Errorf("line %d: %v", line, reason) },
		}
		for line := range strings.Lines(n.out.String()) {
			if strings.Contains(line, "secret") {
				t.Fatal(line)
			}
			scanner.Line(line)
		}
		answer = search.Answer()
		if lines > rate*seconds || denied != 2*clients+3 {
			t.Errorf("%d lines with %d denials", lines, denied)
		}
	})
	return answer
}

func TestAQuietClientIsFoundInAFloodOfAnotherLimit(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	a := flood(t, "other")
	if len(a.Denials) != 1 || a.Denials[0].Count != 3 || a.Denials[0].Until.Sub(a.Denials[0].First) != time.Hour-5*time.Second || len(a.Omitted) > 0 {
		t.Errorf("%+v", a)
	}
}

func TestAFloodOfTheSameLimitIsReported(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	if a := flood(t, "quiet"); len(a.Omitted) != 1 || a.Omitted[0].Limit != "quiet" {
		t.Errorf("%+v", a)
	}
}

func TestAGuestKeepsDenialsOnlyForAHostThatLogs(t *testing.T) {
	guest, host := newNode(t, 0, hourly("l", nil)), newNode(t, 1, hourly("l", nil))
	guest.send(2, requestOf("l", "alice"))
	guest.Forward(true)
	guest.send(2, requestOf("l", "alice"))
	guest.Merge(guest.Take()) // the first host was gone
	guest.send(1, requestOf("l", "alice"))
	host.Merge(guest.Take())
	if sums := host.take(); len(sums) != 1 || sums[0].Count != 3 || guest.Take() != nil {
		t.Errorf("%+v", sums)
	}
}
