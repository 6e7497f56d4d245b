package pool

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// usageSecretType lets users select these Secrets, and exclude them from their tools.
const usageSecretType = "sluice.dev/usage"

// createUsageSecrets creates the empty Secrets for the checkpoints of a pool without storage. Enforcers may not create Secrets,
// because they could then get the token of any ServiceAccount. Like volumes, the Secrets have no owner, and outlive their pool.
func (a *applier) createUsageSecrets(ctx context.Context, pool *v1alpha1.EnforcerPool) error {
	if !pool.BuiltByOperator() || pool.Spec.Storage != nil {
		return nil
	}
	for number := range v1alpha1.UsageSecrets {
		secret := &corev1.Secret{ObjectMeta: workload.Meta(pool, v1alpha1.UsageSecret(pool.Name, number)), Type: usageSecretType}
		err := a.client.Get(ctx, client.ObjectKeyFromObject(secret), a.stored(corev1.SchemeGroupVersion.WithKind("Secret")))
		if apierrors.IsNotFound(err) {
			err = client.IgnoreAlreadyExists(a.client.Create(ctx, secret, client.FieldOwner(fieldManager)))
		}
		if err != nil {
			return fmt.Errorf("create Secret %s: %w", secret.Name, err)
		}
	}
	return nil
}

// enqueuePoolOfSecret makes a pool replace a deleted Secret that has no owner.
func enqueuePoolOfSecret(_ context.Context, e event.DeleteEvent, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) {
	if pool := e.Object.GetLabels()[v1alpha1.LabelPool]; pool != "" {
		queue.Add(reconcile.Request{NamespacedName: client.ObjectKey{Namespace: e.Object.GetNamespace(), Name: pool}})
	}
}

// describeCheckpoints returns the warnings that saves fail, and that the Secrets are full. Each may be "".
func (f *poolFacts) describeCheckpoints() (failed, full string) {
	problem := ""
	if f.usageSecretsError != nil {
		problem = f.usageSecretsError.Error()
	}
	for _, e := range f.Enforcers {
		problem = cmp.Or(problem, e.Checkpoints.Problem)
		if e.Checkpoints.Full {
			full = report.CheckpointsFull
		}
	}
	if problem != "" {
		failed = fmt.Sprintf("%s (%s)", report.CheckpointsFail, kube.Shorten(problem, kube.MaxRejection))
	}
	return failed, full
}

// describeLostSecrets returns the warning that the pool has started without the usage of some Secrets, or "".
func (f *poolFacts) describeLostSecrets() string {
	for _, e := range f.Enforcers {
		if e.Checkpoints.Lost != "" {
			return e.Checkpoints.Lost
		}
	}
	return ""
}
