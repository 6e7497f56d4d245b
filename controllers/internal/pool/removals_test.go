package pool

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy"
)

// quotasIn returns a document with one policy for each POLICY/LIMIT in a text. With "<NAME", the limit has a former name.
func quotasIn(text string) *policy.Document {
	d := &policy.Document{}
	for field := range strings.FieldsSeq(text) {
		field, former, _ := strings.Cut(field, "<")
		name, limit, _ := strings.Cut(field, "/")
		l := policy.Limit{Name: limit, Rate: policy.Rate{Per: "Month"}, Formerly: &policy.FormerName{Limit: former}}
		if limit == "short" {
			l.Rate.Per = "1m"
		}
		d.Policies = append(d.Policies, policy.Policy{Namespace: "shop", Name: name, Domain: name, Limits: []policy.Limit{l}})
	}
	return d
}

func TestARemovedQuotaCausesAWarning(t *testing.T) {
	usage := map[types.UID]observe.PolicyUsage{"": {{Name: "old", ActiveKeys: 1}, {Name: "new", ActiveKeys: 1}, {Name: "short", ActiveKeys: 1}, {Name: "unused"}}}
	const advice = "{policy: api, limit: old}"
	for history, warned := range map[string]string{
		"api/old other/x, api/new other/x":                    "api",
		"api/old, api/old web/old, web/old":                   "web",
		"api/new<old, api/new":                                "api",
		"api/new<old, api/third<new":                          "api",
		"api/old, api/new<old":                                "",
		"api/old, api/new, api/new<old":                       "",
		"api/old, api/new, api/old":                           "",
		"api/old, web/old, api/old web/old, api/old":          "",
		"api/old, api/new, api/old, api/new":                  "api",
		"api/old, , api/old, api/new":                         "api",
		"api/short other/unused, api/shorter other/unchanged": "",
	} {
		var r removals
		var d *policy.Document
		for text := range strings.SplitSeq(history, ",") {
			before := d
			d = quotasIn(text)
			r.compare(fixture.Day, before, d, usage)
		}
		results := map[types.NamespacedName]poolcache.PolicyResult{}
		for _, p := range d.Policies {
			results[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}] = poolcache.PolicyResult{}
		}
		r.warn(results, d)
		for name, result := range results {
			if got := result.RemovedQuotas; name.Name == warned && !strings.HasSuffix(got, advice) || name.Name != warned && got != "" {
				t.Errorf("%s: policy %s has the warning %q", history, name, got)
			}
		}
		r.expire(fixture.Day.Add(kube.OneDay))
		if len(r.quotas) > 0 {
			t.Errorf("%s: after a day, the pool still lists %v", history, r.quotas)
		}
	}
}

func TestAMuchShorterPeriodCausesAWarning(t *testing.T) {
	for _, c := range []struct {
		periods string
		clients int64
		later   time.Duration
		warns   bool
	}{
		{"Month 1m", 1, 27 * kube.OneDay, true},
		{"Month 1m", 1, 32 * kube.OneDay, false},
		{"Month 1m", 0, 0, false},
		{"Month 1m 2m", 1, 0, true},
		{"Month 1m Month", 1, 0, false},
		{"Month Day", 1, 0, true},
		{"Month Day", 1, kube.OneDay, false},
		{"Month 720h", 1, 0, false},
		{"1h 1m", 1, 0, false},
	} {
		var r removals
		var d *policy.Document
		for per := range strings.FieldsSeq(c.periods) {
			before := d
			d = quotasIn("api/quota other/quota")
			d.Policies[0].Limits[0].Rate.Per = per
			r.compare(fixture.Day, before, d, map[types.UID]observe.PolicyUsage{"": {{Name: "quota", ActiveKeys: c.clients}}})
		}
		r.expire(fixture.Day.Add(c.later))
		results := map[types.NamespacedName]poolcache.PolicyResult{{Namespace: "shop", Name: "api"}: {}, {Namespace: "shop", Name: "other"}: {}}
		r.warn(results, d)
		for name, result := range results {
			want := c.warns && name.Name == "api"
			if got := result.RemovedQuotas; want && !strings.HasSuffix(got, "rate.per: Month") || !want && got != "" {
				t.Errorf("%+v: policy %s has the warning %q", c, name, got)
			}
		}
	}
}
