package inspector

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Operators see which limit each count belongs to, also after a change of the policies.
func TestStoredCountsNameTheirLimits(t *testing.T) {
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web",
		Limits: []policy.Limit{{Name: "l", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 100, Per: "Year"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	now := limit.InstantOf(time.Now())
	i := &Inspector{Node: "a", Now: func() limit.Instant { return now }}
	if i.Engine, err = engine.New(engine.Options{Node: "a", MaxKeys: 1000}); err != nil {
		t.Fatal(err)
	}
	i.Engine.Driver().SetPolicy(now, snapshot)
	var rows []record.LevelChange
	year, err := decide.CalendarWindow(100, decide.Year)
	if err != nil {
		t.Fatal(err)
	}
	known := policy.LimitID(&policy.Policy{Namespace: "shop", Name: "web"}, &policy.Limit{Name: "l"})
	const sentLimit, sentVariant = 100, 1<<15 | uint16(decide.Year)<<1 // 100 per Year, see package engine
	add := func(at limit.Instant, key, id uint64, variant uint16) {
		level := record.Level{Rule: record.NewRule(id, variant, year, false), State: year.Debit(decide.State{}, at, 5), Unshared: 2, At: at}
		rows = append(rows, record.LevelChange{Key: limit.Key{Hi: key << 56, Lo: key}, Level: level})
	}
	add(now, 1, known, 0)
	add(now, 2, known, 3)
	add(now, 3, sentLimit, sentVariant)
	add(now, 4, 0xabc, 0)
	add(now.Add(-400*limit.Day), 5, known, 0) // has ended

	levels := func(yield func(limit.Key, record.Level) bool) {
		for _, row := range rows {
			yield(row.Key, row.Level)
		}
	}
	var got []string
	for s := range i.Stored(levels) {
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
