package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// Config prints the configuration of a proxy for the limits of a domain.
type Config struct{ Command proxyconfig.Command }

func (c Config) run(ctx context.Context, o *Options) error {
	return configCommand(c.Command).run(ctx, o)
}

type configCommand proxyconfig.Command

// limitSource is where the limits of a proxy come from.
type limitSource struct {
	snapshot *policy.Snapshot
	domain   string
	pool     v1alpha1.EnforcerPool // may have only its name
}

func (c configCommand) run(ctx context.Context, o *Options) error {
	proxy, err := proxyconfig.Find(c.Proxy)
	if err != nil {
		return err
	}
	read := c.fromCluster
	if c.Files != "" {
		read = c.fromFiles
	}
	source, err := read(ctx, o)
	if err != nil {
		return err
	}
	limits, steps, err := proxy.LimitsOf(source.snapshot, source.domain)
	if err != nil {
		return err
	}
	site, assumed := c.completeSite(o, proxy, &source.pool)
	config := proxyconfig.Config{Site: site, Limits: limits}
	file := cmp.Or(c.File, proxy.Files[0])
	text, err := proxy.Write(file, config)
	if err != nil {
		return err
	}
	if file == proxy.Files[0] {
		for _, other := range proxy.Files[1:] {
			steps = append(steps, fmt.Sprintf("this is %s, and %s also needs %s: repeat the command with --file %[3]s", file, proxy.Title, other))
		}
		for _, note := range slices.Concat(assumed, proxy.Doubts(config), steps) {
			o.note("Note: " + note + ".")
		}
		for _, l := range source.snapshot.Domain(source.domain).Limits {
			for _, warning := range l.Warnings() {
				o.note(fmt.Sprintf("Warning: %s/%s: %s", l.Quota.Namespace, l.Quota.Policy, warning))
			}
		}
	}
	if o.Output == outputJSON {
		return o.writeJSON(map[string]string{"file": file, "text": text})
	}
	_, err = fmt.Fprint(o.Out, text)
	return err
}

// completeSite fills in the defaults, and says what the user should check.
func (c configCommand) completeSite(o *Options, proxy *proxyconfig.Proxy, pool *v1alpha1.EnforcerPool) (site proxyconfig.Site, notes []string) {
	site = c.Site
	if site.App == "" {
		site.App = proxyconfig.Shipped().App
		notes = append(notes, "the file forwards to "+site.App+": name your application with --app")
	}
	if len(site.Enforcers) == 0 {
		service := pool.FrontService()
		if proxy == proxyconfig.Envoy || !pool.BuiltByOperator() { // Envoy balances its calls itself
			service = pool.Service()
		}
		site.Enforcers = []string{service + "." + o.PoolNamespace}
		notes = append(notes, fmt.Sprintf("the file asks the pool %s at its Service %s: for other enforcers, add --enforcers", pool.Name, site.Enforcers[0]))
	}
	if pool.Spec.TLS != nil || pool.Spec.Protection == v1alpha1.ProtectionRestricted {
		notes = append(notes, fmt.Sprintf("this file is not enough, because the pool %s has TLS or needs credentials: add the lines of docs/proxies/credentials.md", pool.Name))
	}
	return site, notes
}

func (c configCommand) fromFiles(ctx context.Context, o *Options) (*limitSource, error) {
	namespace, whence, contextErr := o.contextNamespace()
	q := Question{Policy: c.Policy}
	q.Request.Domain = c.Domain
	inContext := *o
	inContext.Namespace = namespace
	read, err := Explain{Files: c.Files, Recursive: c.Recursive, Question: q}.readFiles(ctx, &inContext)
	if err != nil {
		return nil, err
	}
	request, snapshot, err := q.inFiles(o, c.Files, read, nil)
	if err != nil {
		return nil, err
	}
	source := &limitSource{snapshot: snapshot, domain: request.Domain}
	var pools []string
	for i, origin := range read.origins {
		p := &read.policies[i]
		if p.Domain != source.domain {
			continue
		}
		if c.Policy == "" || p.Name == c.Policy {
			pools = append(pools, origin.Pool)
		}
		if o.Namespace != "" && p.Namespace != o.Namespace {
			o.note(fmt.Sprintf("Note: policy %s is in the namespace %s, so -n does not apply to it.", p.Name, p.Namespace))
		}
		if origin.GuessedDomain && o.Namespace == "" && c.Domain == "" {
			if contextErr != nil {
				return nil, fmt.Errorf("policy %s has no namespace, and the context cannot be read: %w; add -n", p.Name, contextErr)
			}
			o.note(fmt.Sprintf("Note: policy %s has no namespace, so the file asks for the domain %s, %s. "+
				"Add -n for another namespace; enforcer --policies uses default.", p.Name, p.Domain, whence))
		}
	}
	source.pool.Name, err = c.choosePool(o, pools)
	return source, err
}

// contextNamespace returns the namespace that kubectl apply gives to an object without one, and a phrase that says why.
// With -n, there is nothing to explain, and the phrase is empty.
func (o *Options) contextNamespace() (namespace, whence string, err error) {
	if o.Namespace != "" {
		return o.Namespace, "", nil
	}
	namespace, _, err = o.kubeconfig().Namespace()
	if clientcmd.IsEmptyConfig(err) {
		return "default", "because no kubeconfig has a context", nil
	}
	return namespace, "with the namespace of the context", err
}

// choosePool returns the pool to ask, given the poolRef of each selected policy.
func (c configCommand) choosePool(o *Options, pools []string) (string, error) {
	slices.Sort(pools)
	pools = slices.Compact(pools)
	switch {
	case len(pools) == 1 && pools[0] != v1alpha1.DefaultPool:
		return pools[0], nil
	case len(pools) <= 1:
		return o.Pool, nil
	}
	several := "the policies of the domain are in the pools " + strings.Join(pools, ", ") + ", but a proxy asks only one"
	if len(c.Site.Enforcers) == 0 && !slices.Contains(pools, o.Pool) {
		return "", errors.New(several + ": give them the same poolRef, or add --pool")
	}
	o.note("Note: " + several + ".")
	return o.Pool, nil
}

// fromCluster reads only one namespace, because a domain belongs to one. It needs no running enforcer.
func (c configCommand) fromCluster(ctx context.Context, o *Options) (*limitSource, error) {
	if c.Policy == "" && c.Domain == "" {
		return nil, errors.New("no limits selected: write the name of a policy, a --domain, or -f with a file")
	}
	cluster, err := newCluster(o)
	if err != nil {
		return nil, fmt.Errorf("find the API server: %w; or read the policy from a file with -f", errors.Unwrap(err))
	}
	var list v1alpha1.RateLimitPolicyList
	if err := cluster.get(ctx, &list, nil, apiPath, "namespaces", cluster.namespace, "ratelimitpolicies"); err != nil {
		return nil, fmt.Errorf("RateLimitPolicies of namespace %s: %w", cluster.namespace, err)
	}
	at := slices.IndexFunc(list.Items, func(p v1alpha1.RateLimitPolicy) bool {
		return p.Name == c.Policy || assemble.Policy(&p, nil).Domain == c.Domain && p.Pool() == o.Pool
	})
	if at < 0 {
		return nil, fmt.Errorf("namespace %s has no policy %s: correct that, or add the policy's namespace with -n",
			cluster.namespace, cmp.Or(c.Policy, "with the domain "+c.Domain+" in the pool "+o.Pool))
	}
	source := &limitSource{domain: assemble.Policy(&list.Items[at], nil).Domain}
	source.pool.Name = list.Items[at].Pool()
	if err := cluster.get(ctx, &source.pool, nil, apiPath, "namespaces", cluster.pools, "enforcerpools", source.pool.Name); err != nil {
		o.note(fmt.Sprintf("Note: the file assumes a pool without TLS or credentials, because EnforcerPool %s cannot be read: %v", source.pool.Name, err))
	}
	var ofDomain policyFiles
	for i := range list.Items {
		if p := assemble.Policy(&list.Items[i], source.pool.Spec.Defaults); p.Domain == source.domain && list.Items[i].Pool() == source.pool.Name {
			ofDomain.policies = append(ofDomain.policies, p)
		}
	}
	source.snapshot, err = ofDomain.compileNow()
	return source, err
}
