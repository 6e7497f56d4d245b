package policytest_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
	"github.com/sluice-dev/sluice/plugin"
	"github.com/sluice-dev/sluice/plugin/internal/policytest"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

const (
	hourly    = "rate: {requests: 3, per: 1h}"
	short     = "rate: {requests: 3, per: 30s}"
	manifests = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api, namespace: shop}
spec:
  domain: web
  limits:
  - {name: quota, key: ["request.headers['user']"], ` + hourly + `}
---
{apiVersion: sluice.dev/v1alpha1, kind: EnforcerPool, metadata: {name: default}, spec: {}}
`
)

// version is a file with manifests, and its policies.
type version struct {
	path     string
	snapshot *policy.Snapshot
}

func edited(t *testing.T, pairs ...string) version {
	t.Helper()
	path := filepath.Join(t.TempDir(), "manifests.yaml")
	if err := os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(manifests)), 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := source.Read(t.Context(), source.Input{Paths: []string{path}, UsePools: true})
	if err != nil {
		t.Fatal(err)
	}
	if m.Invalid != nil {
		t.Fatal(m.Invalid)
	}
	snapshot, err := policy.Compile(m.Documents[0])
	if err != nil {
		t.Fatal(err)
	}
	return version{path, snapshot}
}

// verdict reports whether kubectl sluice diff lists a change. It must do so exactly if a used-up client is admitted again.
func verdict(t *testing.T, old, next version) (listed bool) {
	t.Helper()
	var out strings.Builder
	err := plugin.Run(t.Context(), plugin.Options{Out: &out}, plugin.Diff{Old: []string{old.path}, New: []string{next.path}, Strict: true})
	listed = errors.Is(err, plugin.ErrHarmfulChanges)
	if err != nil && !listed {
		t.Fatal(err)
	}
	r := &testfile.Request{
		Domain: old.snapshot.Document.Policies[0].Domain,
		Fields: requestjson.Request{Method: "GET", Path: "/", Headers: map[string]string{"user": "alice", "org": "acme"}},
	}
	expiresLater := strings.Contains(out.String(), "expires much sooner")
	onlyLocal := strings.Contains(out.String(), "each enforcer admits") && strings.Contains(out.String(), ": 1 change") // one engine cannot show that
	if admitted := policytest.AdmitsAfterChange(t, old.snapshot, next.snapshot, r); admitted != (listed && !onlyLocal) && !expiresLater {
		t.Errorf("a used-up client is admitted: %v, but diff says: %s", admitted, out.String())
	}
	return listed
}

func TestDiffListsTheEditsThatFreeAUsedUpClient(t *testing.T) {
	type edits = []string
	for name, c := range map[string]struct {
		old, next edits
		want      bool
	}{
		"rename the limit":     {nil, edits{"quota", "hourly"}, true},
		"rename the policy":    {nil, edits{"name: api", "name: web"}, true},
		"a former limit":       {nil, edits{"quota", "hourly, formerly: {limit: quota}"}, false},
		"a former policy":      {nil, edits{"name: api", "name: web", "quota", "quota, formerly: {policy: api}"}, false},
		"its default domain":   {edits{"domain: web", ""}, edits{"domain: web", "", "name: api", "name: web", "quota", "quota, formerly: {policy: api}"}, true},
		"rename again":         {edits{"quota", "second, formerly: {limit: quota}"}, edits{"quota", "third, formerly: {limit: quota}"}, false},
		"not the first name":   {edits{"quota", "second, formerly: {limit: quota}"}, edits{"quota", "third, formerly: {limit: second}"}, true},
		"drop formerly":        {edits{"quota", "quota, formerly: {limit: first}"}, nil, true},
		"another namespace":    {nil, edits{"shop", "store"}, true},
		"another domain":       {nil, edits{"web", "www"}, true},
		"write out the domain": {edits{"domain: web", ""}, edits{"web", "shop.api"}, false},
		"another key":          {nil, edits{"user", "org"}, true},
		"a longer key":         {nil, edits{"key: [", "key: [request.path, "}, true},
		"reformat the key":     {nil, edits{"'user'", ` \"user\" `}, false},
		"a lower rate":         {nil, edits{"requests: 3", "requests: 2"}, false},
		"a further limit":      {nil, edits{"limits:", "limits:\n  - {name: first, " + short + "}"}, false},
		"Shadow":               {nil, edits{"quota", "quota, mode: Shadow"}, true},
		"Shadow by default":    {nil, edits{"spec: {}", "spec: {defaults: {mode: Shadow}}"}, true},
		"an unused default":    {nil, edits{"spec: {}", "spec: {defaults: {mode: Shadow}}", "quota", "quota, mode: Enforce"}, false},
		"Exact by default":     {edits{hourly, short}, edits{hourly, short, "spec: {}", "spec: {defaults: {sharing: Exact}}"}, true},
		"an unlimited client":  {nil, edits{"quota", "quota, overrides: [{key: [alice], unlimited: true}]"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := verdict(t, edited(t, c.old...), edited(t, c.next...)); got != c.want {
				t.Errorf("listed: %v, want %v", got, c.want)
			}
		})
	}
}

func TestDiffAgreesWithTheEngineForEachPairOfLimits(t *testing.T) {
	const slots = "inFlight: {requests: 3, timeout: 10m}"
	versions := map[string]version{}
	for name, fields := range map[string]string{
		"hourly":        hourly,
		"hourly Exact":  hourly + ", sharing: Exact",
		"hourly Local":  hourly + ", sharing: Local",
		"Global":        hourly + ", scope: Global, keyVisibility: Plain",
		"sliding":       hourly + ", algorithm: SlidingWindow",
		"override":      short + ", overrides: [{key: [alice], " + hourly + "}]",
		"month":         "algorithm: FixedWindow, rate: {requests: 3, per: Month}",
		"billing month": "algorithm: FixedWindow, rate: {requests: 3, per: Month, startDay: 15, timeZone: Asia/Tokyo}",
		"short":         short,
		"short Exact":   short + ", sharing: Exact",
		"short Local":   short + ", sharing: Local",
		"strict":        short + ", algorithm: SlidingWindow, strict: true",
		"ban":           short + ", ban: 10m",
		"queue":         short + ", wait: {upTo: 1s}",
		"slots":         slots,
		"fair slots":    slots + ", algorithm: FairShare",
		"fair":          short + ", algorithm: FairShare",
		"fair queue":    short + ", algorithm: FairShare, wait: {upTo: 1s}",
	} {
		versions[name] = edited(t, hourly, fields)
	}
	for from, old := range versions {
		for to, next := range versions {
			t.Run(from+" to "+to, func(t *testing.T) { verdict(t, old, next) })
		}
	}
}
