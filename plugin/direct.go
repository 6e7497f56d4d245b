package plugin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// direct calls enforcers without an API server.
type direct struct {
	namespace string // namespace of the policies; "" for all
	enforcers []enforcer
}

func newDirect(o *Options) (*direct, error) {
	d := &direct{namespace: o.Namespace}
	client, err := rest.HTTPClientFor(&rest.Config{
		Timeout: patience, TLSClientConfig: rest.TLSClientConfig{CAFile: o.CertificateAuthority, ServerName: o.TLSServerName},
	})
	if err != nil {
		return nil, fmt.Errorf("--certificate-authority %s: %w", o.CertificateAuthority, err)
	}
	tokens := &tokens{account: o.ServiceAccount, cluster: sync.OnceValues(func() (*cluster, error) { return newCluster(o) })}
	for _, text := range o.Enforcers {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return nil, fmt.Errorf("--enforcer %s: write the URL of its admin port, such as http://127.0.0.1:9090", text)
		}
		d.enforcers = append(d.enforcers, enforcer{name: u.Host, url: strings.TrimSuffix(text, "/"), client: client, tokens: tokens})
	}
	return d, nil
}

// find implements pools. It asks an enforcer for its policies.
func (d *direct) find(ctx context.Context, policy string) (*target, error) {
	enforcers := d.all(true)
	state, err := askOne[report.State](ctx, enforcers, http.MethodGet, "/v1/state", nil)
	if err != nil {
		return nil, err
	}
	for _, p := range state.Policies {
		if d.selects(p.Namespace) && p.Name == policy {
			return &target{p.Namespace, p.Name, p.Domain, len(p.Targets) > 0, enforcers}, nil
		}
	}
	return nil, fmt.Errorf("enforcer %s has no policy %s: correct the name, or add the policy's namespace with -n", state.Node, policy)
}

// selects reports whether a namespace is selected. Without -n, all are.
func (d *direct) selects(namespace string) bool { return d.namespace == "" || d.namespace == namespace }

// all returns the enforcers, with their field team.
func (d *direct) all(team bool) []enforcer {
	all := slices.Clone(d.enforcers)
	for i := range all {
		all[i].team = team
	}
	return all
}

// pool implements pools.
func (d *direct) pool(_ context.Context, team bool) ([]enforcer, error) { return d.all(team), nil }

// scopes implements pools.
func (d *direct) scopes(_ context.Context, policy string, all bool) ([]scope, error) {
	return []scope{{enforcers: d.all(!all), selects: func(namespace, name string) bool {
		return (all || d.selects(namespace)) && (policy == "" || policy == name)
	}}}, nil
}
