package state

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/observe"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
)

func TestAHostReportsWhatItsGuestsHaveSeen(t *testing.T) {
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	observer, err := observe.New(e.Inspector(), func() limit.Instant { return 1 }, prometheus.NewRegistry(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	cart := report.Traffic{Name: "cart"}
	web := report.Traffic{Name: "web"}
	small := report.Unsupplied{Namespace: "small"}
	s := report.State{Guests: []report.Guest{{Traffic: []report.Traffic{web, cart}}, {Traffic: []report.Traffic{web}, Unsupplied: []report.Unsupplied{small}}}}
	for i := range 2 * maxListed {
		s.Guests[0].Unsupplied = append(s.Guests[0].Unsupplied, report.Unsupplied{Namespace: "large", Policy: fmt.Sprint(i)})
	}
	(&Reporter{Observer: observer}).addObserved(&s)
	if !slices.Equal(s.Traffic, []report.Traffic{cart, web}) || s.Guests[0].Traffic != nil {
		t.Errorf("the host has the traffic %v, and its guest %v", s.Traffic, s.Guests[0].Traffic)
	}
	if len(s.Unsupplied) != maxListed || !slices.Contains(s.Unsupplied, small) {
		t.Errorf("the host lists %d values, want %d with that of the small namespace", len(s.Unsupplied), maxListed)
	}
}
