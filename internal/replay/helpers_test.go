package replay_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// start is one minute before the end of a day.
var start = time.Date(2026, 3, 14, 23, 59, 0, 0, time.UTC)

// line returns a line of nginx with milliseconds, for a request that begins at start + at.
func line(at time.Duration, client, path string, status int, took time.Duration) string {
	end := start.Add(at + took)
	return fmt.Sprintf("%s - - [%s] \"GET %s HTTP/1.1\" %d 5 \"-\" \"curl\" msec=%d.%03d request_time=%.3f\n",
		client, end.Format("02/Jan/2006:15:04:05 -0700"), path, status, end.Unix(), end.Nanosecond()/1e6, took.Seconds())
}

// every returns n successful requests of a client, the first at start + from.
func every(pause time.Duration, n int, client string, from time.Duration) string {
	var log strings.Builder
	for i := range n {
		log.WriteString(line(from+time.Duration(i)*pause, client, "/", 200, 0))
	}
	return log.String()
}

// The addresses of two clients, and a line in the plain combined format.
const (
	alice, bob = "192.0.2.1", "192.0.2.2"
	combined   = alice + ` - - [14/Mar/2026:23:59:00 +0000] "GET / HTTP/1.1" 200 5 "-" "curl"` + "\n"
)

// perAddress returns a token bucket named l, after some changes.
func perAddress(requests int64, per string, changes ...func(*policy.Limit)) policy.Limit {
	l := policy.Limit{Name: "l", Key: []string{"source.address"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: requests, Per: per}}
	for _, change := range changes {
		change(&l)
	}
	return l
}

func inFlight(requests int64) func(*policy.Limit) {
	return func(l *policy.Limit) {
		l.Rate = policy.Rate{}
		l.InFlight = &policy.InFlight{Requests: requests, Timeout: "10s"}
	}
}

func named(name string) func(*policy.Limit)   { return func(l *policy.Limit) { l.Name = name } }
func keyed(key ...string) func(*policy.Limit) { return func(l *policy.Limit) { l.Key = key } }
func costs(cost string) func(*policy.Limit)   { return func(l *policy.Limit) { l.Cost = cost } }
func shared(how string) func(*policy.Limit)   { return func(l *policy.Limit) { l.Sharing = how } }

// web returns the policy shop/web.
func web(limits ...policy.Limit) []policy.Policy {
	return []policy.Policy{{Namespace: "shop", Name: "web", Domain: "shop.web", Limits: limits}}
}

func try(t testing.TB, policies []policy.Policy, text string, o replay.Options) (*replay.Result, error) {
	t.Helper()
	snapshot, err := policy.Compile(policy.New("default", policies))
	if err != nil {
		t.Fatal(err)
	}
	log, err := accesslog.Open([]string{"-"}, accesslog.Options{Stdin: strings.NewReader(text)})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	return replay.Run(t.Context(), snapshot, log, o)
}

func run(t testing.TB, policies []policy.Policy, text string, o replay.Options) *replay.Result {
	t.Helper()
	result, err := try(t, policies, text, o)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// warning returns the first warning of a kind, or the zero value.
func warning(r *replay.Result, kind string) replay.Warning {
	for _, w := range r.Warnings {
		if w.Kind == kind {
			return w
		}
	}
	return replay.Warning{}
}
