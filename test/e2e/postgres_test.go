package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/load"
)

const (
	usePostgres = `{"postgres": {"secretRef": {"name": "sluice-db"}, "poolName": "cluster"}}`

	globalPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: global, namespace: shop}
spec:
  domain: global
  limits:
  - {name: per-client, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 50, per: Month}, scope: Global}
`

	// globalStep is the number of requests that each client of globalPolicy sends before the move, and during the outage.
	globalStep = 10

	// globalExcess is 2 s of a client's traffic, which a Global limit may admit above its quota.
	globalExcess = 2 * lostAtMost
)

// storeInPostgres moves the pool from volumes to a database, and causes failures on the way and afterwards. At the end the
// pool has no storage again.
func (c *cluster) storeInPostgres(t *testing.T) {
	ctx := t.Context()
	db := startDatabase(t)
	c.apply(t, storedPolicies+"---\n"+globalPolicy)
	all := c.addDisks(t)
	var used [clients]int // of globalPolicy
	must(t, kubectl(ctx, "wait", "--for=condition=Ready", "rlp/month", "rlp/day", "rlp/global", "-n", "shop", "--timeout=90s"))
	must(t, setStorage(ctx, `{"storageClassName": "disks"}`), awaitPool(ctx, "Ready", "True"), c.awaitSettled(ctx, poolSize), c.awaitEndpoints(ctx))
	must(t, c.spend(ctx, "global", "global", globalStep, slowly, &used))

	c.keepsQuotas(t, "move to the database", allReplaced, func() error {
		c.moveWithMistakes(t, db)
		return errors.Join(documented(t, deleteClaims, ""), db.awaitUsage(ctx, &used))
	})
	c.keepsQuotas(t, "restart of all nodes with a database", allKilled, func() error {
		return errors.Join(atOnce(ctx, "kill", all), atOnce(ctx, "start", all))
	})

	must(t, db.Kill(), c.spend(ctx, "global", "global", globalStep, slowly, &used))
	must(t, awaitPool(ctx, "CountsStored", "False", "NotSynced", "connection refused"), awaitPool(ctx, "Ready", "True"))
	must(t, db.Restart(ctx), awaitPool(ctx, "CountsStored", "True"), db.awaitUsage(ctx, &used))
	wantUsed(t, "after the outage", &used, 2*globalStep, 2*globalStep)

	c.shareWithAnotherPool(t, db, &used)

	must(t, setStorage(ctx, "null"), awaitPool(ctx, "Ready", "True"), c.awaitSettled(ctx, poolSize))
	must(t, kubectl(ctx, "delete", "pv,storageclass", "--all"), kubectl(ctx, "delete", "secret/sluice-db", "-n", system),
		kubectl(ctx, "delete", "rlp/month", "rlp/day", "rlp/global", "-n", "shop"))
}

// moveWithMistakes starts the new enforcers with a wrong password, and while the old ones are down. The volumes then
// have the only copy of the counts.
func (c *cluster) moveWithMistakes(t *testing.T, db *database) {
	ctx := t.Context()
	must(t, setStorage(ctx, usePostgres), awaitPool(ctx, "CountsStored", "False", "moving from volumes")) // the new pods wait for the Secret
	must(t, scheduleOldEnforcers(ctx, `{"e2e": "nowhere"}`))

	c.apply(t, db.secret(wrongPassword))
	must(t, awaitPool(ctx, "GlobalLimitsShared", "False", "password authentication failed"))
	must(t, kubectl(ctx, "rollout", "status", "deployment/default-enforcers", "-n", system, "--timeout=90s"))
	showsNoPassword(t)

	// Any change of a pod makes its kubelet update the Secret's files, which otherwise takes a minute.
	c.apply(t, db.secret(rightPassword))
	err := await(ctx, "the enforcers to use the new password", func() error {
		return errors.Join(kubectl(ctx, "annotate", "pod", "-n", system, "-l", pool, "--overwrite", "e2e="+rand.Text()), poolHas(ctx, "GlobalLimitsShared", "True"))
	})
	must(t, err, awaitPool(ctx, "CountsStored", "False", "only 0 of 3 are in the pool"))
	showsNoPassword(t)

	must(t, scheduleOldEnforcers(ctx, "null"), awaitPool(ctx, "CountsStored", "True"))
	if left, err := command(ctx, "", "kubectl", "get", "pod", "-n", system, "-l", oldPods, "-o", "name"); left != "" || err != nil {
		t.Errorf("CountsStored is True, and these are left: %s (%v)", left, err)
	}
}

const oldPods = pool + ",statefulset.kubernetes.io/pod-name"

// scheduleOldEnforcers replaces all pods of the StatefulSet by pods with a node selector.
func scheduleOldEnforcers(ctx context.Context, selector string) error {
	patch := `{"spec": {"template": {"spec": {"nodeSelector": ` + selector + `}}}}`
	return errors.Join(kubectl(ctx, "patch", "statefulset/default-enforcers", "-n", system, "--type=merge", "-p", patch),
		kubectl(ctx, "delete", "pod", "-n", system, "-l", oldPods, "--ignore-not-found"))
}

// shareWithAnotherPool lets a pool outside the cluster use up the Global quotas.
func (c *cluster) shareWithAnotherPool(t *testing.T, db *database, used *[clients]int) {
	ctx := t.Context()
	other := db.startStandalone(t)
	must(t, awaitPool(ctx, "GlobalLimitsShared", "True", "cluster, standalone"))
	for i := range clients {
		for range quota {
			admitted, err := load.Ask(ctx, other, load.Call("global", clientName("global", i)), &rlsv3.RateLimitResponse{})
			must(t, err)
			if admitted {
				used[i]++
			}
		}
	}
	wantUsed(t, "with the other pool", used, quota, quota)
	must(t, c.spend(ctx, "global", "global", requestedAfter, slowly, used), db.awaitUsage(ctx, used))
	wantUsed(t, "back in the cluster", used, quota, quota+globalExcess)
}

func wantUsed(t *testing.T, when string, used *[clients]int, least, most int) {
	t.Helper()
	t.Logf("%s: used of Global quotas of %d: %v", when, quota, *used)
	if slices.Min(used[:]) < least || slices.Max(used[:]) > most {
		t.Errorf("%s: want %d to %d for each client", when, least, most)
	}
}

// showsNoPassword searches all that a user without access to Secrets can read.
func showsNoPassword(t *testing.T) {
	t.Helper()
	for _, line := range []string{"get epool,deployment,pod,configmap,event -o yaml", "logs --tail=-1 -l " + pool, "logs --tail=-1 -l " + manager} {
		out, err := command(t.Context(), "", "kubectl", strings.Fields(line+" -n "+system)...)
		must(t, err)
		if out == "" || strings.Contains(out, rightPassword) || strings.Contains(out, wrongPassword) {
			t.Errorf("kubectl %s shows a password, or nothing", line)
		}
	}
}

// poolHas returns nil if a condition of the pool is up to date, and has a status and some phrases.
func poolHas(ctx context.Context, condition, status string, phrases ...string) error {
	out, err := command(ctx, "", "kubectl", "get", "epool/default", "-n", system, "-o", "json")
	var p v1alpha1.EnforcerPool
	if err = errors.Join(err, json.Unmarshal([]byte(out), &p)); err != nil {
		return err
	}
	c := meta.FindStatusCondition(p.Status.Conditions, condition)
	lacks := func(phrase string) bool { return !strings.Contains(c.Reason+": "+c.Message, phrase) }
	if c == nil || c.ObservedGeneration != p.Generation || string(c.Status) != status || slices.ContainsFunc(phrases, lacks) {
		return fmt.Errorf("generation %d has %+v", p.Generation, c)
	}
	return nil
}

func awaitPool(ctx context.Context, condition, status string, phrases ...string) error {
	return await(ctx, fmt.Sprintf("%s to be %s with %q", condition, status, phrases), func() error {
		return poolHas(ctx, condition, status, phrases...)
	})
}

// must ends the test if one of some steps has failed.
func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
