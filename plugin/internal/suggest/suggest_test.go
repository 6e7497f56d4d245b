package suggest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

func TestThePolicyAndItsFigures(t *testing.T) {
	o := byAddress()
	o.Namespace = "shop"
	o.Domain = "storefront"
	o.Top = 2
	log := steady(99, 0, time.Minute) + strings.Repeat(line(1, 0), 6) + strings.Repeat(line(2, 0), 25) + strings.Repeat(line(200, 0), 90)
	got := run(t, log+strings.Repeat(line(2, time.Second), 10), o)
	want := `# Suggested for the requests from 2026-03-02 12:00:00 to 2026-03-02 12:01:00 UTC, with --headroom 0.
# With these limits together, 99 of 100 clients have no denied request in that log.
# Other days differ, and so may a pool near a limit. So begin in mode Shadow, which denies nothing.
# Watch WOULD-DENY/S in kubectl get rlp, and then write mode: Enforce.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: "web"
  namespace: "shop"
spec:
  domain: "storefront"
  limits:
  - name: per-second
    key: ["source.address"]
    algorithm: FixedWindow
    rate: {requests: 30, per: 1s}
    sharing: Exact # so that mode Shadow counts this small limit precisely too
    mode: Shadow
  - name: per-minute
    key: ["source.address"]
    algorithm: FixedWindow
    rate: {requests: 50, per: 1m}
    mode: Shadow
`
	if diff := cmp.Diff(want, got.YAML); diff != "" {
		t.Errorf("policy (-want +got):\n%s", diff)
	}
	second := suggest.Period{Name: "second", Median: 1, P90: 1, P99: 26, Max: 90, Base: 26, Limit: 30, Histogram: []suggest.Bucket{
		{1, 97}, {2, 0}, {4, 0}, {8, 1}, {16, 0}, {32, 1}, {64, 0}, {128, 1},
	}}
	clients := []suggest.Client{
		{Key: []string{"10.0.0.200"}, Requests: 90, Denied: 60, Peaks: []int64{90, 90, 90}, Exceeds: []string{"second", "minute"}},
		{Key: []string{"10.0.0.2"}, Requests: 42, Peaks: []int64{26, 41, 42}, Exceeds: []string{}},
	}
	for i := range clients {
		clients[i].Kind = suggest.Script
		clients[i].Agent = "curl/8.5"
		clients[i].Path = "/api/items"
	}
	got.Periods[0].Steps = nil // has a test of its own
	if diff := cmp.Diff([]any{second, clients, clients[:1], int64(824)}, []any{got.Periods[0], got.Busiest, got.Denied, got.Requests}); diff != "" {
		t.Errorf("figures (-want +got):\n%s", diff)
	}
}

func TestALimitNeedsAWholeWindowAndAnEffect(t *testing.T) {
	for name, c := range map[string]struct {
		log  string
		want []int64
	}{
		"less than a minute":     {steady(1, 0, 50*time.Second), []int64{1, 0, 0}},
		"halves of two minutes":  {steady(1, 30*time.Second, 100*time.Second), []int64{1, 0, 0}},
		"rotated after one hour": {steady(1, 10*time.Second, time.Hour-10*time.Second), []int64{1, 6, 0}}, // 6 a minute imply 400 an hour
		"a pause in the hour":    {steady(1, 0, 10*time.Minute) + line(0, time.Hour-time.Second), []int64{1, 6, 80}},
		"one request an hour":    {line(0, 0) + line(0, time.Hour), []int64{0, 0, 1}},
	} {
		var got []int64
		for _, p := range run(t, c.log, byAddress()).Periods {
			got = append(got, p.Limit)
			if (p.Limit == 0) != (p.Omitted != "") {
				t.Errorf("%s: limit %d per %s, with the reason %q", name, p.Limit, p.Name, p.Omitted)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: limits %v, want %v", name, got, c.want)
		}
	}
}

func TestWarnings(t *testing.T) {
	good := steady(100, 0, 0) + line(0, time.Hour)
	for _, c := range []struct {
		log    string
		change func(*suggest.Options)
		want   string
	}{
		{good, nil, ""},
		{good, func(o *suggest.Options) { o.MaxClients = 100 }, ""},
		{steady(100, 0, 10*time.Second), nil, "ShortLog ShortLog"},
		{steady(99, 0, 0) + line(0, time.Hour), nil, "FewClients"},
		{steady(99, 0, 0) + line(0, time.Hour), func(o *suggest.Options) { o.Untouched = 100 }, ""},
		{line(0, 0) + line(0, time.Hour), func(o *suggest.Options) { o.Untouched = 100 }, "FewClients"},
		{good + `10.0.0.1 - - [02/Mar/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 5 "-" "-"` + "\n", nil, "WholeSeconds"},
		{strings.ReplaceAll(good, "curl/8.5", chrome), nil, ""},
		{strings.Replace(good, "curl/8.5", chrome, 99), nil, "FewClients"},
		{strings.Replace(good, "curl/8.5", chrome, 5), nil, ""},
		{strings.Replace(good, " 200 ", " 429 ", 1), nil, "AlreadyLimited"},
		{good + "nonsense\n", nil, "Unreadable"},
		{good, func(o *suggest.Options) { o.Key[0] = "source.address == '10.0.0.1' ? '' : source.address" }, "EmptyKey"},
		{good, func(o *suggest.Options) { o.When = []string{"int(request.path) > 0"} }, "FailedExpressions"},
		{good, func(o *suggest.Options) { o.Target = &policy.Target{Kind: "HTTPRoute", Name: "cart"} }, "TargetsIgnored"},
		{good, func(o *suggest.Options) { o.Target = &policy.Target{Kind: "Gateway", Name: "public"} }, ""},
	} {
		o := byAddress()
		if c.change != nil {
			c.change(&o)
		}
		var kinds []string
		warnings := run(t, c.log, o).Warnings
		for _, w := range warnings {
			kinds = append(kinds, w.Kind)
		}
		if strings.Join(kinds, " ") != c.want {
			t.Errorf("warnings %v, want %q", warnings, c.want)
		}
	}
}

func TestErrors(t *testing.T) {
	good := steady(2, 0, time.Minute)
	for _, c := range []struct {
		log    string
		change func(*suggest.Options)
		want   string
	}{
		{good, func(o *suggest.Options) { o.Key = append(o.Key, "'a' + request.pth") }, `--key "'a' + request.pth": 1:7: `},
		{good, func(o *suggest.Options) { o.When = []string{"request.path"} }, `--when "request.path": `},
		{good, func(o *suggest.Options) { o.Key = slices.Repeat(o.Key, 5) }, "--key: 5 expressions: use at most 4"},
		{good, func(o *suggest.Options) { o.Name = "a\nb: c" }, "metadata.name"},
		{good, func(o *suggest.Options) { o.Domain = "a b" }, "spec.domain"},
		{good, func(o *suggest.Options) { o.Untouched = 0 }, "--untouched 0%"},
		{good, func(o *suggest.Options) { o.Headroom = 0.5 }, "--headroom 0.5: write a factor from 1 to 20"},
		{good, func(o *suggest.Options) { o.Headroom = 50 }, "--headroom 50: "},
		{good, func(o *suggest.Options) { o.Namespace = "a\nb: c" }, "metadata.namespace"},
		{good, func(o *suggest.Options) { o.Key[0] = "request.headers['x-api-key']" }, "--key reads request.headers['x-api-key'], which the log lacks"},
		{good, func(o *suggest.Options) { o.When = []string{"jwt['plan'] == 'free'"} }, "--when reads jwt['plan'], which the log lacks"},
		{good, func(o *suggest.Options) { o.Key[0] = "descriptor['user']" }, "a log has no descriptors"},
		{good, func(o *suggest.Options) { o.Key[0] = "request.query['user']" }, "--key is empty or fails for every request"},
		{good, func(o *suggest.Options) { o.When = []string{"request.method == 'PUT'"} }, "none of 14 requests meets --when"},
		{good, func(o *suggest.Options) { o.MaxClients = 1 }, "the log has more than 1 clients"},
		{line(0, 0), func(*suggest.Options) {}, "does not cover a whole second"},
		{"", func(*suggest.Options) {}, "no request"},
	} {
		o := byAddress()
		c.change(&o)
		if _, err := suggest.Run(t.Context(), open(t, c.log), o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("error %v, want one with %q", err, c.want)
		}
	}
}

func TestACancelledRunSuggestsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := suggest.Run(ctx, open(t, steady(2, 0, time.Minute)), byAddress()); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want that of the context", err)
	}
}

func TestTextStaysText(t *testing.T) {
	o := byAddress()
	o.Name = "no"
	o.Key = []string{"request.query['user']", "'''\n---\nkind: \"Secret\" # \\\\ \t\u2028\u0085é😀'''"}
	o.When = []string{"request.method != '], {a: b}'\r\n// mode: Enforce"}
	log := strings.ReplaceAll(steady(1, 0, time.Minute), "/api/items", "/?user=secret%0A%1B[2J%09"+strings.Repeat("x", 5000))
	got := run(t, log, o)
	snapshot, err := files.Parse(t.Context(), "policy", []byte(got.YAML))
	if err != nil {
		t.Fatal(err)
	}
	if p := snapshot.Document.Policies[0]; p.Name != o.Name || !slices.Equal(p.Limits[0].Key, o.Key) || !slices.Equal(p.Limits[0].When, o.When) {
		t.Errorf("the policy differs from the options: %+v", p)
	}
	if strings.Contains(got.YAML, "secret") {
		t.Errorf("the policy has a key:\n%s", got.YAML)
	}
	if key := got.Busiest[0].Key[0]; !strings.HasPrefix(key, `secret\x0a\x1b[2J\x09xx`) || len(key) > 200 {
		t.Errorf("key %q, want a short one with escapes", key)
	}
}

func TestOnlyTheRequestsOfTheTargetCount(t *testing.T) {
	var log strings.Builder
	for i, route := range []string{"shop/cart", "shop/cart", "shop/search", "bank/cart", "shop/cart"} {
		fmt.Fprintf(&log, `{"start_time":"2026-03-02T12:00:0%d.000Z","method":"GET","x-envoy-origin-path":"/","response_code":200,`+
			`"downstream_remote_address":"10.0.0.1:4000","route_name":"httproute/%s/rule/0/match/0/*"}`+"\n", i, route)
	}
	o := byAddress()
	o.Namespace = "shop"
	o.Target = &policy.Target{Kind: "HTTPRoute", Name: "cart", Rule: "checkout"}
	got := run(t, log.String(), o)
	if want := `"targetRefs":[{"group":"gateway.networking.k8s.io","kind":"HTTPRoute","name":"cart","sectionName":"checkout"}]`; got.Requests != 3 ||
		!strings.Contains(string(got.Policy), want) || !strings.Contains(fmt.Sprint(got.Warnings), "The log names no rules") {
		t.Errorf("%d requests, want 3; %v; %s", got.Requests, got.Warnings, got.Policy)
	}
	o.Namespace = ""
	if _, err := suggest.Run(t.Context(), open(t, log.String()), o); err == nil || !strings.Contains(err.Error(), "in the namespace default") {
		t.Errorf("error %v, want one with the namespace", err)
	}
}

// BenchmarkSuggest reads logs of 10,000 clients, from the text to the policy.
func BenchmarkSuggest(b *testing.B) {
	for _, lines := range []int{200_000, 2_000_000} {
		b.Run(fmt.Sprint(lines), func(b *testing.B) {
			var log strings.Builder
			for i := range lines {
				log.WriteString(line(i*7919%10_000, time.Duration(i)*20*time.Millisecond))
			}
			b.ReportAllocs()
			for b.Loop() {
				run(b, log.String(), byAddress())
			}
			b.ReportMetric(float64(lines*b.N)/b.Elapsed().Seconds(), "lines/s")
		})
	}
}
