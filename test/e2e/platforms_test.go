package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// This file has the scenarios in which the cluster differs as real ones do.

// block makes the nodes drop some packets until the test ends.
func block(t *testing.T, what string) {
	t.Helper()
	shell(t, "hack/cluster/cluster.sh block "+what)
	t.Cleanup(func() {
		if err := nodes(context.WithoutCancel(t.Context()), "unblock", what); err != nil {
			t.Error(err)
		}
	})
}

// awaitOutput waits until a command of kubectl prints a text.
func awaitOutput(t *testing.T, want, line string) {
	t.Helper()
	if err := await(t.Context(), want, func() error {
		out, err := command(t.Context(), "", "kubectl", strings.Fields(line)...)
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("kubectl %s prints:\n%s", line, out)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

// runBehindAFirewall passes no UDP between nodes, and keeps the control plane from the admin ports, as is usual on EKS.
func (c *cluster) runBehindAFirewall(t *testing.T, r *results) {
	block(t, "udp")
	awaitOutput(t, "UDP does not pass", "sluice members")
	c.run(t, &scenario{"rolling restart without UDP", planned, rollingRestart}, r)

	block(t, "admin")
	expect(t, "owns the count", "sluice keys exact per-client -n shop --key alice")
	shell(t, "kubectl sluice backup "+filepath.Join(t.TempDir(), "usage.backup"))
}

// drainAndLoseNodes upgrades the nodes as a cloud does, which leaves two enforcers on one of them. Then that node fails.
func (c *cluster) drainAndLoseNodes(t *testing.T) {
	ctx := t.Context()
	customers := c.newCustomers(t, v1alpha1.DefaultPool, customerCount)
	for _, node := range []string{"n1", "n2", "n3"} {
		shell(t, "kubectl drain --delete-emptydir-data --timeout=2m "+node)
		if err := c.awaitSettled(ctx, poolSize); err != nil {
			t.Fatal(err)
		}
		shell(t, "kubectl uncordon "+node)
		customers.check(t, "the drain of "+node)
	}
	crowded := c.crowdedNode(t)
	awaitOutput(t, "node "+crowded+" runs 2 of 3 enforcers", "describe epool default -n "+system)

	shell(t, "hack/cluster/cluster.sh kill "+crowded)
	defer shell(t, "hack/cluster/cluster.sh start "+crowded+" && kubectl wait --for=condition=Ready --timeout=90s node/"+crowded)
	if err := errors.Join(c.awaitReady(ctx, 1), c.awaitSettled(ctx, poolSize)); err != nil {
		t.Fatal(err)
	}
	customers.check(t, "the loss of "+crowded)
	shell(t, "kubectl rollout status deployment/sluice-manager --timeout=90s -n "+system) // it may have been there too
}

// crowdedNode returns the node with two enforcers.
func (c *cluster) crowdedNode(t *testing.T) string {
	t.Helper()
	pods, err := c.pods(t.Context(), pool)
	seen := map[string]bool{}
	for i := range pods {
		node := pods[i].Spec.NodeName
		if seen[node] {
			return node
		}
		seen[node] = true
	}
	t.Fatalf("no node has two enforcers: %v (%v)", seen, err)
	return ""
}

// poolOnIPv6 has the Service in which the enforcers find each other, as an IPv6 cluster would make it.
const poolOnIPv6 = `apiVersion: v1
kind: Service
metadata: {name: six-enforcers, namespace: sluice-system}
spec: {clusterIP: None, ipFamilies: [IPv6], selector: {app.kubernetes.io/name: sluice, app.kubernetes.io/component: enforcer, sluice.dev/pool: six}}
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: six, namespace: sluice-system}
`

// runOnIPv6 starts a pool whose pods also have IPv4 with a default route, which leads to no pod on another node. EKS is like that.
// At the end the pool loses its counts with its Secrets, and gets them back from a backup.
func (c *cluster) runOnIPv6(t *testing.T) {
	const six = " epool/six -n " + system
	block(t, "ipv4")
	c.apply(t, poolOnIPv6)
	defer shell(t, "kubectl delete"+six)
	shell(t, "kubectl wait --for=condition=Ready --timeout=2m"+six)
	customers := c.newCustomers(t, "six", customerCount)
	customers.check(t, "the start")
	state, err := stateOf(t.Context(), &customers.enforcers(t)[0])
	if err != nil || len(state.Peers) != poolSize-1 || !netip.MustParseAddrPort(state.Peers[0].Address).Addr().Is6() {
		t.Errorf("peers %+v (%v), want two with IPv6", state.Peers, err)
	}
	if out := shell(t, "kubectl get"+six); strings.Contains(out, v1alpha1.ReasonCountsLost) || strings.Contains(out, "NoStorage") {
		t.Error("want no advice, and no warning about the first start")
	}

	backup := filepath.Join(t.TempDir(), "usage.backup")
	shell(t, "kubectl sluice backup --pool six "+backup)
	shell(t, "kubectl scale --replicas=0"+six+" && kubectl wait --for=delete pods --timeout=1m -l sluice.dev/pool=six -n "+system)
	deleteCheckpointsOf(t, "six")
	shell(t, "kubectl scale --replicas=3"+six+" && kubectl wait --for=condition=Ready --timeout=2m"+six)
	awaitOutput(t, v1alpha1.ReasonCountsLost, "get"+six)
	awaitOutput(t, "kubectl sluice restore FILE --replace --pool six", "get events -n "+system)
	awaitOutput(t, "3/3", "get"+six) // a pool is ready before all its enforcers are
	shell(t, "kubectl sluice restore "+backup+" --replace --pool six")
	awaitOutput(t, "lost=;", "get -o jsonpath=lost={.status.counts.lostAt};"+six)
	customers.check(t, "the restore")
}
