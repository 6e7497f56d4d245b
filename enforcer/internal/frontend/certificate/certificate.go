// Package certificate gives the servers of an enforcer TLS. Each handshake uses the current
// content of the certificate files.
package certificate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/process/follow"
)

// Paths names PEM files. Errors name the flags of cmd/enforcer that set them.
type Paths struct {
	// Certificate has the certificate of the server, followed by any intermediate ones. Key has
	// the private key of the first.
	Certificate, Key string

	// ClientCAs have the certificate authorities that sign client certificates. Without any,
	// clients need no certificate.
	ClientCAs []string
}

// Files holds the TLS configuration that the files describe. It is safe for concurrent use. A
// server without TLS has a nil Files. Make one with Open.
type Files struct {
	paths   Paths
	files   *follow.Files
	log     *slog.Logger
	current atomic.Pointer[material]
	stale   atomic.Bool // the latest content of the files is invalid
}

// material is the parsed content of the files. It is immutable.
type material struct {
	pair      tls.Certificate
	clientCAs *x509.CertPool // nil: clients need no certificate
}

// Open reads the files. Its error says what is wrong with them.
func Open(p Paths, log *slog.Logger) (*Files, error) {
	f := &Files{paths: p, log: log}
	files, texts, err := follow.Open(append([]string{p.Certificate, p.Key}, p.ClientCAs...)...)
	if err != nil {
		return nil, fmt.Errorf("--tls-*-file: %w", err)
	}
	f.files = files
	return f, f.apply(texts)
}

// apply parses the contents of the files and uses them for new handshakes. After an error the
// previous ones stay in force.
func (f *Files) apply(texts [][]byte) error {
	pair, err := tls.X509KeyPair(texts[0], texts[1])
	if err != nil {
		return fmt.Errorf("--tls-cert-file %s and --tls-private-key-file %s: %w: name a certificate in PEM format and its private key",
			f.paths.Certificate, f.paths.Key, err)
	}
	m := &material{pair: pair}
	for i, text := range texts[2:] {
		if m.clientCAs == nil {
			m.clientCAs = x509.NewCertPool()
		}
		if !m.clientCAs.AppendCertsFromPEM(text) {
			return fmt.Errorf("--tls-client-ca-file %s: the file has no certificate: name a file with certificate authorities in PEM format", f.paths.ClientCAs[i])
		}
	}
	f.current.Store(m)
	return nil
}

// Run watches the files until ctx ends. New handshakes use a change within seconds, and
// existing connections stay open. While the files are missing or invalid, the last valid ones
// stay in force.
func (f *Files) Run(ctx context.Context) {
	if f == nil {
		return
	}
	f.files.Run(ctx, func(texts [][]byte, err error) {
		if err == nil {
			err = f.apply(texts)
		}
		f.stale.Store(err != nil)
		if err != nil {
			f.log.Error("the changed TLS files are invalid; the last valid ones stay in force", "expires", f.Expires(), "error", err)
			return
		}
		f.log.Info("TLS files changed", "file", f.paths.Certificate, "expires", f.Expires())
	})
}

// Config returns the configuration of a server. Protocols are for ALPN, the preferred one
// first. With validate, clients need a certificate of one of the authorities, if there are any.
// Config returns nil for a nil Files.
func (f *Files) Config(validate bool, protocols ...string) *tls.Config {
	if f == nil {
		return nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: protocols}
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		now := f.current.Load()
		c := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: protocols, Certificates: []tls.Certificate{now.pair}}
		if validate && now.clientCAs != nil {
			c.ClientAuth = tls.RequireAndVerifyClientCert
			c.ClientCAs = now.clientCAs
		}
		return c, nil
	}
	return config
}

// Mutual is Config with validate. During each handshake with a valid client certificate, it calls verified
// with the local address of the connection. The handshake can still fail afterwards.
func (f *Files) Mutual(verified func(local net.Addr, leaf *x509.Certificate), protocols ...string) *tls.Config {
	config := f.Config(true, protocols...)
	if config == nil {
		return nil
	}
	forClient := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := forClient(hello)
		if err != nil {
			return nil, err
		}
		local := hello.Conn.LocalAddr()
		c.VerifyConnection = func(s tls.ConnectionState) error { // also called for a resumed session
			if len(s.VerifiedChains) > 0 {
				verified(local, s.VerifiedChains[0][0])
			}
			return nil
		}
		return c, nil
	}
	return config
}

// Expires returns when the certificate in use expires.
func (f *Files) Expires() time.Time { return f.current.Load().pair.Leaf.NotAfter }

// Stale reports whether the files have changed and are invalid, so that older ones stay in force.
func (f *Files) Stale() bool { return f.stale.Load() }
