package integration

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// writeCertificate writes the Secret sluice-tls with the keys that cert-manager uses.
func (w *world) writeCertificate(authority *certtest.Authority, pair certtest.Pair) {
	w.Helper()
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "sluice-tls"}, Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": authority.PEM},
	}
	if err := w.client.Update(w.Context(), secret); err != nil {
		w.create(secret)
	}
}

// serverName returns the name in the certificates of the pool "default".
func (w *world) serverName() string { return "sluice." + w.operator + ".svc" }

func TestInvalidCertificatesAreReported(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{TLS: &v1alpha1.TLS{
		SecretName:       "sluice-tls",
		ClientValidation: &v1alpha1.ClientValidation{CACertificateRefs: []v1alpha1.CACertificateRef{{Kind: "Secret", Name: "proxies"}}},
	}})
	authority := certtest.New(t)
	awaitMessage := func(message string) {
		t.Helper()
		w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "InvalidCertificateRef: "+message)
	}
	awaitMessage("spec.tls.secretName: Secret sluice-tls does not exist in namespace " + w.operator + ": create it, or name another one; new pods wait for it")
	w.writeCertificate(authority, authority.Issue("sluice.example.com"))
	awaitMessage("spec.tls.secretName: Secret sluice-tls: x509: certificate is valid for sluice.example.com, not " + w.serverName() + ": add that name to its dnsNames")
	w.writeCertificate(authority, certtest.Pair{Certificate: authority.Issue(w.serverName()).Certificate, Key: authority.Issue(w.serverName()).Key})
	awaitMessage("spec.tls.secretName: Secret sluice-tls: tls: private key does not match public key: write a certificate in tls.crt and its private key in tls.key, both in PEM")
	w.writeCertificate(authority, authority.Issue(w.serverName()))
	awaitMessage("spec.tls.clientValidation.caCertificateRefs[0]: Secret proxies does not exist in namespace " + w.operator + ": create it, or name another one; new pods wait for it")
	proxies := metav1.ObjectMeta{Namespace: w.operator, Name: "proxies"}
	w.create(&corev1.Secret{ObjectMeta: proxies})
	awaitMessage("spec.tls.clientValidation.caCertificateRefs[0]: Secret proxies has no certificate in ca.crt: add the certificates of the authorities, in PEM")
	authorities := &corev1.ConfigMap{ObjectMeta: proxies, Data: map[string]string{"ca.crt": "none"}}
	w.create(authorities)
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.TLS.ClientValidation.CACertificateRefs[0].Kind = "ConfigMap" })
	awaitMessage("spec.tls.clientValidation.caCertificateRefs[0]: ConfigMap proxies has no certificate in ca.crt: add the certificates of the authorities, in PEM")
	for _, step := range []struct{ certificates, message string }{
		{string(authority.PEM), ""},
		{"gone", "spec.tls.clientValidation.caCertificateRefs[0]: ConfigMap proxies has no certificate in ca.crt: add the certificates of the authorities, in PEM"},
		{string(authority.PEM), ""},
	} {
		authorities.Data["ca.crt"] = step.certificates
		if err := w.client.Update(t.Context(), authorities); err != nil {
			t.Fatal(err)
		}
		if step.message != "" {
			awaitMessage(step.message)
		} else {
			w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RollingOut: 0 of 3 enforcers match the spec")
		}
	}

	// The Deployment changes with spec.tls, in both directions.
	w.awaitAdmin("admin-tls HTTPS true")
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.TLS = nil })
	w.awaitAdmin("admin HTTP false")
}

// awaitAdmin waits for the name and the scheme of the port admin in the Deployment, and for the
// presence of the certificate flag.
func (w *world) awaitAdmin(want string) {
	w.Helper()
	wait.For(w, "the port admin is "+want, func() error {
		container := w.deployment().Spec.Template.Spec.Containers[0]
		hasFlag := slices.Contains(container.Args, "--tls-cert-file=/etc/sluice/tls/tls.crt")
		if got := fmt.Sprint(container.Ports[2].Name, " ", container.LivenessProbe.HTTPGet.Scheme, " ", hasFlag); got != want {
			return errors.New(got)
		}
		return nil
	})
}

// TestSwitchingAPoolToTLS runs an enforcer with TLS and one without, as during a rollout. Then
// the pool's authority changes, and enforcers still have old certificates. The manager must
// reach all of them.
func TestSwitchingAPoolToTLS(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	w.startManagerInCluster(controllers.Options{HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}})
	first, second := certtest.New(t), certtest.New(t)
	w.writeCertificate(first, first.Issue(w.serverName()))
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(2)), TLS: &v1alpha1.TLS{SecretName: "sluice-tls"}})
	certificate := first.Issue(w.serverName()).TLS(t)
	withTLS := startAs(&fakeEnforcer{w: w, name: "sluice-1", tls: &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}}})
	w.enforcers = append(w.enforcers, startFake(w, "sluice-0"), withTLS)
	w.create(endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(w.enforcers[0], "10.1.0.1")}))
	slice := endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(withTLS, "10.1.0.2")})
	slice.Ports[0].Name = new(v1alpha1.AdminTLSPort)
	w.create(slice)
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, ReadyReplicas: 2})
	ready := "Ready: 2 of 2 enforcers run the published document"
	w.awaitPool(pool, v1alpha1.ConditionReady, isTrue, ready)

	w.writeCertificate(second, second.Issue(w.serverName()))
	w.never("Ready=False because of an enforcer with the old certificate", 2*time.Second, func() bool {
		w.read(pool)
		c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady)
		if c.Status != isTrue {
			t.Log(c.Message)
		}
		return c.Status != isTrue
	})
	withTLS.kill()
	withTLS.tls = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{second.Issue(w.serverName()).TLS(t)}}
	withTLS.restart()
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.TLS = nil })
	w.awaitAdmin("admin HTTP false")
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, ReadyReplicas: 2})
	w.awaitPool(pool, v1alpha1.ConditionReady, isTrue, ready)

	withTLS.kill()
	withTLS.tls = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certtest.New(t).Issue(w.serverName()).TLS(t)}}
	withTLS.restart()
	wait.For(w, "the status reports the certificate of an unknown authority", func() error {
		w.read(pool)
		c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady)
		if !strings.Contains(c.Message, "sluice-1 presents a certificate that ca.crt of the pool's Secret does not verify") {
			return errors.New(c.Message)
		}
		return nil
	})
}
