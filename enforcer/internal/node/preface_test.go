package node_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

// An Envoy whose cluster is set to HTTP/2 speaks it whatever the handshake selects.
func TestACallerMaySpeakHTTP2AfterNegotiatingHTTP1(t *testing.T) {
	t.Parallel()
	for _, permissive := range []bool{false, true} {
		authority := certtest.New(t)
		o := enforcer.Options{
			Node: "n", Policies: enforcertest.PolicyFile(t, twoTeams), Protection: v1alpha1.ProtectionRestricted,
			Callers: []string{"certificate:envoy.shop=shop"}, TLSPermissive: permissive,
		}
		withCertificates(t, &o, authority)
		e := start(t, o)
		for _, offered := range [][]string{{"h2", "http/1.1"}, {"http/1.1"}, nil} {
			dialer := &tls.Dialer{Config: authority.Client(serverName, authority.Issue("envoy.shop"))}
			dialer.Config.NextProtos = offered
			transport := &http.Transport{Protocols: new(http.Protocols)}
			transport.Protocols.SetUnencryptedHTTP2(true) // so that it does not look at the handshake
			transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				return dialer.DialContext(ctx, network, address)
			}
			for domain, want := range map[string]int{"web": http.StatusOK, "ledger": http.StatusForbidden} {
				resp, err := (&http.Client{Transport: transport}).Get("http://" + e.HTTP + "/v1/auth/" + domain)
				if err != nil {
					t.Errorf("permissive %t, ALPN %q: %v", permissive, offered, err)
					continue
				}
				resp.Body.Close()
				if resp.StatusCode != want {
					t.Errorf("permissive %t, ALPN %q: %s gets %d, want %d", permissive, offered, domain, resp.StatusCode, want)
				}
			}
			transport.CloseIdleConnections()
		}
	}
}
