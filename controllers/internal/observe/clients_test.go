package observe

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

const serverName = "sluice.sluice-system.svc"

// serve runs an enforcer, and returns an endpoint with its admin port. With a certificate the
// port uses TLS.
func serve(t *testing.T, port string, pairs ...certtest.Pair) discovery.Endpoint {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"node": "a"}`) }))
	if len(pairs) > 0 {
		server.TLS = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pairs[0].TLS(t)}}
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	at, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	number, err := strconv.Atoi(at.Port())
	if err != nil {
		t.Fatal(err)
	}
	return discovery.Endpoint{Name: "a", Host: at.Hostname(), Ports: map[string]int{port: number}}
}

func TestEnforcersAreVerified(t *testing.T) {
	authority, others := certtest.New(t), certtest.New(t)
	good := authority.Issue(serverName)
	late := authority.IssueUntil(time.Now().Add(-time.Minute), serverName)
	for name, tc := range map[string]struct {
		roots    [][]byte // set one after the other
		enforcer discovery.Endpoint
		want     string // problem; "" for none
	}{
		"a certificate of the authority":          {[][]byte{authority.PEM}, serve(t, "admin-tls", good), ""},
		"the certificate itself is the root":      {[][]byte{good.Certificate}, serve(t, "admin-tls", good), ""},
		"a certificate of the previous authority": {[][]byte{authority.PEM, others.PEM}, serve(t, "admin-tls", good), ""},
		"a certificate of an older authority":     {[][]byte{authority.PEM, others.PEM, certtest.New(t).PEM}, serve(t, "admin-tls", good), "presents a certificate that ca.crt of the pool's Secret does not verify"},
		"a certificate of an unknown authority":   {[][]byte{authority.PEM}, serve(t, "admin-tls", others.Issue(serverName)), "presents a certificate that ca.crt of the pool's Secret does not verify"},
		"a certificate for another name":          {[][]byte{authority.PEM}, serve(t, "admin-tls", authority.Issue("sluice")), "presents a certificate that is not for sluice.sluice-system.svc"},
		"an expired certificate":                  {[][]byte{authority.PEM}, serve(t, "admin-tls", late), "presents a certificate that has expired or is not valid yet"},
		"plain text":                              {[][]byte{authority.PEM}, serve(t, "admin"), ""},
		"plain text on the TLS port":              {[][]byte{authority.PEM}, serve(t, "admin-tls"), "does not answer"},
		"no root certificate":                     {nil, serve(t, "admin-tls", good), "uses TLS, and the manager has no certificate to verify it: set spec.tls.secretName of the pool"},
		"no admin port":                           {nil, discovery.Endpoint{Host: "127.0.0.1"}, "has no port named admin"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClients(NewHTTPClient(), nil)
			for _, roots := range tc.roots {
				c.SetRoots("default", serverName, roots)
			}
			if got := c.Fetch(t.Context(), "default", tc.enforcer, nil); got.Problem != tc.want || (got.State != nil) != (tc.want == "") {
				t.Errorf("problem %q, state %v; want %q", got.Problem, got.State, tc.want)
			}
			c.Forget("default")
			if _, usesTLS := tc.enforcer.Ports[v1alpha1.AdminTLSPort]; usesTLS && c.Fetch(t.Context(), "default", tc.enforcer, nil).State != nil {
				t.Error("the client still trusts the enforcer after its pool was deleted")
			}
		})
	}
}
