package counts

import (
	"log/slog"
	"maps"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/postgres"
	"github.com/sluice-dev/sluice/internal/pgtest"
)

func TestADatabaseKeepsTheCounts(t *testing.T) {
	source := postgres.Source{URL: pgtest.Database(t)}
	s := OpenDatabase(t.Context(), source, "default", 100, slog.New(slog.DiscardHandler))
	s.ProposeSeed(seed)
	e := attach(s, engine.Options{Node: "a", MaxKeys: 100}, 1)
	s.setSeed(e.Seed(), 0)
	use(s, start, must(decide.CalendarWindow(1000, decide.Year)), 1, 2)
	s.Write(start)
	if r := s.Report(); r.Problem != "" || r.Bytes == 0 {
		t.Errorf("the report is %+v", r)
	}
	want := all(s)
	_ = s.Close()
	s = OpenDatabase(t.Context(), source, "default", 100, slog.New(slog.DiscardHandler))
	defer s.Close()
	if got := all(s); !maps.Equal(got, want) || s.Seed() != seed.AfterRestart(0) {
		t.Errorf("%d counters and the seed %v: %+v", len(got), s.Seed(), s.Report())
	}
}
