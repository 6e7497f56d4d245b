package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// previousRelease returns the release that `make e2e` has built.
func previousRelease(t *testing.T) release {
	folder := os.Getenv("PREVIOUS")
	if folder == "" {
		t.Fatal("PREVIOUS names no folder with an earlier release: run make e2e")
	}
	return releaseOf(t, folder)
}

// upgrade removes Sluice and installs the previous release. Then it changes the manager and the
// enforcers to this release and back, in different orders. Neighbouring releases must work
// together in each combination. Two enforcers share a node, as after the drain of another.
func (c *cluster) upgrade(t *testing.T, r *results, previous, current release) {
	ctx := t.Context()
	c.uninstall(t, current)
	shell(t, "kubectl cordon n3")
	c.crowded = true
	defer func() {
		c.crowded = false
		shell(t, "kubectl uncordon n3")
	}()
	if err := errors.Join(previous.load(ctx), previous.apply(ctx), c.awaitSettled(ctx, poolSize)); err != nil {
		t.Fatal(err)
	}
	if err := kubectl(ctx, "apply", "--server-side", "-f", filepath.Join(previous.folder, "samples.yaml")); err != nil {
		t.Fatal(err)
	}
	c.applyLimits(t)
	customers := c.newCustomers(t, v1alpha1.DefaultPool, customerCount)
	before, err := policies(ctx)
	if err != nil {
		t.Fatal(err)
	}
	steps := []releases{
		{"upgrade", current, current, "", len(before)},
		{"only the manager goes back", previous, current, current.enforcer, len(before)},
		{"the enforcers go back, too", previous, previous, "", len(before)},
		{"upgrade of the manager only", current, previous, previous.enforcer, len(before)},
	}
	for _, step := range steps {
		s := scenario{previous.name() + ": " + step.name, planned, step.install}
		t.Run(step.name, func(t *testing.T) { c.run(t, &s, r) })
		if step.manager == current {
			customers.checkDoors(t)
		}
		customers.check(t, step.name)
		if step.manager == current && step.enforcers == current {
			customers.deletePods(t)
			customers.check(t, "the deletion of all pods")
		}
	}
	customers.deletePods(t)
	customers.check(t, "the deletion of all old pods")
	customers.spend(t)
	t.Run("kubectl sluice asks old enforcers", func(t *testing.T) { ask(t, "") })
	t.Run("Helm", func(t *testing.T) { c.upgradeWithHelm(t, previous, current) })
	customers.check(t, "the second upgrade")
	customers.deletePods(t)
	customers.check(t, "the second upgrade, and the deletion of all pods")
}

// releases is a combination of manager and enforcers.
type releases struct {
	name               string // of the step that leads to it
	manager, enforcers release
	image              string // spec.image of the pool; empty: the image that the manager selects
	policies           int    // that must stay in force
}

// install changes the cluster to the releases, and waits for the rollout.
func (to releases) install(ctx context.Context, c *cluster) error {
	if err := errors.Join(c.setPoolImage(ctx, to.image), to.manager.apply(ctx)); err != nil {
		return err
	}
	if err := errors.Join(c.awaitImages(ctx, to.manager.manager, to.enforcers.enforcer), c.awaitLeader(ctx), c.awaitInForce(ctx, to.policies)); err != nil {
		return err
	}
	// Another manager replaces the enforcers even if their image stays, because it has other defaults for their pods.
	return errors.Join(kubectl(ctx, "rollout", "status", "deployment", "-n", system, "-l", pool, "--timeout=90s"), c.awaitSettled(ctx, poolSize))
}

// awaitLeader waits until a current pod of the manager leads. Until then, the one that it replaces may still put policies in force.
func (c *cluster) awaitLeader(ctx context.Context) error {
	return await(ctx, "the new manager to lead", func() error {
		pods, err := c.pods(ctx, manager)
		if err != nil {
			return err
		}
		holder, err := command(ctx, "", "kubectl", "get", "lease", "sluice-manager", "-n", system, "-o", "jsonpath={.spec.holderIdentity}")
		if err == nil && !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return strings.Contains(holder, p.Name+"_") }) {
			err = fmt.Errorf("the Lease belongs to %q", holder)
		}
		return err
	})
}

// upgradeWithHelm installs the previous chart, and upgrades with its values. Helm must fail and
// roll back if enforcers cannot start, and must not succeed before all of them are new.
func (c *cluster) upgradeWithHelm(t *testing.T, previous, current release) {
	ctx := t.Context()
	shell(t, strings.Replace(byHelm, "charts/sluice", strconv.Quote(previous.folder+"/chart"), 1)+" --wait "+imageValues(previous.manager, previous.enforcer))
	if err := errors.Join(c.awaitImages(ctx, previous.manager, previous.enforcer), c.setPoolImage(ctx, "")); err != nil {
		t.Fatal(err)
	}
	// kubectl apply has left the objects that only this release has. A user of the previous chart has none of them.
	objects := func(r release) string {
		return "<(kubectl get -o name -f " + strconv.Quote(filepath.Join(r.folder, "install.yaml")) + " | sort)"
	}
	shell(t, "comm -23 "+objects(current)+" "+objects(previous)+" | xargs -r kubectl delete -n "+system)
	const upgrade = "helm upgrade sluice charts/sluice -n sluice-system --reuse-values --force-conflicts --wait --rollback-on-failure "
	missing := current.enforcer + "-missing"
	_, err := command(ctx, "", "bash", "-c", upgrade+"--set waitForPools.timeoutSeconds=20 "+imageValues(current.manager, missing))
	t.Log(err)
	if err == nil || !strings.Contains(err.Error(), "rolled back") || !strings.Contains(err.Error(), "ImagePull") {
		t.Error("without an enforcer image, helm must name the cause and roll back")
	}
	if err := c.awaitImages(ctx, previous.manager, previous.enforcer); err != nil {
		t.Fatal(err)
	}
	shell(t, upgrade+imageValues(current.manager, current.enforcer))
	if err := c.runImages(ctx, current.manager, current.enforcer); err != nil {
		t.Errorf("helm returned too early: %v", err)
	}
}

// setPoolImage sets the image of the pool. An empty one selects the image of the manager.
func (c *cluster) setPoolImage(ctx context.Context, image string) error {
	value := "null"
	if image != "" {
		value = strconv.Quote(image)
	}
	return kubectl(ctx, "patch", "epool", v1alpha1.DefaultPool, "-n", system, "--type=merge", "-p", `{"spec": {"image": `+value+`}}`)
}

// uninstall deletes all objects of a release, including the CRDs and with them the policies. No
// finalizer may block this. If the namespace's controller still finds a pod, it looks again only after half of that pod's grace period.
func (c *cluster) uninstall(t *testing.T, what release) {
	began := time.Now()
	if err := kubectl(t.Context(), "delete", "--timeout=4m", "-f", filepath.Join(what.folder, "install.yaml")); err != nil {
		t.Fatal(err)
	}
	t.Logf("uninstalled in %.1f s", time.Since(began).Seconds())
}

// awaitImages waits until manager and enforcers run these images, and no others.
func (c *cluster) awaitImages(ctx context.Context, managers, enforcers string) error {
	return await(ctx, "manager "+managers+" and enforcers "+enforcers, func() error {
		if err := c.runImages(ctx, managers, enforcers); err != nil {
			return err
		}
		return c.settled(ctx, poolSize)
	})
}

// runImages returns nil if manager and enforcers run these images, and no others.
func (c *cluster) runImages(ctx context.Context, managers, enforcers string) error {
	for labels, image := range map[string]string{manager: managers, pool: enforcers} {
		pods, err := c.pods(ctx, labels)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.Spec.Containers[0].Image != image }); i >= 0 {
			return fmt.Errorf("%s runs %s", pods[i].Name, pods[i].Spec.Containers[0].Image)
		}
	}
	return nil
}

// policies returns the policies of all namespaces.
func policies(ctx context.Context) ([]v1alpha1.RateLimitPolicy, error) {
	text, err := command(ctx, "", "kubectl", "get", "rlp", "-A", "-o", "json")
	if err != nil {
		return nil, err
	}
	var list v1alpha1.RateLimitPolicyList
	return list.Items, json.Unmarshal([]byte(text), &list)
}

// awaitInForce changes one policy. Then it waits until there are n policies, each is Ready in
// its current generation, and every enforcer reports that generation.
func (c *cluster) awaitInForce(ctx context.Context, n int) error {
	burst := strconv.Itoa(10 + int(time.Now().Unix()%1000))
	change := `[{"op": "replace", "path": "/spec/limits/0/burst", "value": ` + burst + `}]`
	if err := kubectl(ctx, "patch", "rlp", "storefront", "-n", "shop", "--type=json", "-p", change); err != nil {
		return err
	}
	return await(ctx, "every policy to be enforced", func() error {
		all, err := policies(ctx)
		if err != nil {
			return err
		}
		if len(all) != n {
			return fmt.Errorf("there are %d policies, want %d", len(all), n)
		}
		return c.enforced(ctx, all)
	})
}

func (c *cluster) enforced(ctx context.Context, all []v1alpha1.RateLimitPolicy) error {
	enforcers, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	for i := range enforcers {
		state, err := stateOf(ctx, &enforcers[i])
		if err != nil {
			return err
		}
		for j := range all {
			p := &all[j]
			if !slices.ContainsFunc(p.Status.Conditions, func(c metav1.Condition) bool {
				return c.Type == v1alpha1.ConditionReady && c.Status == metav1.ConditionTrue && c.ObservedGeneration == p.Generation
			}) {
				return fmt.Errorf("%s is not Ready: %v", p.Name, p.Status.Conditions)
			}
			if !slices.ContainsFunc(state.Policies, func(r report.Policy) bool {
				return r.Namespace == p.Namespace && r.Name == p.Name && r.Generation == p.Generation
			}) {
				return fmt.Errorf("%s does not run the current generation of %s", state.Node, p.Name)
			}
		}
	}
	return nil
}
