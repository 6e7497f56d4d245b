package node_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

// serverName is the name in the certificates of these tests.
const serverName = "sluice.sluice-system.svc"

// startTLS runs an enforcer with TLS until the test ends, and waits until it is ready. With
// permissive, the ports rls and http also accept plain text.
func startTLS(t *testing.T, folder string, permissive bool, authority, clients *certtest.Authority) *running {
	t.Helper()
	policies := filepath.Join(folder, "web.yaml")
	writePolicy(t, policies, perHour(5))
	writePair(t, folder, authority.Issue(serverName))
	writePolicy(t, filepath.Join(folder, "clients.crt"), string(clients.PEM))
	e := launch(t, enforcer.Options{
		Policies: policies, Node: "n", TLSCertFile: filepath.Join(folder, "tls.crt"), TLSPrivateKeyFile: filepath.Join(folder, "tls.key"),
		TLSClientCAFiles: []string{filepath.Join(folder, "clients.crt")}, TLSPermissive: permissive,
	})
	enforcertest.Soon(t, "/readyz", func() error {
		_, err := fetch(t, "https://"+e.Admin+"/readyz", authority.Client(serverName))
		return err
	})
	return e
}

func writePair(t *testing.T, folder string, p certtest.Pair) {
	t.Helper()
	writePolicy(t, filepath.Join(folder, "tls.crt"), string(p.Certificate))
	writePolicy(t, filepath.Join(folder, "tls.key"), string(p.Key))
}

// fetch makes a request over a new connection, and returns the body of a successful
// answer.
func fetch(t *testing.T, url string, config *tls.Config) (string, error) {
	t.Helper()
	transport := enforcertest.Transport(config)
	transport.ForceAttemptHTTP2 = true
	transport.DisableKeepAlives = true
	client := http.Client{Transport: transport}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

// dial connects to the port rls. It adds each new connection to connections.
func (r *running) dial(c credentials.TransportCredentials, connections *atomic.Int32) rlsv3.RateLimitServiceClient {
	r.t.Helper()
	conn := r.connectWith(grpc.WithTransportCredentials(c),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			connections.Add(1)
			return network.Dial(ctx, address)
		}))
	return rlsv3.NewRateLimitServiceClient(conn)
}

// tenant returns the descriptors that Envoy sends for a request of a tenant.
func tenant(name string) []*ratelimitv3.RateLimitDescriptor {
	return []*ratelimitv3.RateLimitDescriptor{{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "tenant", Value: name}}}}
}

func TestProxiesNeedCertificatesAndProbesDoNot(t *testing.T) {
	t.Parallel()
	authority, clients := certtest.New(t), certtest.New(t)
	e := startTLS(t, t.TempDir(), false, authority, clients)
	envoy, anonymous := authority.Client(serverName, clients.Issue("envoy")), authority.Client(serverName)
	var connections atomic.Int32
	call := &rlsv3.RateLimitRequest{Domain: "elsewhere", Descriptors: tenant("acme")}
	if _, err := e.dial(credentials.NewTLS(envoy), &connections).ShouldRateLimit(t.Context(), call); err != nil {
		t.Errorf("RLS with a certificate: %v", err)
	}
	if _, err := e.dial(credentials.NewTLS(anonymous), &connections).ShouldRateLimit(t.Context(), call); err == nil {
		t.Error("RLS answers a client without a certificate")
	}
	if _, err := fetch(t, "https://"+e.HTTP+"/v1/auth/web", envoy); err != nil {
		t.Errorf("HTTP with a certificate: %v", err)
	}
	if _, err := fetch(t, "https://"+e.HTTP+"/v1/auth/web", anonymous); err == nil {
		t.Error("HTTP answers a client without a certificate")
	}
	for _, plain := range []string{e.HTTP, e.Admin} {
		if _, err := fetch(t, "http://"+plain+"/healthz", nil); err == nil {
			t.Errorf("%s answers plain text", plain)
		}
	}
	metrics, err := fetch(t, "https://"+e.Admin+"/metrics", anonymous)
	if err != nil || !strings.Contains(metrics, "sluice_tls_last_reload_successful 1\n") || !strings.Contains(metrics, "sluice_tls_certificate_expiration_timestamp_seconds 1.") {
		t.Errorf("metrics %v:\n%s", err, metrics)
	}
}

// Traefik offers both versions, and loses denials with HTTP/2.
func TestOnlyACallerWithoutHTTP1GetsHTTP2(t *testing.T) {
	t.Parallel()
	authority := certtest.New(t)
	e := startTLS(t, t.TempDir(), false, authority, authority)
	for want, offersHTTP1 := range map[string]bool{"HTTP/1.1": true, "HTTP/2.0": false} {
		transport := enforcertest.Transport(authority.Client(serverName, authority.Issue("proxy")))
		transport.DisableKeepAlives = true
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetHTTP1(offersHTTP1)
		transport.Protocols.SetHTTP2(true)
		resp, err := (&http.Client{Transport: transport}).Get("https://" + e.HTTP + "/v1/auth/web")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK || resp.Proto != want {
			t.Errorf("the answer is %s %s, want %s 200", resp.Proto, resp.Status, want)
		}
	}
}

func TestTheConsoleUsesTLS(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		authority := certtest.New(t)
		e := startTLS(t, t.TempDir(), false, authority, certtest.New(t))
		get := func(path string) string {
			t.Helper()
			body, err := fetch(t, "https://"+e.Admin+"/"+path, authority.Client(serverName))
			if err != nil {
				t.Errorf("GET /%s: %v", path, err)
			}
			return body
		}
		files := regexp.MustCompile(`(?:href|src)="(console/[^"]+)"`).FindAllStringSubmatch(get(""), -1)
		if len(files) != 9 {
			t.Errorf("the page uses the files %q, want three styles, five scripts and an icon", files)
		}
		for _, file := range files {
			if get(file[1]) == "" {
				t.Errorf("%s is empty", file[1])
			}
		}
		if figures := get("v1/figures"); !strings.Contains(figures, `"node":"n","answers":true`) || !strings.Contains(figures, `"policy":"web"`) {
			t.Errorf("figures without the enforcer or its policy: %s", figures)
		}
	})
}

// While some proxies use TLS and others do not yet, the enforcer answers all of them.
func TestProxiesCanChangeToTLSOneByOne(t *testing.T) {
	t.Parallel()
	authority, clients := certtest.New(t), certtest.New(t)
	e := startTLS(t, t.TempDir(), true, authority, clients)
	changed, anonymous := authority.Client(serverName, clients.Issue("envoy")), authority.Client(serverName)
	var connections atomic.Int32
	call := &rlsv3.RateLimitRequest{Domain: "elsewhere", Descriptors: tenant("acme")}
	for name, c := range map[string]credentials.TransportCredentials{"changed": credentials.NewTLS(changed), "not changed": insecure.NewCredentials()} {
		if _, err := e.dial(c, &connections).ShouldRateLimit(t.Context(), call); err != nil {
			t.Errorf("RLS by a proxy that has %s: %v", name, err)
		}
	}
	if _, err := e.dial(credentials.NewTLS(anonymous), &connections).ShouldRateLimit(t.Context(), call); err == nil {
		t.Error("RLS answers a TLS client without a certificate")
	}
	for _, url := range []string{"https://" + e.HTTP, "http://" + e.HTTP} {
		if _, err := fetch(t, url+"/v1/auth/web", changed); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
	if _, err := fetch(t, "http://"+e.Admin+"/readyz", nil); err == nil {
		t.Error("admin answers plain text")
	}
}

func TestANewCertificateKeepsConnections(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		folder := t.TempDir()
		authority := certtest.New(t)
		clients := certtest.New(t)
		e := startTLS(t, folder, false, authority, clients)
		var connections atomic.Int32
		proxy := e.dial(credentials.NewTLS(authority.Client(serverName, clients.Issue("envoy"))), &connections)
		call := &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("acme")}
		if _, err := proxy.ShouldRateLimit(t.Context(), call); err != nil {
			t.Fatal(err)
		}
		next := certtest.New(t)
		writePair(t, folder, next.Issue(serverName))
		enforcertest.Soon(t, "a handshake with the new certificate", func() error {
			plain, err := network.Dial(t.Context(), e.Admin)
			if err != nil {
				return err
			}
			conn := tls.Client(plain, next.Client(serverName))
			defer func() { _ = conn.Close() }()
			if err := conn.HandshakeContext(t.Context()); err != nil {
				return err
			}
			if version := conn.ConnectionState().Version; version != tls.VersionTLS13 {
				t.Errorf("the connection uses %s, want TLS 1.3", tls.VersionName(version))
			}
			return nil
		})
		for i, want := range []rlsv3.RateLimitResponse_Code{rlsv3.RateLimitResponse_OK, rlsv3.RateLimitResponse_OVER_LIMIT} {
			if answer, err := proxy.ShouldRateLimit(t.Context(), call); err != nil || answer.GetOverallCode() != want {
				t.Errorf("call %d after that: %v, %v; want %v", i, answer.GetOverallCode(), err, want)
			}
		}
		if n := connections.Load(); n != 1 {
			t.Errorf("%d connections, want only the first one", n)
		}

		if err := os.Remove(filepath.Join(folder, "tls.key")); err != nil {
			t.Fatal(err)
		}
		enforcertest.Soon(t, "a metric about the missing key, served with the old certificate", func() error {
			metrics, err := fetch(t, "https://"+e.Admin+"/metrics", next.Client(serverName))
			if err == nil && !strings.Contains(metrics, "sluice_tls_last_reload_successful 0\n") {
				err = errors.New(metrics)
			}
			return err
		})
	})
}
