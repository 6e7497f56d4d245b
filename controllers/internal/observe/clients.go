package observe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// Clients has the HTTP clients for requests to enforcers. Enforcers with a TLS port are asked
// there, others in plain text. It is safe for concurrent use.
type Clients struct {
	plain *http.Client
	token *stateToken

	mu        sync.Mutex
	protected map[string]bool      // pools with an enforcer that has asked for a token; only they get it
	pools     map[string]tlsClient // pools that use TLS now or did before
}

// tlsClient is the client for one pool. It is immutable.
type tlsClient struct {
	name   string   // server name in the certificates of the enforcers
	roots  []string // current and previous root certificates, in PEM
	client *http.Client
}

func newClients(plain *http.Client, token *stateToken) *Clients {
	return &Clients{plain: plain, token: token, protected: map[string]bool{}, pools: map[string]tlsClient{}}
}

// SetRoots sets the server name and the root certificates that verify the enforcers of a pool.
// The previous roots stay valid, because enforcers load new certificates one after the other.
// They also stay when the pool returns to plain text, because some enforcers still use TLS
// then.
func (c *Clients) SetRoots(pool, name string, roots []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.pools[pool]
	if previous.name == name && previous.roots[0] == string(roots) {
		return
	}
	next := tlsClient{name: name, roots: append([]string{string(roots)}, previous.roots...)}
	next.roots = slices.Clip(next.roots[:min(len(next.roots), 2)])
	trusted := x509.NewCertPool()
	for _, pem := range next.roots {
		trusted.AppendCertsFromPEM([]byte(pem))
	}
	client := *c.plain
	transport := &http.Transport{}
	if own, ok := c.plain.Transport.(*http.Transport); ok {
		transport = own.Clone()
	}
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted, ServerName: name}
	client.Transport = transport
	next.client = &client
	c.pools[pool] = next
	if previous.client != nil {
		previous.client.CloseIdleConnections()
	}
}

// Forget removes the client of a deleted pool.
func (c *Clients) Forget(pool string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pools, pool)
	delete(c.protected, pool)
}

// Fetch asks one enforcer for its state. See fetchState.
func (c *Clients) Fetch(ctx context.Context, pool string, e discovery.Endpoint, known []string) Response {
	if address, ok := e.Address(v1alpha1.AdminTLSPort); ok {
		c.mu.Lock()
		client := c.pools[pool].client
		c.mu.Unlock()
		if client == nil {
			return Response{Problem: "uses TLS, and the manager has no certificate to verify it: set spec.tls.secretName of the pool"}
		}
		return c.fetchWithToken(ctx, pool, client, "https://"+address, known)
	}
	if address, ok := e.Address(v1alpha1.AdminPort); ok {
		return c.fetchWithToken(ctx, pool, c.plain, "http://"+address, known)
	}
	return Response{Problem: "has no port named " + v1alpha1.AdminPort}
}

// fetchWithToken calls fetchState, and repeats it with a new token if the enforcer asks for one. It does not
// read spec.protection, because the enforcers differ during a rollout.
func (c *Clients) fetchWithToken(ctx context.Context, pool string, client *http.Client, base string, known []string) Response {
	c.mu.Lock()
	protected := c.protected[pool]
	c.mu.Unlock()
	token := ""
	if protected {
		token, _ = c.token.get(ctx, "") // an open enforcer needs none
	}
	answer := fetchState(ctx, client, base, token, known)
	if answer.Problem != tokenRefused {
		return answer
	}
	c.mu.Lock()
	c.protected[pool] = true
	c.mu.Unlock()
	next, err := c.token.get(ctx, token)
	switch {
	case apierrors.IsForbidden(err) || apierrors.IsNotFound(err):
		return Response{Problem: "needs a token, and the manager cannot create one for ServiceAccount " + v1alpha1.ObserverAccount + ": apply config/rbac"}
	case err != nil:
		return Response{Problem: "needs a token, and the API server has not given the manager one"}
	case next == token:
		return answer
	}
	return fetchState(ctx, client, base, next, known)
}
