package pool

import (
	"crypto/x509"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// maxExpiryNotice is the longest time between the event CertificateExpires and the end of the
// certificate. Issuers such as cert-manager renew certificates of 90 days a month before their end.
const maxExpiryNotice = 21 * 24 * time.Hour

// expiryWarning returns the time from which a certificate should have been renewed: three weeks
// before its end, or after three quarters of a short life.
func expiryWarning(c *x509.Certificate) time.Time {
	return c.NotAfter.Add(-min(maxExpiryNotice, c.NotAfter.Sub(c.NotBefore)/4))
}

// warnOfExpiry writes an event, once for each certificate of a pool that expires soon.
func (r *poolReconciler) warnOfExpiry(s *poolScope) {
	if s.certificate == nil {
		return
	}
	if left := expiryWarning(s.certificate).Sub(r.now()); left > 0 {
		s.wakeIn(left)
		return
	}
	if end := s.certificate.NotAfter; !s.memory.expiry.Equal(end) {
		s.memory.expiry = end
		r.events.Eventf(s.pool, nil, corev1.EventTypeWarning, "CertificateExpires", "Check",
			"the certificate in Secret %s ends at %s: write a new one into the Secret, or find out why its issuer does not renew it",
			s.pool.Spec.TLS.SecretName, end.UTC().Format(time.RFC3339))
	}
}
