package e2e

import (
	"fmt"
	"strings"
	"testing"
)

const (
	// deleteCheckpoints is in docs/reference/checkpoints.md.
	deleteCheckpoints = "kubectl delete secret -n sluice-system -l sluice.dev/pool=default --field-selector type=sluice.dev/usage"

	// manyCustomers have two records each.
	manyCustomers = 50_000

	poolForStops = `apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: stops, namespace: sluice-system}
`
)

// stopAllEnforcers checks that a pool without settings keeps its usage when its pods are deleted at once, and when it is deleted itself.
func (c *cluster) stopAllEnforcers(t *testing.T) {
	const stops = " epool/stops -n " + system
	c.apply(t, poolForStops)
	defer deleteCheckpointsOf(t, "stops")
	defer shell(t, "kubectl delete --cascade=foreground"+stops)
	awaitOutput(t, "3/3", "get"+stops)
	customers := c.newCustomers(t, "stops", manyCustomers)
	customers.deletePods(t)
	customers.check(t, "the deletion of all pods")
	if out := shell(t, "kubectl get"+stops); strings.Contains(out, "CountsLost") || strings.Contains(out, "Checkpoints") {
		t.Error("want no warning")
	}
	shell(t, "kubectl delete --cascade=foreground"+stops)
	c.apply(t, poolForStops)
	awaitOutput(t, "3/3", "get"+stops)
	customers.count = customerCount // a sample is enough, because no record has changed
	customers.check(t, "the deletion of the pool")
}

func deleteCheckpointsOf(t *testing.T, pool string) {
	t.Helper()
	shell(t, strings.Replace(deleteCheckpoints, "=default", "="+pool, 1))
}

// deletePods deletes all enforcers at once, and waits for their successors. None of those is ready before the last old one has
// ended, as when a cluster stops for the night.
func (c *customers) deletePods(t *testing.T) {
	t.Helper()
	shell(t, "kubectl cordon n1 n2 n3")
	shell(t, fmt.Sprintf("kubectl delete pods -n %s -l sluice.dev/pool=%s", system, c.pool))
	shell(t, "kubectl uncordon n1 n2")
	if !c.cluster.crowded {
		shell(t, "kubectl uncordon n3")
	}
	shell(t, fmt.Sprintf("kubectl wait --for=condition=Ready --timeout=2m pods -n %s -l sluice.dev/pool=%s", system, c.pool))
	shell(t, fmt.Sprintf("kubectl wait --for=condition=Ready --timeout=2m epool/%s -n %s", c.pool, system))
}
