package enforcertest

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// firstInstant is the virtual time at which a test begins. No calendar window ends in the hours after it.
var firstInstant = time.Date(2026, time.June, 17, 9, 5, 0, 0, time.UTC)

// InMemory runs a test in a bubble of testing/synctest, with a network in memory. So the test does not depend on the speed
// of the machine, and waiting costs next to nothing.
//
// Enforcers, the Go client and http.DefaultTransport use that network. For other connections, use package network.
// Enforcers notice a changed policy file only at their next regular check.
//
// The network belongs to the whole process, so the test cannot be parallel. Call t.Run outside of InMemory.
func InMemory(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func(original http.RoundTripper) { http.DefaultTransport = original }(http.DefaultTransport)
	defer func(original []utilruntime.ErrorHandler) { utilruntime.ErrorHandlers = original }(utilruntime.ErrorHandlers)
	memnet.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(firstInstant))
		// A handler of client-go pauses until just after the last error, whose time may be from another clock.
		utilruntime.ErrorHandlers = nil
		transport := Transport(nil)
		transport.DisableCompression = true // saves CPU time
		t.Cleanup(transport.CloseIdleConnections)
		http.DefaultTransport = transport
		test(t)
	})
}

// virtualPatience is how long Soon waits in virtual time.
const virtualPatience = 20 * time.Second

// Soon is wait.For, but gives up sooner inside InMemory. Otherwise a condition could come true only because a limit has
// refilled or a hold has expired. It also checks less often there, because checks cost CPU time and pauses do not.
func Soon(t testing.TB, what string, check func() error) {
	t.Helper()
	if Network() == nil {
		wait.For(t, what, check)
		return
	}
	began := time.Now()
	_, err := wait.Within(t.Context(), what, virtualPatience, func() error {
		time.Sleep(time.Since(began) / 4)
		return check()
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Network returns the network of a test inside InMemory, and otherwise nil.
func Network() *memnet.Network {
	n, _ := network.Replacement().(*memnet.Network)
	return n
}

// Transport returns an HTTP transport that also works inside InMemory. The TLS configuration may be nil.
func Transport(config *tls.Config) *http.Transport {
	return &http.Transport{
		TLSClientConfig: config,
		DialContext:     func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) },
	}
}

// Listen opens a free port on loopback, or inside InMemory on its network.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Serve is httptest.NewServer with the port of Listen. The server runs until the test ends.
func Serve(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	server := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return server
}
