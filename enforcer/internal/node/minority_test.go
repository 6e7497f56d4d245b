package node_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// minorityWarnings counts the warnings about a minority in a log.
type minorityWarnings struct{ atomic.Int64 }

func (m *minorityWarnings) Write(line []byte) (int, error) {
	if text := string(line); strings.Contains(text, "level=WARN") && strings.Contains(text, "at most half") {
		m.Add(1)
	}
	return len(line), nil
}

// An enforcer whose only peer is listed but silent stays ready. Operators must see why it denies requests.
func TestOperatorsSeeAMinority(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(5))
		var warnings minorityWarnings
		own, other := enforcertest.FreeAddress(t), enforcertest.FreeAddress(t)
		o := enforcer.Options{Node: "a", Policies: path, GossipListen: own, Peers: own + "," + other, Log: slog.New(slog.NewTextHandler(&warnings, nil))}
		e := start(t, o)
		shows := func(want bool) func() error {
			return func() error {
				resp, err := http.Get("http://" + e.Admin + "/readyz")
				if err != nil {
					return err
				}
				defer resp.Body.Close()
				ready, _ := io.ReadAll(resp.Body)
				var state report.State
				if err := e.get("/v1/state", &state); err != nil {
					return err
				}
				if resp.StatusCode != http.StatusOK || strings.Contains(string(ready), "at most half") != want || state.Minority != want || warnings.Load() != 1 {
					return fmt.Errorf("/readyz says %q, the state %v, and the log has %d warnings", ready, state.Minority, warnings.Load())
				}
				return nil
			}
		}
		enforcertest.Soon(t, "the minority to show", shows(true))
		e.hasMetric("sluice_minority 1")
		start(t, enforcer.Options{Node: "b", Policies: path, GossipListen: other, Peers: o.Peers})
		enforcertest.Soon(t, "the end of the minority", shows(false))
		e.hasMetric("sluice_minority 0")
	})
}
