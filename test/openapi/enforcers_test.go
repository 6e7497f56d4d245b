package openapi

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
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

// start runs an enforcer until the test ends, and returns the URL of its HTTP port. A standalone
// enforcer is ready by then.
func start(t *testing.T, o enforcer.Options) string {
	t.Helper()
	o.Node = "node"
	o.RLSListen = enforcer.Off
	o.AdminListen = enforcer.Off
	e := enforcertest.Launch(t, o)
	if o.Policies != "" {
		e.AwaitReady()
	}
	return "http://" + e.Addresses().HTTP
}

// kubeconfig returns a file that leads to a fake API server.
func kubeconfig(t *testing.T, apiServer http.Handler) string {
	server := enforcertest.Serve(t, apiServer)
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

// silentPeer returns an address at which no enforcer answers. On a real network it keeps the port, so that no other
// program gets the messages.
func silentPeer(t *testing.T) string {
	address := enforcertest.FreeAddress(t)
	if enforcertest.Network() != nil {
		return address
	}
	var config net.ListenConfig
	tcp, udp := must(config.Listen(t.Context(), "tcp", address)), must(config.ListenPacket(t.Context(), "udp", address))
	t.Cleanup(func() { _, _ = tcp.Close(), udp.Close() })
	go func() {
		for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
			_ = conn.Close()
		}
	}()
	return address
}

// startInMinority runs an enforcer whose only peer is silent. So it cannot check the slots of the domain models.
func startInMinority(t *testing.T) string {
	url := start(t, enforcer.Options{Policies: "testdata/slots.yaml", Peers: silentPeer(t)})
	wait.Until(t, "the minority", func() bool {
		return call{route: "POST /v1/reserve/models", body: `{"timeout":"100ms"}`}.do(t, url).status == http.StatusServiceUnavailable
	})
	return url
}

// web opens a connection for each call, because an enforcer that stops waits for idle ones.
var web = &http.Client{Transport: &http.Transport{
	DisableKeepAlives: true,
	DialContext:       enforcertest.Transport(nil).DialContext,
}}
