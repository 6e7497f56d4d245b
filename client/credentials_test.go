package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The client connects to addresses, but the certificate has the name of the target.
func TestTLSVerifiesTheNameOfTheTarget(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t)
	pair := ca.Issue("localhost", "pool.example")
	e := startWith(t, enforcer.Options{
		TLSCertFile: fileWith(t, string(pair.Certificate)), TLSPrivateKeyFile: fileWith(t, string(pair.Key)),
	}, policies)
	address := e.Addresses().RLS
	name := "dns:///" + strings.Replace(address, "127.0.0.1", "localhost", 1)
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	for _, c := range []struct{ target, serverName string }{{name, ""}, {name, "pool.example"}, {address + "," + address, "pool.example"}} {
		if err := connect(t, client.Options{Target: c.target, TLS: ca.Client(c.serverName)}).Ready(ctx); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestARefusedCertificateIsNotAnOutage(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t)
	pair := ca.Issue("pool")
	e := startWith(t, enforcer.Options{
		TLSCertFile: fileWith(t, string(pair.Certificate)), TLSPrivateKeyFile: fileWith(t, string(pair.Key)),
		TLSClientCAFiles: []string{fileWith(t, string(ca.PEM))},
	}, policies)
	for name, config := range map[string]*tls.Config{
		"valid":         ca.Client("pool", pair),
		"missing":       ca.Client("pool"),
		"expired":       ca.Client("pool", ca.IssueUntil(time.Now().Add(-time.Minute), "app")),
		"an unknown CA": certtest.New(t).Client("pool", pair),
	} {
		c := connect(t, client.Options{Target: e.Addresses().RLS, TLS: config})
		wait.For(t, name, func() error { // on a busy machine, the first connection can time out
			d, allow := c.Allow(t.Context(), user("web", name))
			_, reserve := c.Reserve(t.Context(), user("web", name), 0)
			isRefused := errors.Is(allow, client.ErrRefused) && errors.Is(reserve, client.ErrRefused)
			if d.Alone || isRefused == (name == "valid") {
				return errors.Join(errors.New("the result is wrong"), allow, reserve)
			}
			return nil
		})
	}
}

func TestARefusalIsAnErrorAndNoOutage(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		server := enforcertest.Serve(t, issuer)
		e := startWith(t, enforcer.Options{Protection: "Restricted", Kubeconfig: fileWith(t, tokentest.Kubeconfig(server.URL))}, strings.ReplaceAll(policies, ", refunds: Allow", ""))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // Ready would wait forever after a fallback
		defer cancel()
		target := e.Addresses().RLS
		alice := user("web", "alice")

		for code, file := range map[codes.Code]string{codes.Unauthenticated: "", codes.PermissionDenied: fileWith(t, issuer.Token("bank", "api"))} {
			var log strings.Builder
			c := connect(t, client.Options{Target: target, TokenFile: file, Log: slog.New(slog.NewTextHandler(&log, nil))})
			_, allow := c.Allow(ctx, alice)
			_, reserve := c.Reserve(ctx, alice, 1)
			_, balance := c.Balance(ctx, alice)
			for name, err := range map[string]error{"Allow": allow, "Reserve": reserve, "Balance": balance, "Wait": c.Wait(ctx, alice)} {
				if !errors.Is(err, client.ErrRefused) || status.Code(err) != code {
					t.Errorf("%s: %v, want ErrRefused with %v", name, err, code)
				}
			}
			if err := c.Ready(ctx); errors.Is(err, client.ErrRefused) != (file == "") {
				t.Errorf("Ready with the token %q: %v", file, err)
			}
			answer := httptest.NewRecorder()
			c.Handler("web", http.NotFoundHandler()).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil))
			_, err := c.UnaryServerInterceptor("web")(ctx, nil, &grpc.UnaryServerInfo{FullMethod: "/a/b"}, nil)
			if answer.Code != http.StatusInternalServerError || status.Code(err) != codes.Internal || strings.Count(log.String(), "refuses the call") != 1 {
				t.Errorf("%v: Handler answers %d, the interceptor %v, and the log has %q", code, answer.Code, err, &log)
			}
		}

		for name, o := range map[string]client.Options{"token": {Target: target, TokenFile: fileWith(t, issuer.Token("shop", "web"))}, "in process": {Enforcer: e}} {
			c := connect(t, o)
			hold, err := c.Reserve(ctx, alice, 1)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if err := hold.Settle(ctx, 2); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if _, err := c.AllowN(ctx, alice, -1); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "refuses refunds") {
				t.Errorf("%s, a refund: %v", name, err)
			}
		}
	})
}
