// Package xds gets the configuration of envoyproxy/ratelimit from a control plane, and the addresses of
// the other replicas from Envoy Gateway.
package xds

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/internal/process/network"
)

const (
	// retryTime is the pause before a new stream.
	retryTime = time.Second

	// maxMessage is the size of the largest answer in bytes: a million rules fit.
	maxMessage = 256 << 20
)

// Client describes how to reach a control plane.
type Client struct {
	Address string // host:port
	Node    string // the id of this client

	// TLS turns encryption on. The files are optional, and the client reads them for each connection.
	TLS                                   bool
	CertFile, KeyFile, CAFile, ServerName string

	Log *slog.Logger
}

type ads = discoveryv3.AggregatedDiscoveryServiceClient

// follow runs one stream after the other until ctx ends. It logs the warning once while an error repeats.
func (c *Client) follow(ctx context.Context, warning string, stream func(context.Context, ads) error) {
	for last := ""; ; {
		err := c.connect(ctx, stream)
		if ctx.Err() == nil && err != nil && err.Error() != last {
			last = err.Error()
			c.Log.Warn(warning, "address", c.Address, "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryTime):
		}
	}
}

func (c *Client) connect(ctx context.Context, stream func(context.Context, ads) error) error {
	security, err := c.credentials()
	if err != nil {
		return err
	}
	// This dialer uses Go's TCP keep-alive, which finds a lost server in minutes. The default of gRPC takes hours.
	conn, err := grpc.NewClient("passthrough:///"+c.Address, grpc.WithTransportCredentials(security), grpc.WithContextDialer(network.Dial),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return stream(ctx, discoveryv3.NewAggregatedDiscoveryServiceClient(conn))
}

func (c *Client) credentials() (credentials.TransportCredentials, error) {
	if !c.TLS {
		return insecure.NewCredentials(), nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	if c.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("client certificate %s: %w", c.CertFile, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if c.CAFile != "" {
		text, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate: name the PEM file of the control plane's authority", c.CAFile)
		}
	}
	return credentials.NewTLS(config), nil
}
