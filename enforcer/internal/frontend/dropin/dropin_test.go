package dropin_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/internal/request"
)

const web = `
domain: web
descriptors:
- {key: user, rate_limit: {name: usual, unit: hour, requests_per_unit: 2}}
- {key: user, value: admin, rate_limit: {unlimited: true}}
- {key: user, value: "bot-*", share_threshold: true, rate_limit: {unit: hour, requests_per_unit: 1}}
- {key: user, descriptors: [{key: path, rate_limit: {unit: hour, requests_per_unit: 4294967295}}]}
- {key: gold, rate_limit: {unit: hour, requests_per_unit: 9, replaces: [{name: usual}]}}
- {key: model, value: small, quota_mode: true, metadata: {backend: {name: small, zone: a}}, rate_limit: {unit: hour, requests_per_unit: 1}}
- {key: model, value: large, quota_mode: true, metadata: {backend: {name: large, spare: true}}, rate_limit: {unit: hour, requests_per_unit: 2}}
- {key: net, value: 192.0.2.0/24, descriptors: [{key: host, value: "a:80", rate_limit: {unit: hour, requests_per_unit: 1}}]}
- {key: site, value: a.example, rate_limit: {unit: hour, requests_per_unit: 1}}
- {key: tenant, value_to_metric: true, descriptors: [{key: path, rate_limit: {unit: hour, requests_per_unit: 1}}]}
- {key: team, detailed_metric: true, rate_limit: {unit: hour, requests_per_unit: 4}}
`

// newService returns a service with the rules above, and with those that Envoy Gateway has sent.
func newService(t *testing.T, now *limit.Instant, o dropin.Options) *dropin.Service {
	files, _ := textfile.Read("../../node/testdata/xds")
	var all []ratelimit.Config
	for _, f := range append(files, textfile.File{Text: []byte(web)}) {
		text, _, isResource := strings.Cut(string(f.Text), `,"name":"shop`) // a file has no name
		if isResource {
			text += "}"
		}
		config, _, err := ratelimit.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, config)
	}
	tree, err := ratelimit.Build(all)
	if err != nil {
		t.Fatal(err)
	}
	e, _ := engine.New(engine.Options{Node: "a", Tallies: true, MaxKeys: 1000})
	if o.Now == nil {
		o.Now = func() limit.Instant { return *now }
	}
	o.Record = func(*request.Request, *request.Answer, time.Duration) {}
	o.Runner = call.NewRunner(o.Now)
	o.Tallies = e.Tallies()
	s := dropin.New(o)
	if _, err := s.SetTree(tree); err != nil {
		t.Fatal(err)
	}
	return s
}

// callOf reads descriptors such as "user=alice,path=/". A single word is its own value, and /NAME is a
// route. The keys cost and limit set these fields.
func callOf(text string) *rlsv3.RateLimitRequest {
	call := &rlsv3.RateLimitRequest{Domain: "web"}
	for descriptor := range strings.FieldsSeq(text) {
		d := &ratelimitv3.RateLimitDescriptor{}
		for entry := range strings.SplitSeq(descriptor, ",") {
			if entry[0] == '/' {
				call.Domain = "shop/edge/http"
				entry = "httproute/shop" + entry + "/rule/0/match/0/*"
			}
			key, value, hasValue := strings.Cut(entry, "=")
			switch n, _ := strconv.Atoi(value); {
			case key == "cost":
				d.HitsAddend = wrapperspb.UInt64(uint64(max(n, -n)))
				d.IsNegativeHits = n < 0
			case key == "limit":
				d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: uint32(n), Unit: typev3.RateLimitUnit_HOUR}
			case hasValue:
				d.Entries = append(d.Entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: key, Value: value})
			default:
				d.Entries = append(d.Entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: key, Value: key})
			}
		}
		call.Descriptors = append(call.Descriptors, d)
	}
	return call
}

// checkStep sends a call, and checks the answers to its repetitions: the rest of the first descriptor, or 429.
func checkStep(t *testing.T, s *dropin.Service, step string) {
	t.Helper()
	call, wants, _ := strings.Cut(step, ": ")
	for want := range strings.FieldsSeq(wants) {
		answer, err := s.ShouldRateLimit(t.Context(), callOf(call))
		got := fmt.Sprint(answer.GetStatuses()[0].GetLimitRemaining())
		if answer.GetOverallCode() == rlsv3.RateLimitResponse_OVER_LIMIT {
			got = "429"
		}
		if got != want || err != nil {
			t.Errorf("%.80s gets %s (%v), want %s", step, got, err, want)
		}
	}
}

// A second passes after each step.
func TestAnswers(t *testing.T) {
	const tokens, costs, both = "/tokens,rule-0-match-0=bob,cost=", "/costs,rule-0-match-0=a,cost=", "/other,rule-0-match--1 /other,rule-1-match--1"
	for name, steps := range map[string][]string{
		"a denied call charges other rules": {"/headers,rule-0-match-0=a /headers,rule-3-match-0: 2 1 0 429", "/headers,rule-3-match-0: 429"},
		"two headers":                       {"/headers,rule-2-match-0,rule-2-match-1: 1 0 429", "/headers,rule-2-match-0: 0"},
		"each address of a network":         {"/addresses,masked_remote_address=198.51.100.0/24,remote_address=a: 1 0 429"},
		"costs after the response":          {tokens + "8: 2", tokens + "0: 2", tokens + "8: 429", tokens + "0: 429"},
		"a budget that is exactly used":     {tokens + "10: 0", tokens + "0: 0"},
		"a denied cost closes the window":   {costs + "5: 5", costs + "6: 429", costs + "1: 429"},
		"a new plan keeps the count":        {"/plans,rule-0-match-0=a: 1 0 429", "/plans,rule-0-match-0=a,limit=5: 1 0 429"},
		"a limit above a billion":           {"user=a,limit=2000000001,cost=900000000: 1100000001 200000001 429"},
		"two windows":                       {both + ": 1 0 429", both + ": 429 429", "/other,rule-0-match--1: 1"},
		"a trial, and a limit of 0":         {"/modes,rule-0-match-0: 0 0 0", "/modes,rule-1-match-0: 429"},
		"many descriptors":                  {strings.Repeat("other ", 2000) + "user=a: 0 0 429"},
		"a descriptor twice":                {"user=a user=a: 1 429"},
		"the most exact rule":               {"user=admin: 4294967295", "user=bot-1: 0", "user=bot-2: 429", "user=a,path: 4294967294", "user=admin,path: 0"},
		"a rule replaces another":           {"gold=a user=a: 8 7 6", "user=a: 1"},
		"a quota alone":                     {"model=large: 1 0 429"},
		"the last quota denies":             {"model=small model=large: 0 0 429", "model=small user=a: 429"},
		"a limit denies beside a quota":     {"user=bot-1 model=large: 0 429"},
		"a refund":                          {"team=a,cost=3: 1", "team=a,cost=-2: 3", "team=a: 2 1 0 429"},
		"a refund is at most the count":     {"team=a: 3", "team=a,cost=-9 team=a,cost=-9: 4 4", "team=a: 3 2 1 0 429"},
		"a refund is never denied":          {"team=a,cost=9: 429", "team=a,cost=-1: 0", "team=a: 429"},
		"a refund of a saturated count":     {"team=a,cost=99999999999: 429", "team=a,cost=-99999999999: 0", "team=a: 429"},
	} {
		t.Run(name, func(t *testing.T) {
			now := limit.Instant(20_000 * limit.Day)
			s := newService(t, &now, dropin.Options{})
			for _, step := range steps {
				checkStep(t, s, step)
				now = now.Add(limit.Second)
			}
		})
	}
}

func TestExplainNamesTheCounter(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{})
	s.ShouldRateLimit(t.Context(), callOf("user=a"))
	question := &inspect.Request{Domain: "web"}
	question.Descriptors = []requestjson.Descriptor{{Entries: []requestjson.Entry{{Key: "user", Value: "a"}}}}
	e, err := s.Explain(question)
	if err != nil {
		t.Fatal(err)
	}
	f := e.Limits[0]
	if c, err := s.Look(&inspect.Client{Name: f.Name, Key: []string{f.Key[0].Value}}); err != nil || c.Remaining != 1 || c.Rate.String() != "2 per 1h" {
		t.Errorf("%+v has the counter %+v (%v)", f, c, err)
	}
}
