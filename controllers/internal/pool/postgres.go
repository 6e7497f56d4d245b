package pool

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// postgresPoolName returns the name of a pool in its database, or "" without a database. The default differs between
// clusters, and stays the same if the pool is deleted and applied again. There is no fallback: under another name,
// enforcers would start without their counts.
func (a *applier) postgresPoolName(ctx context.Context, pool *v1alpha1.EnforcerPool) (string, error) {
	postgres := pool.Postgres()
	if postgres == nil {
		return "", nil
	}
	if postgres.PoolName != "" {
		return postgres.PoolName, nil
	}
	system := a.stored(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := a.find(ctx, client.ObjectKey{Name: metav1.NamespaceSystem}, system); err != nil {
		return "", fmt.Errorf("spec.storage.postgres.poolName: its default needs the UID of namespace %s: %w: set a name",
			metav1.NamespaceSystem, err)
	}
	return fmt.Sprintf("%.8s/%s/%s", system.GetUID(), pool.Namespace, pool.Name), nil
}

// missingSecretError is the error for a Secret in spec.storage.postgres that does not exist.
type missingSecretError struct{ error }

// checkPostgresSecret returns an error if the Secret of a pool's database does not exist. It reads only metadata.
// Enforcers report what is wrong with the content.
func (a *applier) checkPostgresSecret(ctx context.Context, pool *v1alpha1.EnforcerPool) error {
	postgres := pool.Postgres()
	if postgres == nil {
		return nil
	}
	name := client.ObjectKey{Namespace: pool.Namespace, Name: postgres.SecretRef.Name}
	err := a.find(ctx, name, a.stored(corev1.SchemeGroupVersion.WithKind("Secret")))
	if apierrors.IsNotFound(err) {
		return &missingSecretError{fmt.Errorf("spec.storage.postgres.secretRef: Secret %s does not exist in namespace %s: "+
			"create it with the connection string in key %s, or name another one; new pods wait for it", name.Name, name.Namespace, postgres.SecretRef.Key)}
	}
	return err
}
