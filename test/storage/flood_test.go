package storage

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/test/podspec"
)

// launchForFlood starts a pool with the settings of default pods. It has ten quotas, so each client needs ten counters.
func launchForFlood(t *testing.T, sharing string, maxKeys int, volumes bool) (*pool, podspec.Defaults) {
	var policy strings.Builder
	for i := range 10 {
		fmt.Fprintf(&policy, "  - {name: l%d, key: [\"request.headers['x-api-key']\"], rate: {requests: 1000, per: Month}, algorithm: FixedWindow, sharing: %s}\n", i, sharing)
	}
	defaults := podspec.DefaultsFor(int32(maxKeys), volumes)
	env := append(defaults.Env, fmt.Sprint("SLUICE_MAX_KEYS=", maxKeys))
	p := launch(t, policy.String(), "", store{volumes: volumes}, env...)
	p.must(p.enforcers.AwaitConnected())
	return p, defaults
}

// The enforcers have no CPU time to spare, and must still answer each other.
func TestAFloodOfClientsDoesNotSplitThePool(t *testing.T) {
	suite.Only(t, suite.Timing)
	const maxKeys, callers = 100_000, 600
	p, _ := launchForFlood(t, "Gossip", maxKeys, false)
	losses := func() (count int) {
		for _, e := range p.enforcers {
			log, err := os.ReadFile(e.Log)
			p.must(err)
			count += strings.Count(string(log), "State:Unreachable")
		}
		return count
	}
	before := losses()
	stalls := stall.Start()
	p.useOnceInParallel(maxKeys, callers)
	if lost := losses() - before; lost > 0 {
		// The flood itself causes many short stalls of this process, so only long ones count.
		long := slices.DeleteFunc(slices.Clone(stalls.Stalls()), func(s stall.Interval) bool { return s.To-s.From < 2*stall.Threshold })
		long.Missed(t, "enforcers have lost a peer %d times", lost)
	}
}

// The pool gets ten times as many counters as maxKeys allows. At full length, maxKeys has its default.
func TestAFloodOfClientsStaysWithinTheDefaultMemory(t *testing.T) {
	suite.Only(t, suite.Large)
	maxKeys := suite.Length(50_000, 1_000_000)
	for _, c := range []struct {
		sharing string
		volumes bool
	}{{"Gossip", false}, {"Exact", false}, {"Local", false}, {"Gossip", true}} {
		t.Run(fmt.Sprintf("%s, volumes %v", c.sharing, c.volumes), func(t *testing.T) {
			p, defaults := launchForFlood(t, c.sharing, maxKeys, c.volumes)
			p.useOnce(maxKeys)
			for _, e := range p.enforcers {
				peak := p.peakMemory(e)
				t.Logf("%s: at most %.0f MB of %.0f", e.Name, peak/1e6, defaults.MemoryLimit/1e6)
				if peak > defaults.MemoryLimit {
					t.Errorf("%s has exceeded the memory limit of its pod", e.Name)
				}
			}
		})
	}
}
