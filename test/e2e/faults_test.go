package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// outage is how long a scenario keeps something stopped. It is longer than enforcers use the
// last report of a peer that they cannot reach.
const outage = 12 * time.Second

// killEnforcer kills the program of an enforcer. The kubelet starts it again.
func killEnforcer(ctx context.Context, c *cluster) error {
	pods, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	if err := killProcess(&pods[0], "enforcer"); err != nil {
		return err
	}
	// The endpoint may be unready for too short a time to be seen, so wait for the restart
	// count.
	if err := await(ctx, "the kubelet to start it again", func() error {
		now, err := c.CoreV1().Pods(system).Get(ctx, pods[0].Name, metav1.GetOptions{})
		if err == nil && restarts(now) == restarts(&pods[0]) {
			err = errors.New(now.Name + " has not ended")
		}
		return err
	}); err != nil {
		return err
	}
	return c.awaitSettled(ctx, poolSize)
}

// restarts returns how often the containers of a pod were restarted.
func restarts(pod *corev1.Pod) (n int32) {
	for i := range pod.Status.ContainerStatuses {
		n += pod.Status.ContainerStatuses[i].RestartCount
	}
	return n
}

// awaitReady waits until the load sees n ready enforcers.
func (c *cluster) awaitReady(ctx context.Context, n int) error {
	return await(ctx, fmt.Sprintf("%d ready enforcers", n), func() error {
		if got := c.ready.count(); got != n {
			return fmt.Errorf("%d are ready", got)
		}
		return nil
	})
}

// rollingRestart replaces every pod of the pool, like a new image.
func rollingRestart(ctx context.Context, c *cluster) error {
	before, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	old := map[types.UID]bool{}
	for i := range before {
		old[before[i].UID] = true
	}
	if err := kubectl(ctx, "rollout", "restart", "deployment", "-n", system, "-l", pool); err != nil {
		return err
	}
	return await(ctx, "all pods to be replaced", func() error {
		pods, err := c.pods(ctx, pool)
		if err != nil {
			return err
		}
		for i := range pods {
			if old[pods[i].UID] {
				return errors.New(pods[i].Name + " still runs")
			}
		}
		return c.settled(ctx, poolSize)
	})
}

// scaleUpAndDown changes the number of enforcers, and ends with the original one.
func scaleUpAndDown(ctx context.Context, c *cluster) error {
	for _, n := range []int{6, 2, poolSize} {
		if err := kubectl(ctx, "scale", "deployment", "-n", system, "-l", pool, "--replicas", strconv.Itoa(n)); err != nil {
			return err
		}
		if err := c.awaitSettled(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// splitNetwork disconnects one enforcer from the others. The load, probes and the API server
// still reach it.
func splitNetwork(ctx context.Context, c *cluster) error {
	pods, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	lone := pods[0].Spec.NodeName
	each := func(what string) (err error) {
		for i := range pods[1:] {
			err = errors.Join(err, nodes(ctx, what, lone, pods[1+i].Spec.NodeName))
		}
		return err
	}
	if err := each("cut"); err != nil {
		return err
	}
	return errors.Join(sleep(ctx, outage), each("heal"))
}

// stopAPIServer kills the API server and starts it again.
func stopAPIServer(ctx context.Context, _ *cluster) error {
	if err := nodes(ctx, "kill", "kube-apiserver"); err != nil {
		return err
	}
	if err := errors.Join(sleep(ctx, outage), nodes(ctx, "start", "kube-apiserver")); err != nil {
		return err
	}
	return await(ctx, "the API server to answer", func() error { return kubectl(ctx, "get", "--raw=/readyz") })
}

// stopManager scales the manager to zero, and back after an outage.
func stopManager(ctx context.Context, c *cluster) error {
	scale := func(n string) error {
		return kubectl(ctx, "scale", "deployment", "-n", system, "-l", manager, "--replicas", n)
	}
	if err := scale("0"); err != nil {
		return err
	}
	err := await(ctx, "the manager to stop", func() error {
		pods, err := c.pods(ctx, manager)
		if err == nil && len(pods) > 0 {
			err = errors.New(pods[0].Name + " is still there")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := errors.Join(sleep(ctx, outage), scale("1")); err != nil {
		return err
	}
	return kubectl(ctx, "rollout", "status", "deployment", "-n", system, "-l", manager, "--timeout=90s")
}

// loseNode kills a node that runs an enforcer and not the manager. It starts the node again
// once another node runs the enforcer.
func loseNode(ctx context.Context, c *cluster) error {
	enforcers, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	managers, err := c.pods(ctx, manager)
	if err != nil {
		return err
	}
	lost := slices.IndexFunc(enforcers, func(p corev1.Pod) bool { return p.Spec.NodeName != managers[0].Spec.NodeName })
	if lost < 0 {
		return errors.New("every enforcer is on the node of the manager")
	}
	node := enforcers[lost].Spec.NodeName
	if err := nodes(ctx, "kill", node); err != nil {
		return err
	}
	if err := await(ctx, "another node to take over", func() error {
		if pods, err := c.pods(ctx, pool); err != nil || slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == enforcers[lost].UID }) {
			return errors.Join(err, errors.New("the pod of the dead node is still counted"))
		}
		return c.settled(ctx, poolSize)
	}); err != nil {
		return errors.Join(err, nodes(ctx, "start", node))
	}
	if err := nodes(ctx, "start", node); err != nil {
		return err
	}
	return kubectl(ctx, "wait", "--for=condition=Ready", "node/"+node, "--timeout=90s")
}
