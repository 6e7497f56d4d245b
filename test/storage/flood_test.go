package storage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/podspec"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Each client has a counter of ten limits, so a pool gets ten times as many as maxKeys allows. At full length, that is the default.
func TestAFloodOfClientsStaysWithinTheDefaultMemory(t *testing.T) {
	suite.Only(t, suite.Scale)
	const limits = 10
	maxKeys := suite.Length(50_000, 1_000_000)
	for _, c := range []struct {
		sharing string
		volumes bool
	}{{"Gossip", false}, {"Exact", false}, {"Local", false}, {"Gossip", true}} {
		t.Run(fmt.Sprintf("%s, volumes %v", c.sharing, c.volumes), func(t *testing.T) {
			var policy strings.Builder
			for i := range limits {
				fmt.Fprintf(&policy, "  - {name: l%d, key: [\"request.headers['x-api-key']\"], rate: {requests: 1000, per: Month}, algorithm: FixedWindow, sharing: %s}\n", i, c.sharing)
			}
			defaults := podspec.DefaultsFor(int32(maxKeys), c.volumes)
			env := append(defaults.Env, fmt.Sprint("SLUICE_MAX_KEYS=", maxKeys))
			p := launch(t, policy.String(), "", store{volumes: c.volumes}, env...)
			p.must(p.enforcers.AwaitConnected())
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
