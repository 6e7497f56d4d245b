// Package certtest makes certificates for tests.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"time"
)

// T is the part of testing.TB that this package needs, so that the programs of the soak can use it too.
type T interface {
	Helper()
	Fatal(args ...any)
}

// Authority signs certificates.
type Authority struct {
	// PEM is its own certificate.
	PEM []byte

	t           T
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Pair is a certificate and its key, both in PEM.
type Pair struct{ Certificate, Key []byte }

// New makes an authority.
func New(t T) *Authority {
	t.Helper()
	a := &Authority{t: t, key: newKey(t)}
	own := template()
	own.Subject.CommonName = "authority " + own.SerialNumber.String()
	own.IsCA = true
	own.BasicConstraintsValid = true
	own.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, own, own, a.key.Public(), a.key)
	if err == nil {
		a.certificate, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	a.PEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return a
}

// Issue makes a certificate for names, which may be IP addresses or URIs, that lasts until an
// hour from now. It serves servers and clients.
func (a *Authority) Issue(names ...string) Pair {
	return a.IssueUntil(time.Now().Add(time.Hour), names...)
}

// IssueUntil is Issue with the time when it expires.
func (a *Authority) IssueUntil(end time.Time, names ...string) Pair {
	a.t.Helper()
	leaf := template()
	key := newKey(a.t)
	leaf.NotAfter = end
	leaf.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			leaf.IPAddresses = append(leaf.IPAddresses, ip)
		} else if uri, err := url.Parse(name); err == nil && uri.Host != "" {
			leaf.URIs = append(leaf.URIs, uri)
		} else {
			leaf.DNSNames = append(leaf.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, a.certificate, key.Public(), a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}),
	}
}

// Client returns the configuration of a client that expects a server of this
// authority by a name, and shows the certificates of own.
func (a *Authority) Client(server string, own ...Pair) *tls.Config {
	a.t.Helper()
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool(), ServerName: server}
	config.RootCAs.AddCert(a.certificate)
	for _, pair := range own {
		config.Certificates = append(config.Certificates, pair.TLS(a.t))
	}
	return config
}

// TLS is the pair as crypto/tls has it.
func (p Pair) TLS(t T) tls.Certificate {
	t.Helper()
	c, err := tls.X509KeyPair(p.Certificate, p.Key)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newKey(t T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// template is what all certificates have in common. In a testing/synctest bubble it
// is the year 2000.
func template() *x509.Certificate {
	now := time.Now()
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 64)) // never fails
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "test"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
	}
}
