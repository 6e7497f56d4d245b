package controllers

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// LeaseCheck returns a check that succeeds if this manager leads, or is allowed to take the Lease. A manager
// without that permission would never do any work, so it must not replace another one in a rollout.
func LeaseCheck(live client.Reader, writer client.Writer, key client.ObjectKey, elected <-chan struct{}) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-elected:
			return nil
		default:
		}
		lease := &coordinationv1.Lease{}
		lease.Namespace = key.Namespace
		lease.Name = key.Name
		err := live.Get(ctx, key, lease)
		switch {
		case apierrors.IsNotFound(err):
			err = writer.Create(ctx, lease, client.DryRunAll)
		case err == nil:
			err = writer.Update(ctx, lease, client.DryRunAll)
		}
		// The API server checks permissions before it notices that the leader has written the Lease meanwhile.
		if err == nil || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return nil
		}
		return fmt.Errorf("cannot take the Lease %s: check --namespace and the Role sluice-manager: %w", key, err)
	}
}

// DefaultPoolCheck returns a check that succeeds once the default pool limits requests, so that
// `helm install --wait` returns then. Later it always succeeds: a manager works without enforcers too.
//
// Before this manager is elected, the pool only has to exist. During an upgrade the old manager leads
// until the new one is ready, and only the new one can repair a pool that does not start.
func DefaultPoolCheck(reader client.Reader, namespace string, elected <-chan struct{}) func(context.Context) error {
	var succeeded atomic.Bool
	return func(ctx context.Context) error {
		if succeeded.Load() {
			return nil
		}
		pool := &v1alpha1.EnforcerPool{}
		if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: v1alpha1.DefaultPool}, pool); err != nil {
			return err
		}
		select {
		case <-elected:
		default:
			return nil
		}
		if !limits(pool) {
			return errors.New("no enforcer of the default pool is ready: kubectl describe epool says why")
		}
		succeeded.Store(true)
		return nil
	}
}

// limits reports whether an enforcer of a pool runs its policies, or the pool has no enforcers on
// purpose.
func limits(pool *v1alpha1.EnforcerPool) bool {
	s := &pool.Status
	off := s.Workload != nil && s.Workload.Desired == 0 && meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionAvailable)
	return off || !pool.BuiltByOperator() || s.Enforcers != nil && s.Enforcers.Programmed > 0
}
