package enforcer_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/report"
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
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, perHour(5))
	var warnings minorityWarnings
	own, other := freeAddress(t), freeAddress(t)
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
	e.eventually("the minority shows", shows(true))
	e.hasMetric("sluice_minority 1")
	start(t, enforcer.Options{Node: "b", Policies: path, GossipListen: other, Peers: o.Peers})
	e.eventually("the minority has ended", shows(false))
	e.hasMetric("sluice_minority 0")
}
