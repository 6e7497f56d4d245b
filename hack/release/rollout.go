package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const namespace = "sluice-system"

// object has the fields of a Pod and of an EnforcerPool that show the state of a rollout.
type object struct {
	Kind     string
	Metadata struct {
		Name       string
		Labels     map[string]string
		Generation int64
	}
	Spec struct {
		Containers         []struct{ Env []variable }
		Image, ServiceName string
	}
	Status struct {
		Image              string
		ObservedGeneration int64
		Conditions         []struct{ Type, Status, Message string }
		ContainerStatuses  []struct {
			State struct {
				Waiting struct{ Reason, Message string }
			}
		}
	}
}

type variable struct{ Name, Value string }

// has reports whether a container of a pod has an environment variable. That identifies a build even if admission has
// rewritten the pod's image for a mirror, or put a sidecar first.
func (it *object) has(v variable) bool {
	for _, c := range it.Spec.Containers {
		if slices.Contains(c.Env, v) {
			return true
		}
	}
	return false
}

// awaitRollout waits until the manager and its enforcers run this build. Unlike kubectl wait, it
// prints what it waits for, such as an image that a node cannot pull.
func (o *options) awaitRollout(ctx context.Context, c cluster) error {
	timeout := time.After(o.timeout)
	printed := map[string]bool{} // a failing pod alternates between two reasons
	for {
		objects, err := list[object](ctx, c, "pods,enforcerpools.sluice.dev", "-n", namespace)
		if err == nil {
			err = o.rolledOut(objects)
		}
		if err == nil {
			o.say("Sluice is ready behind the Service sluice in the namespace %s", namespace)
			return nil
		}
		if !printed[err.Error()] {
			printed[err.Error()] = true
			o.say("waiting: %v", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			return fmt.Errorf("not ready after %v: %w\nFor details, run: kubectl describe deployment,pods -n %s", o.timeout, err, namespace)
		case <-time.After(time.Second):
		}
	}
}

// rolledOut returns nil if the rollout is complete, and otherwise what it waits for.
func (o *options) rolledOut(objects []object) error {
	manager := fmt.Errorf("no pod runs %s", o.image("manager"))
	pool := errors.New(`the manager has not created the pool "default"`)
	for _, it := range objects {
		switch {
		case it.Kind == "Pod" && it.Metadata.Labels["app.kubernetes.io/component"] == "manager":
			if manager != nil && it.has(variable{"ENFORCER_IMAGE", o.image("enforcer")}) {
				manager = it.ready()
			}
		case it.Kind == "EnforcerPool" && it.Metadata.Name == "default":
			followsManager := it.Spec.Image == "" && it.Spec.ServiceName == ""
			pool = it.ready()
			if pool == nil && followsManager && it.Status.Image != o.image("enforcer") {
				pool = fmt.Errorf("not all enforcers run %s", o.image("enforcer"))
			}
			if pool == nil && it.Status.ObservedGeneration < it.Metadata.Generation {
				pool = errors.New(`the manager has not seen the last change of the pool "default"`)
			}
		}
	}
	if manager != nil {
		return manager
	}
	return pool
}

// ready returns nil if the object is Ready, and otherwise the most specific reason that it has.
func (it *object) ready() error {
	reason := "it is starting"
	for _, c := range it.Status.Conditions {
		switch {
		case c.Type == "Ready" && c.Status == "True":
			return nil
		case (c.Type == "Ready" || c.Type == "PodScheduled") && c.Message != "":
			reason = c.Message
		}
	}
	for _, c := range it.Status.ContainerStatuses {
		if waiting := c.State.Waiting; waiting.Message != "" {
			reason = waiting.Reason + ": " + waiting.Message
		}
	}
	return fmt.Errorf("%s %s: %s", it.Kind, it.Metadata.Name, reason)
}
