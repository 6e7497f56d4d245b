package state

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

func TestAQuotaThatResetsClientsSaysSo(t *testing.T) {
	per := func(name, per string) policy.Limit {
		return policy.Limit{Name: name, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: per}}
	}
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{per("quota", "Month"), per("rate", "1s"), per("holds", "Month")},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	now := limit.Instant(limit.Day)
	e := &Reporter{Now: func() limit.Instant { return now }, Log: slog.New(slog.NewTextHandler(&log, nil))}
	r := &engine.Report{Snapshot: snapshot, Shortages: map[uint64]memquota.Shortage{
		snapshot.Meters[0].Limit: {Lost: 3, Last: now}, snapshot.Meters[1].Limit: {Lost: 3, Last: now}, snapshot.Meters[2].Limit: {Refused: 3, Last: now},
	}}
	e.noteResets(r)
	e.noteResets(r)
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "limit=quota resets=3") {
		t.Errorf("the log is %q", got)
	}
	for _, l := range policiesOf(now, r, nil)[0].Limits {
		if !l.Full || l.Resets != (l.Name == "quota") {
			t.Errorf("limit %s has full %v and resets %v", l.Name, l.Full, l.Resets)
		}
	}
	if policiesOf(now.Add(fullTime), r, nil)[0].Limits[0].Resets {
		t.Error("the report does not end")
	}
}
