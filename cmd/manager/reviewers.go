package main

import (
	"context"
	"slices"
	"time"

	"github.com/go-logr/logr"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// reviewersBinding is in config/default/reviewers.yaml. The chart does not need it.
	reviewersBinding = "sluice-reviewer-pools"

	reviewersInterval = 30 * time.Second
)

// reviewers lets the enforcers of all pools in the manager's namespace check tokens.
type reviewers struct {
	live      client.Reader
	writer    client.Writer
	namespace string
	log       logr.Logger
}

// NeedLeaderElection is false, because new enforcers need this before their manager leads.
func (reviewers) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (r reviewers) Start(ctx context.Context) error {
	failed := false
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		err := r.bind(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			r.log.Error(err, "Cannot update a ClusterRoleBinding, so protected pools may be unable to check tokens", "name", reviewersBinding)
		}
		failed = err != nil
	}, reviewersInterval)
	return nil
}

// bind makes the ServiceAccounts of the namespace the only subjects of reviewersBinding, if that exists.
func (r reviewers) bind(ctx context.Context) error {
	want := []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: "system:serviceaccounts:" + r.namespace}}
	var binding rbacv1.ClusterRoleBinding
	if err := r.live.Get(ctx, client.ObjectKey{Name: reviewersBinding}, &binding); err != nil || slices.Equal(binding.Subjects, want) {
		return client.IgnoreNotFound(err)
	}
	binding.Subjects = want
	return r.writer.Update(ctx, &binding)
}
