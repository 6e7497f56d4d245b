package frontends_test

import (
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/test/frontends"
)

func TestTheDocsShowTheTable(t *testing.T) {
	page, err := os.ReadFile("../../docs/front-ends.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{frontends.FeaturesMarkdown(), frontends.Markdown()} {
		if !strings.Contains(string(page), "\n\n"+table+"\n") {
			t.Errorf("docs/front-ends.md must have this table:\n%s", table)
		}
	}
}

func TestFrontEnds(t *testing.T) { checkFrontEnds(t, true) }

func TestFrontEndsInRealTime(t *testing.T) {
	suite.Only(t, suite.Timing)
	checkFrontEnds(t, false)
}

func checkFrontEnds(t *testing.T, untimed bool) {
	at := enforcertest.Start(t, enforcer.Options{Node: "table", Policies: enforcertest.PolicyFile(t, frontends.Policies)}).Addresses()
	app := frontends.NewApplication()
	c, err := client.New(client.Options{Target: at.RLS, Timeout: wait.Patience, TrustedHops: frontends.TrustedHops})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup // the columns mostly wait, so t.Parallel would allow too few of them
	for name, f := range map[string]struct {
		column frontends.Column
		*frontends.Frontend
	}{
		"rate limit protocol": {frontends.RateLimitProtocol, overHTTP(t, rateLimitFilter(t, at.RLS, app))},
		"forward auth":        {frontends.ForwardAuth, overHTTP(t, forwardAuth(at.HTTP, app))},
		"HTTP check":          {frontends.HTTPCheck, overHTTP(t, reserving(at.HTTP, app))},
		"middleware":          {frontends.Middleware, overHTTP(t, c.Handler(frontends.Domain, app))},
		"unary interceptor":   {frontends.Interceptors, overGRPC(t, app.UnaryServer(c.UnaryServerInterceptor(frontends.Domain)))},
		"stream interceptor":  {frontends.Interceptors, overGRPC(t, app.StreamServer(c.StreamServerInterceptor(frontends.Domain)))},
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				f.Application = app
				f.Untimed = untimed
				for behaviour, err := range f.Check(t.Context(), f.column) {
					if err != nil {
						t.Errorf("%s: %v", behaviour, err)
					}
				}
			})
		})
	}
	running.Wait()
}

func overHTTP(t *testing.T, h http.Handler) *frontends.Frontend {
	t.Helper()
	address, stop, err := frontends.Serve(h)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return &frontends.Frontend{Address: address, Call: frontends.CallHTTP(address), CallGRPC: frontends.CallUnary(address)}
}

func overGRPC(t *testing.T, server *grpc.Server) *frontends.Frontend {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }() // until Stop
	t.Cleanup(server.Stop)
	call := frontends.CallUnary(listener.Addr().String())
	return &frontends.Frontend{Call: call, CallGRPC: call}
}
