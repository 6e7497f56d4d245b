package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// storedQuotas are the domains of storedPolicies. Clients of the first one have exact sharing.
var storedQuotas = [...]string{"month", "day"}

const (
	// storedPolicies have the quotas that clients use before and after a restart of all nodes.
	storedPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: month, namespace: shop}
spec:
  domain: month
  limits:
  - {name: per-client, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 50, per: Month}, sharing: Exact}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: day, namespace: shop}
spec:
  domain: day
  limits:
  - {name: per-client, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 50, per: Day}}
`

	disks = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
`

	// disk is a volume on one node.
	disk = `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-%[1]s}
spec:
  storageClassName: disks
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %[2]s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[1]s]}]}]}}
`

	deleteClaims = "kubectl delete pvc -n sluice-system -l sluice.dev/pool=default" // in docs/pools.md
)

// An enforcer may lose the counts of its last second. Clients send slowly, so that this is a small
// part of a quota.
const (
	slowly     = 100 * time.Millisecond // between two requests of a client
	lostAtMost = int(time.Second / slowly)
)

// keptQuota has bounds for the admitted requests of each client. Least is for each of storedQuotas.
type keptQuota struct {
	least [len(storedQuotas)]int
	most  int
}

var (
	// allReplaced is for new enforcers that replace all others. Leased tokens may count as used when the owner
	// of a counter changes, so clients with exact sharing may get less.
	allReplaced = keptQuota{least: [...]int{spentBefore, quota}, most: quota}

	// allKilled is for enforcers that continue with their stored counts. A token may count twice if a client uses
	// it in the moment in which two enforcers meet.
	allKilled = keptQuota{least: [...]int{quota - 2, quota - 2}, most: quota + lostAtMost}
)

// storedUse has the admitted requests of each client, for each of storedQuotas.
type storedUse [len(storedQuotas)][clients]int

// storeCounts gives the pool volumes, and restarts all nodes at once. Clients then get only the rest of
// their quotas. At the end the pool has no volumes again.
func (c *cluster) storeCounts(t *testing.T) {
	ctx := t.Context()
	c.apply(t, storedPolicies)
	if err := errors.Join(
		kubectl(ctx, "wait", "--for=condition=Ready", "rlp/month", "rlp/day", "-n", "shop", "--timeout=90s"),
		c.awaitSettled(ctx, poolSize),
	); err != nil {
		t.Fatal(err)
	}
	all := c.addDisks(t)

	c.keepsQuotas(t, "switch to storage", allReplaced, func() error {
		return errors.Join(setStorage(ctx, `{"storageClassName": "disks"}`),
			kubectl(ctx, "wait", "--for=condition=CountsStored", "epool/default", "-n", system, "--timeout=90s"))
	})
	c.keepsQuotas(t, "restart of all nodes", allKilled, func() error {
		return errors.Join(atOnce(ctx, "kill", all), atOnce(ctx, "start", all))
	})
	c.keepsQuotas(t, "switch to memory", allReplaced, func() error {
		return errors.Join(setStorage(ctx, "null"),
			kubectl(ctx, "wait", "--for=delete", "statefulset", "-n", system, "-l", pool, "--timeout=90s"))
	})

	// The claims stay until no pod uses them.
	if err := errors.Join(documented(t, deleteClaims, ""), kubectl(ctx, "delete", "pv,storageclass", "--all"),
		kubectl(ctx, "delete", "rlp/month", "rlp/day", "-n", "shop")); err != nil {
		t.Error(err)
	}
}

// keepsQuotas checks that clients get only the rest of their quotas after an event.
func (c *cluster) keepsQuotas(t *testing.T, event string, want keptQuota, happen func() error) {
	t.Helper()
	ctx := t.Context()
	var used storedUse
	if err := c.spendStored(ctx, event, spentBefore, &used); err != nil {
		t.Fatal(err)
	}
	before := used
	began := time.Now()
	if err := errors.Join(happen(), c.awaitSettled(ctx, poolSize), c.awaitEndpoints(ctx),
		kubectl(ctx, "wait", "--for=condition=Ready", "epool/default", "-n", system, "--timeout=90s")); err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	if err := c.spendStored(ctx, event, requestedAfter, &used); err != nil {
		t.Fatal(err)
	}
	for i, domain := range storedQuotas {
		t.Logf("%s, %.1f s: used of quotas of %d per %s: %v, before it %v", event, took.Seconds(), quota, domain, used[i], before[i])
		least := slices.Min(used[i][:])
		most := slices.Max(used[i][:])
		if least < want.least[i] || most > want.most {
			t.Errorf("%s: clients used %d to %d of their quota per %s, want %d to %d", event, least, most, domain, want.least[i], want.most)
		}
	}
}

// awaitEndpoints waits until proxies know the present addresses of all enforcers. Otherwise requests would go
// to enforcers from before a restart, and get no answer.
func (c *cluster) awaitEndpoints(ctx context.Context) error {
	return await(ctx, "the addresses of all enforcers", func() error {
		pods, err := c.pods(ctx, pool)
		if err != nil {
			return err
		}
		var want []string
		for i := range pods {
			want = append(want, pods[i].Status.PodIP)
		}
		slices.Sort(want)
		if got := c.ready.hosts(); !slices.Equal(got, want) {
			return fmt.Errorf("%v, want %v", got, want)
		}
		return nil
	})
}

// spendStored sends a number of requests for each client of each of storedQuotas.
func (c *cluster) spendStored(ctx context.Context, event string, requests int, used *storedUse) error {
	var errs [len(storedQuotas)]error
	var spending sync.WaitGroup
	for i, domain := range storedQuotas {
		spending.Go(func() { errs[i] = c.spend(ctx, domain, event, requests, slowly, &used[i]) })
	}
	spending.Wait()
	return errors.Join(errs[:]...)
}

// addDisks adds a volume on each node, and returns the names of the nodes. They run on this machine, so
// they can use folders of the test.
func (c *cluster) addDisks(t *testing.T) (names []string) {
	t.Helper()
	list, err := c.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var volumes strings.Builder
	volumes.WriteString(disks)
	for i, folder := 0, t.TempDir(); i < len(list.Items); i++ {
		name := list.Items[i].Name
		path := filepath.Join(folder, name)
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&volumes, disk, name, path)
		names = append(names, name)
	}
	c.apply(t, volumes.String())
	return names
}

// setStorage sets spec.storage of the pool.
func setStorage(ctx context.Context, value string) error {
	return kubectl(ctx, "patch", "epool/default", "-n", system, "--type=merge", "-p", `{"spec": {"storage": `+value+`}}`)
}

// atOnce kills or starts several nodes at the same time.
func atOnce(ctx context.Context, what string, names []string) error {
	errs := make([]error, len(names))
	var doing sync.WaitGroup
	for i, name := range names {
		doing.Go(func() { errs[i] = nodes(ctx, what, name) })
	}
	doing.Wait()
	return errors.Join(errs...)
}
