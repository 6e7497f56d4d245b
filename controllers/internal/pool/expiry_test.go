package pool

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/events"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestAnExpiringCertificateIsReported(t *testing.T) {
	const days = 24 * time.Hour
	for name, tc := range map[string]struct{ life, notice time.Duration }{
		"a year":    {365 * days, 21 * days},
		"four days": {4 * days, 1 * days},
	} {
		t.Run(name, func(t *testing.T) {
			now := fixture.Day
			recorder := events.NewFakeRecorder(10)
			r := &poolReconciler{events: recorder, now: func() time.Time { return now }}
			pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{TLS: &v1alpha1.TLS{SecretName: "sluice-tls"}}}
			s := &poolScope{pool: pool, memory: &poolMemory{}, certificate: &x509.Certificate{NotBefore: fixture.Day, NotAfter: fixture.Day.Add(tc.life)}}
			r.warnOfExpiry(s)
			if s.again != tc.life-tc.notice || len(recorder.Events) > 0 {
				t.Errorf("a new certificate has %d events, and the next pass is after %s", len(recorder.Events), s.again)
			}
			now = fixture.Day.Add(tc.life - tc.notice)
			r.warnOfExpiry(s)
			r.warnOfExpiry(s)
			if len(recorder.Events) != 1 {
				t.Fatalf("%d events, want 1", len(recorder.Events))
			}
			if text := <-recorder.Events; !strings.Contains(text, "CertificateExpires the certificate in Secret sluice-tls ends at "+fixture.Day.Add(tc.life).UTC().Format(time.RFC3339)) {
				t.Error(text)
			}
			s.certificate = &x509.Certificate{NotBefore: now, NotAfter: now.Add(tc.life)}
			r.warnOfExpiry(s)
			if len(recorder.Events) > 0 {
				t.Error("a renewed certificate has an event")
			}
		})
	}
	s := &poolScope{}
	(&poolReconciler{}).warnOfExpiry(s)
	if s.again != 0 {
		t.Error("a pool without TLS waits for the end of a certificate")
	}
}
