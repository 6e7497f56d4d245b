package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/caller"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
)

// validateCallers checks that the enforcer can identify the callers in Callers.
func (o *Options) validateCallers(wrong func(format string, args ...any)) {
	switch b, err := caller.ParseBindings(o.Callers); {
	case err != nil:
		wrong("--callers %v", err)
	case len(o.Callers) > 0 && o.Ratelimit.on():
		wrong("--callers needs RateLimitPolicies, because the rules of envoyproxy/ratelimit have no namespaces: remove it")
	case (b.HasAccounts() || b.HasCertificates()) && !o.Protection.AtLeastBaseline():
		wrong("--callers has no effect with --protection Open: remove one of them")
	case b.HasCertificates() && len(o.TLSClientCAFiles) == 0:
		wrong("--callers names a certificate, which needs --tls-client-ca-file: add it")
	case b.HasAccounts() && o.PoolNamespace+o.Kubeconfig == "":
		wrong("--callers names a ServiceAccount, which needs an API server: add --kubeconfig")
	}
	if len(o.AllowedPublicNetworks) > 0 && !o.refusesPublicCallers() {
		wrong("--allowed-public-networks has an effect only with RateLimitPolicies and --protection Baseline: remove it")
	}
}

// refusesPublicCallers reports whether a caller with a public address needs a certificate or a listed network. Pods are
// exempt by default, because a cluster may give its proxies public addresses, and only a Service publishes the ports.
func (o *Options) refusesPublicCallers() bool {
	inKubernetes := o.PoolNamespace != "" || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	return o.Protection == v1alpha1.ProtectionBaseline && !o.Ratelimit.on() && (!inKubernetes || len(o.AllowedPublicNetworks) > 0)
}

// newCallers returns the guard of the ports http and rls.
func (e *Enforcer) newCallers() (*caller.Guard, error) {
	metrics, err := caller.NewMetrics(e.registry)
	if err != nil {
		return nil, err
	}
	o := caller.Options{
		Protection: e.opts.Protection, Certificates: len(e.opts.TLSClientCAFiles) > 0,
		RefusesPublic: e.opts.refusesPublicCallers(), PublicNetworks: e.opts.AllowedPublicNetworks,
		Engine: e.engine, Now: e.clock.Now, Metrics: metrics, Log: e.opts.Log, Warn: e.observer.Unauthorized,
	}
	if o.Bindings, err = caller.ParseBindings(e.opts.Callers); err != nil {
		return nil, err
	}
	if e.restConfig == nil || !o.Protection.AtLeastBaseline() {
		return caller.New(o), nil
	}
	cluster, err := token.APIServer(e.restConfig)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig %s: %w", e.opts.Kubeconfig, err)
	}
	keys, _ := e.cache.Load(journal.TokenKeys) // without them, the API server is needed
	o.Tokens = token.New(token.Options{
		Cluster: cluster, Log: e.opts.Log, Reviewed: metrics.Reviewed,
		Keys: keys, SaveKeys: func(keys []byte) { e.cache.Save(journal.TokenKeys, keys) },
	})
	return caller.New(o), nil
}

// verifyTokens reviews the tokens of callers until ctx ends.
func (e *Enforcer) verifyTokens(ctx context.Context) {
	if tokens := e.callers.Tokens; tokens != nil {
		tokens.Run(ctx)
	}
}

// callerTLS returns the TLS configuration of the ports http and rls, or nil for plain text.
func (e *Enforcer) callerTLS(protocols ...string) *tls.Config {
	return e.tls.Mutual(e.callers.Verified, protocols...)
}
