package pool

import (
	"context"
	"crypto/x509"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// trustCertificates updates the root certificates that verify the enforcers of a pool. It returns
// the certificate of the enforcers, or nil if they have no usable one.
func (r *poolReconciler) trustCertificates(ctx context.Context, pool *v1alpha1.EnforcerPool) (*x509.Certificate, error) {
	roots, leaf, err := kube.ReadRoots(ctx, r.applier.live, pool)
	if roots != nil {
		r.clients.SetRoots(pool.Name, pool.ServerName(), roots)
	}
	return leaf, err
}
