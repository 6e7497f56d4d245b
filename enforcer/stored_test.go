package enforcer

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Operators see which limit each count belongs to, also after a change of the policies.
func TestStoredCountsNameTheirLimits(t *testing.T) {
	e := unserved(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec: {domain: web, limits: [{name: l, key: ["request.headers['x-api-key']"], rate: {requests: 100, per: Year}, algorithm: FixedWindow}]}
`)
	e.storage = openStorage(&Options{Storage: t.TempDir(), MaxKeys: 100, Log: e.opts.Log})
	year, err := decide.CalendarWindow(100, decide.Year)
	if err != nil {
		t.Fatal(err)
	}
	known := policy.LimitID(&policy.Policy{Namespace: "shop", Name: "web"}, &policy.Limit{Name: "l"})
	const sentLimit, sentVariant = 100, 1<<15 | uint16(decide.Year)<<1 // 100 per Year, see package engine
	now := e.clock.Now()
	add := func(at limit.Instant, key, id uint64, variant uint16) {
		e.storage.store.Consume(at, []usage.Change{{Counter: estimate.ID{Key: limit.Key{Hi: key << 56, Lo: key}, Limit: id, Variant: variant}, Params: &year, Price: 7, Used: 7}})
	}
	add(now, 1, known, 0)
	add(now, 2, known, 3)
	add(now, 3, sentLimit, sentVariant)
	add(now, 4, 0xabc, 0)
	add(now.Add(-400*limit.Day), 5, known, 0) // has ended

	var got []string
	for s := range e.storage.stored(e) {
		if s.Changed != now.Time() || s.Ends != year.WindowEnd(now).Time() {
			t.Errorf("counter %s changed at %v and ends at %v", s.Counter, s.Changed, s.Ends)
		}
		line, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		text, _, _ := strings.Cut(string(line), `,"changed"`)
		got = append(got, text)
	}
	want := []string{
		`{"node":"a","namespace":"shop","policy":"web","limit":"l","counter":"01000000000000000000000000000001","tokens":7`,
		`{"node":"a","namespace":"shop","policy":"web","limit":"l","counter":"02000000000000000000000000000002","tokens":7`,
		`{"node":"a","rate":{"requests":100,"per":"Year","burst":100},"counter":"03000000000000000000000000000003","tokens":7`,
		`{"node":"a","number":"0000000000000abc","counter":"04000000000000000000000000000004","tokens":7`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("stored counts (-want +got):\n%s", diff)
	}
}
