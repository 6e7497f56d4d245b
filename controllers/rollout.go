package controllers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/pool"
	"github.com/sluice-dev/sluice/controllers/workload"
)

// rolloutInterval is the time between two checks of AwaitRollout.
const rolloutInterval = time.Second

// AwaitRollout waits until a manager with these options has rolled out the pools that depend on
// them. It changes nothing. Report gets every new reason for waiting. If ctx ends first, the error
// is the last reason. It fails at once if o.DefaultPoolSpec is invalid.
func AwaitRollout(ctx context.Context, c client.Client, o Options, report func(reason string)) error {
	last := errors.New("the API server has not answered")
	for {
		err := checkRollout(ctx, c, o)
		if err == nil || apierrors.IsInvalid(err) {
			return err
		}
		if ctx.Err() == nil && err.Error() != last.Error() {
			last = err
			report(err.Error())
		}
		select {
		case <-ctx.Done():
			return last
		case <-time.After(rolloutInterval):
		}
	}
}

// checkRollout returns why a rollout is not complete, or nil. It ignores pools with an image or
// enforcers of their own: their problems must not fail an upgrade.
func checkRollout(ctx context.Context, c client.Client, o Options) error {
	var pools v1alpha1.EnforcerPoolList
	if err := c.List(ctx, &pools, client.InNamespace(o.Namespace)); err != nil {
		return fmt.Errorf("list the EnforcerPools: %w", err)
	}
	if o.DefaultPool {
		if err := checkDefaultPool(ctx, c, o, pools.Items); err != nil {
			return err
		}
	}
	var errs []error
	for _, p := range pools.Items {
		configured := p.Name == v1alpha1.DefaultPool && len(o.DefaultPoolSpec) > 0
		if !p.BuiltByOperator() || !p.DeletionTimestamp.IsZero() || p.Spec.Image != "" && !configured {
			continue
		}
		if problem := rolloutProblem(&p, workload.Input{Pool: &p, Image: o.Image}.EnforcerImage()); problem != "" {
			errs = append(errs, fmt.Errorf("EnforcerPool %s: %s", p.Name, problem))
		}
	}
	return errors.Join(errs...)
}

// checkDefaultPool returns an error unless the default pool is among the pools, with the settings of
// o.DefaultPoolSpec. It has them if a dry run of their apply changes nothing.
func checkDefaultPool(ctx context.Context, c client.Client, o Options, pools []v1alpha1.EnforcerPool) error {
	wanted := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: v1alpha1.DefaultPool}}
	i := slices.IndexFunc(pools, func(p v1alpha1.EnforcerPool) bool { return p.Name == wanted.Name })
	if i >= 0 {
		wanted = &pools[i]
	}
	if pool.NeedsDefaultSpec(wanted, o.DefaultPoolSpec) {
		applied, err := pool.ApplyDefaultSpec(ctx, client.NewDryRunClient(c), wanted, o.DefaultPoolSpec)
		if err != nil && pool.EmptyingPatch(err) == nil {
			return err
		}
		if err != nil || applied.Generation != wanted.Generation {
			return errors.New("EnforcerPool default: the manager has not applied its settings yet")
		}
	}
	if i < 0 {
		return errors.New("EnforcerPool default: the manager has not created it yet")
	}
	return nil
}

// rolloutProblem returns why a pool is not ready with an image, or "" if it is. A pool that is
// scaled to 0 only needs the image.
func rolloutProblem(p *v1alpha1.EnforcerPool, image string) string {
	s := &p.Status
	ready := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReady)
	if ready == nil || s.ObservedGeneration != p.Generation {
		return "the manager has not seen its spec yet"
	}
	off := ready.Reason == v1alpha1.ReasonNoEnforcers && s.Workload != nil && s.Workload.Desired == 0
	switch {
	case ready.Status != metav1.ConditionTrue && !off:
		return ready.Reason + ": " + ready.Message
	case s.Image == "":
		return "it has no status.image: the new manager has not taken over yet, or the CRDs are older than the manager"
	case s.Image != image:
		return fmt.Sprintf("it runs %s instead of %s: the new manager has not taken over yet", s.Image, image)
	}
	return ""
}
