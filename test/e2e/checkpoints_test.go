package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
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

// restoreSecrets rebuilds the cluster as the runbook says. The new installation has another gossip key, and runs before it gets
// the Secrets of the old one.
func (c *cluster) restoreSecrets(t *testing.T, current release) {
	ctx := t.Context()
	customers := c.newCustomers(t, v1alpha1.DefaultPool, customerCount)
	customers.deletePods(t) // so the Secrets have all usage
	text, err := command(ctx, "", "kubectl", "get", "secrets", "-n", system, "--field-selector", "type=sluice.dev/usage", "-o", "json")
	var saved corev1.SecretList
	if err = errors.Join(err, json.Unmarshal([]byte(text), &saved)); err != nil {
		t.Fatal(err)
	}
	c.uninstall(t, current)
	if err := errors.Join(current.apply(ctx), c.awaitSettled(ctx, poolSize)); err != nil {
		t.Fatal(err)
	}
	c.apply(t, fmt.Sprintf(customerPolicy, customers.pool))
	shell(t, "kubectl wait --for=condition=Ready --timeout=90s -n shop rlp/customers-"+customers.pool)
	for _, secret := range saved.Items {
		patch, _ := json.Marshal(map[string]any{"data": secret.Data}) // never fails for bytes
		if err := kubectl(ctx, "patch", "secret", secret.Name, "-n", system, "--type=merge", "-p", string(patch)); err != nil {
			t.Fatal(err)
		}
	}
	if err := await(ctx, "the restored usage", func() error {
		if usage := customers.askForAll(t, "balance", 0); usage[customers.used] != 2*customers.count {
			return fmt.Errorf("the quotas by their usage are %v", usage)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	customers.spend(t)
	customers.deletePods(t)
	customers.check(t, "the restore, more usage, and the deletion of all pods")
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
