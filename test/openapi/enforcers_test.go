package openapi

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

const policies = "testdata/policies.yaml"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// eventually polls a condition.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(time.Minute); !done(); <-poll.C {
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute for %s", what)
		}
	}
}

// start runs an enforcer until the test ends, and returns the URL of its HTTP port. A standalone
// enforcer is ready by then.
func start(t *testing.T, o enforcer.Options) string {
	t.Helper()
	const anyPort = "127.0.0.1:0"
	o.Node, o.Log = "node", slog.New(slog.DiscardHandler)
	o.HTTPListen, o.GossipListen, o.RLSListen, o.AdminListen = anyPort, anyPort, enforcer.Off, enforcer.Off
	e, err := enforcer.New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	if o.Policies != "" {
		eventually(t, "the enforcer", e.Inline().Ready)
	}
	return "http://" + e.Addresses().HTTP
}

// kubeconfig returns a file that leads to a fake API server.
func kubeconfig(t *testing.T, apiServer http.Handler) string {
	server := httptest.NewServer(apiServer)
	t.Cleanup(server.Close)
	return writeFile(t, filepath.Join(t.TempDir(), "kubeconfig"), tokentest.Kubeconfig(server.URL))
}

// startRestricted runs an enforcer that needs the tokens of an issuer.
func startRestricted(t *testing.T, issuer *tokentest.Issuer) string {
	return start(t, enforcer.Options{Policies: policies, Protection: v1alpha1.ProtectionRestricted, Kubeconfig: kubeconfig(t, issuer)})
}

// startUnready runs an enforcer that never gets its policies.
func startUnready(t *testing.T) string {
	return start(t, enforcer.Options{PoolNamespace: "sluice-system", Kubeconfig: kubeconfig(t, http.NotFoundHandler())})
}

// startInMinority runs an enforcer whose only peer is silent. So it cannot check the slots of the domain models.
func startInMinority(t *testing.T) string {
	address := must(loopback.OfProcess().Free(t.Context()))
	var config net.ListenConfig
	tcp, udp := must(config.Listen(t.Context(), "tcp", address)), must(config.ListenPacket(t.Context(), "udp", address))
	t.Cleanup(func() { _, _ = tcp.Close(), udp.Close() })
	go func() {
		for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
			_ = conn.Close()
		}
	}()
	url := start(t, enforcer.Options{Policies: "testdata/slots.yaml", Peers: address})
	eventually(t, "the minority", func() bool {
		return call{route: "POST /v1/reserve/models", body: `{"timeout":"100ms"}`}.do(t, url).status == http.StatusServiceUnavailable
	})
	return url
}

// web opens a connection for each call, because an enforcer that stops waits for idle ones.
var web = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
