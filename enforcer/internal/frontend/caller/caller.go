package caller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/overload"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// Header has the token of a caller. It is not Authorization, because forward auth passes that on from
// the proxy's client.
const Header, metadataKey = "Sluice-Token", "sluice-token"

// Caller is the sender of one call. The zero value may do everything.
type Caller struct {
	frontend *Frontend
	ctx      context.Context //nolint:containedctx // a Caller lives as long as its call
	remote   string          // address of an HTTP call; ctx has that of a gRPC call

	account     *token.Account
	certificate *certificate
	refusal     *Refusal // nil if the caller is identified
}

// HTTP identifies the caller of an HTTP call. It removes the token from the header, also for a nil
// Frontend, so that neither expressions nor operators see it.
func (f *Frontend) HTTP(r *http.Request) Caller {
	tokens := r.Header[Header]
	if tokens != nil {
		delete(r.Header, Header)
	}
	if f == nil {
		return Caller{}
	}
	c := Caller{frontend: f, ctx: r.Context(), remote: r.RemoteAddr}
	switch g := f.guard; {
	case g.isStrangerHTTP(c.ctx, c.remote):
		c.refusal = errPublic
	case !g.checks:
		return Caller{}
	case !g.Certificates || !c.useCertificate(localAddress(c.ctx)):
		c.useToken(tokens)
	}
	return c
}

// localAddress returns the address at which an HTTP call has arrived.
func localAddress(ctx context.Context) net.Addr {
	local, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return local
}

// GRPC identifies the caller of a gRPC call.
func (f *Frontend) GRPC(ctx context.Context) Caller {
	if f == nil {
		return Caller{}
	}
	c := Caller{frontend: f, ctx: ctx}
	switch g := f.guard; {
	case g.isStrangerGRPC(ctx):
		c.refusal = errPublic
		return c
	case !g.checks:
		return Caller{}
	case g.Certificates:
		if p, ok := peer.FromContext(ctx); ok && c.useCertificate(p.LocalAddr) {
			return c
		}
	}
	c.useToken(metadata.ValueFromIncomingContext(ctx, metadataKey))
	return c
}

// useCertificate reports whether the certificate of a connection has a binding. Tokens are ignored
// then: the proxy sends none, so a token is from its client.
func (c *Caller) useCertificate(local net.Addr) bool {
	c.certificate, _ = overload.Attached(local).(*certificate)
	return c.certificate != nil && len(c.certificate.namespaces) > 0
}

// useToken identifies the caller by the last of its tokens, which the nearest proxy has added.
func (c *Caller) useToken(tokens []string) {
	g := c.frontend.guard
	text := ""
	if len(tokens) > 0 {
		text = strings.TrimPrefix(tokens[len(tokens)-1], "Bearer ")
	}
	switch {
	case text == "" && c.certificate != nil:
		c.refusal = errUnbound
	case text == "":
		c.refusal = errNoCredentials
	case g.Tokens == nil:
		c.refusal = errNoVerifier
	default:
		var err error
		if c.account, err = g.Tokens.Verify(c.ctx, text, token.Sender{Address: c.address, Waits: g.refuses}); err != nil {
			c.refusal = refusalOf(err)
		}
	}
}

// uses reports whether an identified caller may use the domains of a namespace.
func (c *Caller) uses(namespace string) bool {
	if c.account == nil {
		return c.certificate.namespaces.has(namespace)
	}
	return c.account.Namespace == namespace || c.frontend.guard.Bindings.accounts[*c.account].has(namespace)
}

// Identified returns a *Refusal if the caller may make no call at all.
func (c *Caller) Identified() error {
	if c.refusal == nil || !c.frontend.guard.enforces(c.refusal.reason) {
		return nil
	}
	return c.refuse(c.refusal, "")
}

// Domain returns a *Refusal unless the caller may use a domain. Pass the namespace to Bind.
//
// A domain without a policy is refused like one of another namespace, so the answer does not reveal
// which domains exist. The exceptions are NAMESPACE and NAMESPACE.* of the caller's namespaces, so that
// a team can deploy its proxy before its policy, and "", with which clients test their connection.
func (c *Caller) Domain(domain string) (namespace string, err error) {
	switch {
	case c.frontend == nil:
		return "", nil
	case c.refusal != nil:
		return "", c.refuse(c.refusal, domain)
	case request.IsRouteDomain(domain):
		return c.route(domain)
	}
	namespace = c.frontend.guard.ownerOf(domain)
	if namespace == "" {
		if domain == "" || c.uses(v1alpha1.EveryNamespace) {
			return "", nil
		}
		namespace, _, _ = strings.Cut(domain, ".")
	}
	if !c.uses(namespace) {
		return "", c.refuse(errDomain, domain)
	}
	return namespace, nil
}

// route is Domain for the domain of a route, which belongs to the namespace of its Gateway. The policies of a route
// apply whichever Gateway a caller names. So unless the Gateway is one of the pool's, the caller needs their namespaces too.
func (c *Caller) route(domain string) (namespace string, err error) {
	gateway, _ := request.SplitRouteDomain(domain)
	namespace, _, _ = strings.Cut(gateway, "/")
	for each := range request.RouteGateways(domain) {
		if owner, _, _ := strings.Cut(each, "/"); !c.uses(owner) {
			return "", c.refuse(errRoute, domain)
		}
	}
	if s := c.frontend.guard.Engine.Snapshot(); s != nil && !s.HasGateway(gateway) {
		for target := range s.Targets(domain) {
			if !c.uses(target.Namespace) {
				return "", c.refuse(errRoute, domain)
			}
		}
	}
	return namespace, nil
}

// Bind returns the handle of a hold that only the callers of a namespace may use. The namespace is the
// result of Domain. Callers without the right to their domain get the plain handle with protection
// Baseline, which enforcers of older releases understand.
func (f *Frontend) Bind(handle, namespace string) string {
	if handle == "" || namespace == "" {
		return handle
	}
	return call.BindHandle(f.guard.Engine, handle, namespace)
}

// Hold returns a *Refusal unless the caller may settle or renew a hold.
func (c *Caller) Hold(handle string) error {
	switch {
	case c.frontend == nil:
		return nil
	case c.refusal != nil:
		return c.refuse(c.refusal, "")
	case c.uses(v1alpha1.EveryNamespace):
		return nil
	}
	g := c.frontend.guard
	switch namespace, err := call.NamespaceOf(g.Now(), g.Engine, handle); {
	case errors.Is(err, call.ErrNoAnswer) && g.refuses:
		return errNoSeed
	case err != nil, !c.uses(namespace):
		return c.refuse(errHold, "")
	}
	return nil
}

// refuse records an unauthorized call. It returns nil if the level of protection allows the call anyway.
func (c *Caller) refuse(r *Refusal, domain string) error {
	g := c.frontend.guard
	c.frontend.counts[r.reason].Inc()
	if !g.enforces(r.reason) {
		if g.Log.Enabled(c.ctx, slog.LevelDebug) {
			g.Log.Debug("protection Restricted would refuse a call", "caller", c.describe(domain), "reason", r.Error())
		}
		return nil
	}
	copied := *c // keeps allowed callers off the heap
	g.Warn(reasons[r.reason], c.address(), func() string {
		effect := "fail or are not limited"
		if r.DeniesRequest() {
			effect = "are denied"
		}
		return fmt.Sprintf("%s is refused, so its requests %s: %s", copied.describe(domain), effect, r)
	})
	return r
}

// describe names the caller and its domain for operators.
func (c *Caller) describe(domain string) string {
	text := "caller " + c.address().String()
	switch {
	case c.account != nil:
		text += fmt.Sprintf(" with ServiceAccount %s/%s", c.account.Namespace, c.account.Name)
	case c.certificate != nil:
		text += fmt.Sprintf(" with certificate %.300q", strings.Join(c.certificate.names, ", "))
	}
	if domain != "" {
		text += fmt.Sprintf(" of domain %.100q", domain)
	}
	return text
}

func (c *Caller) address() netip.Addr {
	remote := c.remote
	if p, ok := peer.FromContext(c.ctx); ok {
		remote = p.Addr.String()
	}
	address, _ := canonical.Address(remote)
	return address
}
