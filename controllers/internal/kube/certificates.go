package kube

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// CertificateError is the error for an object in spec.tls that is missing or not usable.
type CertificateError struct{ error }

// PoolsThatMount returns a function that maps an object to the pools whose spec.tls or spec.storage names
// it. Kind is Secret or ConfigMap.
func PoolsThatMount(cache client.Reader, kind string) handler.MapFunc {
	return func(ctx context.Context, o client.Object) (all []reconcile.Request) {
		var pools v1alpha1.EnforcerPoolList
		if err := cache.List(ctx, &pools, client.InNamespace(o.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot list the pools that mount an object", "kind", kind, "name", o.GetName())
		}
		for i := range pools.Items {
			tls := pools.Items[i].Spec.TLS
			ref := v1alpha1.CACertificateRef{Kind: kind, Name: o.GetName()}
			inTLS := tls != nil && (kind == "Secret" && tls.SecretName == ref.Name || slices.Contains(tls.Authorities(), ref))
			if postgres := pools.Items[i].Postgres(); inTLS || postgres != nil && kind == "Secret" && postgres.SecretRef.Name == ref.Name {
				all = append(all, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&pools.Items[i])})
			}
		}
		return all
	}
}

// ReadRoots returns the root certificates of a pool's enforcers in PEM, and the certificate that they
// verify. Both are nil if the enforcers use plain text, or if the Secret is not usable. The error
// names the first object in spec.tls that is not usable. Running pods keep their certificates then,
// and new pods wait.
func ReadRoots(ctx context.Context, live client.Reader, pool *v1alpha1.EnforcerPool) (roots []byte, leaf *x509.Certificate, err error) {
	spec := pool.Spec.TLS
	if spec == nil {
		return nil, nil, nil
	}
	const field = "spec.tls.secretName"
	data, err := readReference(ctx, live, pool.Namespace, field, v1alpha1.CACertificateRef{Kind: "Secret", Name: spec.SecretName})
	if err != nil {
		return nil, nil, err
	}
	if roots, leaf, err = rootsOf(data, pool.ServerName()); err != nil {
		return nil, nil, &CertificateError{fmt.Errorf("%s: Secret %s: %w", field, spec.SecretName, err)}
	}
	for i, ref := range spec.Authorities() {
		field := fmt.Sprintf("spec.tls.clientValidation.caCertificateRefs[%d]", i)
		data, err := readReference(ctx, live, pool.Namespace, field, ref)
		if err != nil {
			return roots, leaf, err
		}
		if !x509.NewCertPool().AppendCertsFromPEM(data[v1alpha1.AuthorityKey]) {
			return roots, leaf, &CertificateError{fmt.Errorf("%s: %s %s has no certificate in %s: add the certificates of the authorities, in PEM",
				field, ref.Kind, ref.Name, v1alpha1.AuthorityKey)}
		}
	}
	return roots, leaf, nil
}

// readReference returns the data of a Secret or ConfigMap. Field is the field that names it.
func readReference(ctx context.Context, live client.Reader, namespace, field string, ref v1alpha1.CACertificateRef) (map[string][]byte, error) {
	name := client.ObjectKey{Namespace: namespace, Name: ref.Name}
	data := map[string][]byte{}
	err := error(nil)
	if ref.Kind == "Secret" {
		secret := &corev1.Secret{}
		err = live.Get(ctx, name, secret)
		data = secret.Data
	} else {
		config := &corev1.ConfigMap{}
		err = live.Get(ctx, name, config)
		for key, text := range config.Data {
			data[key] = []byte(text)
		}
	}
	if apierrors.IsNotFound(err) {
		err = &CertificateError{fmt.Errorf("%s: %s %s does not exist in namespace %s: create it, or name another one; new pods wait for it", field, ref.Kind, ref.Name, namespace)}
	}
	return data, err
}

// rootsOf checks the certificate in a Secret. It returns the root certificates that verify it, and
// the certificate. If the issuer did not add any roots, the certificate verifies itself.
func rootsOf(secret map[string][]byte, name string) ([]byte, *x509.Certificate, error) {
	pair, err := tls.X509KeyPair(secret[corev1.TLSCertKey], secret[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, nil, fmt.Errorf("%w: write a certificate in %s and its private key in %s, both in PEM",
			err, corev1.TLSCertKey, corev1.TLSPrivateKeyKey)
	}
	if err := pair.Leaf.VerifyHostname(name); err != nil {
		return nil, nil, fmt.Errorf("%w: add that name to its dnsNames", err)
	}
	if authority := secret[v1alpha1.AuthorityKey]; len(authority) > 0 {
		return authority, pair.Leaf, nil
	}
	return secret[corev1.TLSCertKey], pair.Leaf, nil
}
