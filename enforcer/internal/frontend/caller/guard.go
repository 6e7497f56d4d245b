// Package caller identifies the callers of all front ends, and keeps each to the domains and the holds of its namespaces. The port
// http carries httpcheck, and the port rls all gRPC services: rls, extproc and limitsgrpc.
// With protection Restricted it refuses all other calls. With Baseline it only counts them, but may refuse public addresses.
package caller

import (
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/overload"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Options configure a Guard.
type Options struct {
	Protection v1alpha1.Protection
	Bindings   Bindings

	// Tokens verifies tokens. It is nil without an API server.
	Tokens *token.Verifier

	// Certificates says whether clients have certificates, see Guard.Verified.
	Certificates bool

	// RefusesPublic refuses callers with a public address, unless it is in PublicNetworks or they have a verified certificate.
	RefusesPublic  bool
	PublicNetworks []netip.Prefix

	Engine  *engine.Engine
	Now     func() limit.Instant
	Metrics *Metrics
	Log     *slog.Logger

	// Warn is called for each refused call. It calls text only if a warning is due.
	Warn func(reason string, from netip.Addr, text func() string)
}

// Metrics count unauthorized calls and the reviews of tokens.
type Metrics struct{ calls, reviews *prometheus.CounterVec }

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_requests_unauthorized_total",
			Help: "Calls without the right to their domain or hold, by front end, action and reason. The action is refused with protection Restricted, and allowed with Baseline. " +
				"The reason is no_credentials, invalid_token, unverified_token (the API server is needed, and did not answer), forbidden, " +
				"or public_address, which Baseline refuses outside Kubernetes.",
		}, []string{"frontend", "action", "reason"}),
		reviews: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sluice_token_reviews_total",
			Help: "TokenReviews for the tokens of callers, by result: valid, invalid or error.",
		}, []string{"result"}),
	}
	for _, result := range []string{"valid", "invalid", "error"} {
		m.reviews.WithLabelValues(result)
	}
	return m, errors.Join(r.Register(m.calls), r.Register(m.reviews))
}

// Reviewed is token.Options.Reviewed.
func (m *Metrics) Reviewed(result string) { m.reviews.WithLabelValues(result).Inc() }

// Guard is the part that all front ends share. It is safe for concurrent use. Create one with New.
type Guard struct {
	Options
	checks, refuses bool // credentials
	owners          atomic.Pointer[owners]
}

// New returns a Guard.
func New(o Options) *Guard {
	g := &Guard{Options: o, refuses: o.Protection == v1alpha1.ProtectionRestricted}
	canIdentify := o.Tokens != nil || o.Certificates // otherwise Baseline would only count every call as unauthorized
	g.checks = g.refuses || o.Protection.AtLeastBaseline() && canIdentify
	g.owners.Store(&owners{})
	return g
}

// enforces reports whether calls are refused for a reason, and not only counted.
func (g *Guard) enforces(r reason) bool { return g.refuses || r == publicAddress }

// Verified records the client certificate of a connection, which has this local address at a gate. So
// its names are looked up once for all calls.
func (g *Guard) Verified(local net.Addr, leaf *x509.Certificate) {
	if g.checks {
		overload.Attach(local, g.Bindings.certificateOf(leaf))
	}
}

// owners has the namespace of each domain of a snapshot.
type owners struct {
	snapshot *policy.Snapshot
	byDomain map[string]string
}

// ownerOf returns the namespace whose policies have a domain, or "".
func (g *Guard) ownerOf(domain string) string {
	o := g.owners.Load()
	if s := g.Engine.Snapshot(); s != o.snapshot {
		o = &owners{s, make(map[string]string, len(s.Document.Policies))}
		for i := range s.Document.Policies {
			p := &s.Document.Policies[i]
			o.byDomain[p.Domain] = p.Namespace
		}
		g.owners.Store(o)
	}
	return o.byDomain[domain]
}

// Frontend identifies the callers of one front end. A nil Frontend trusts all callers.
type Frontend struct {
	guard  *Guard
	counts [len(reasons)]prometheus.Counter
}

// Frontend returns the checks of a front end. Metrics have its name as a label.
func (g *Guard) Frontend(name string) *Frontend {
	f := &Frontend{guard: g}
	for r, label := range reasons {
		action := "allowed"
		if g.enforces(reason(r)) {
			action = "refused"
		}
		f.counts[r] = g.Metrics.calls.WithLabelValues(name, action, label)
	}
	if !g.checks && !g.RefusesPublic {
		return nil
	}
	return f
}
