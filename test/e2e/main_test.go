// Package e2e installs Sluice on a real cluster of three nodes. Under load it causes one
// failure after another, and compares the admitted requests with the limit. `make e2e` starts the
// cluster and runs the test.
package e2e

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// TestSluiceOnACluster installs Sluice with the commands of the README. The scenarios use this
// installation; the upgrade removes it and begins with the previous release. `make e2e
// TEST='-run /kill'` runs only the scenarios whose name contains "kill". At the usual length of the soak it
// runs the installation with its protection, kubectl sluice, the kill of an enforcer, the stop of all, the scenarios of
// platforms_test.go and models_test.go, and the upgrade.
func TestSluiceOnACluster(t *testing.T) {
	suite.Only(t, suite.E2E)
	c := connect(t)
	r := &results{}
	defer r.print(t.Output())
	current := c.install(t)
	t.Run("Baseline", c.checkBaseline)
	t.Run("kubectl sluice", c.checkUserRights)
	c.applyLimits(t)
	expect(t, "owns the count", "sluice keys exact per-client -n shop --key alice")
	t.Run(killed.name, func(t *testing.T) { c.run(t, &killed, r) })
	t.Run("firewall", func(t *testing.T) { c.runBehindAFirewall(t, r) })
	t.Run("IPv6", c.runOnIPv6)
	t.Run("all enforcers stop", c.stopAllEnforcers)
	t.Run("drains and a lost node", c.drainAndLoseNodes)
	t.Run("model calls", c.billModelCalls)
	if suite.Length(false, true) {
		c.runLongScenarios(t, r, current)
	}
	t.Run("restored Secrets", func(t *testing.T) { c.restoreSecrets(t, current) })
	previous := previousRelease(t)
	t.Run("upgrade from "+previous.name(), func(t *testing.T) { c.upgrade(t, r, previous, current) })
}

func (c *cluster) runLongScenarios(t *testing.T, r *results, current release) {
	t.Run("removed guest", c.lockOutGuest)
	t.Run("Restricted", c.checkRestricted)
	c.protect(t, "Open")
	t.Run("kind", func(t *testing.T) { c.deployToKind(t, current) }) // before Helm owns any field
	t.Run("recovery", func(t *testing.T) { c.loseEach(t, current) })
	t.Run("operators", c.tellOperators)
	t.Run("why", c.askWhy)
	t.Run("installation", func(t *testing.T) { c.changeInstallation(t, current) })
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) { c.run(t, &s, r) })
	}
	t.Run("storage", c.storeCounts)
	t.Run("PostgreSQL", c.storeInPostgres)
	t.Run("TLS", func(t *testing.T) { c.runWithTLS(t, r) })
	t.Run("teams", func(t *testing.T) { c.shareThePool(t, r) }) // last, because it leaves the pool full
}
