package node

import (
	"context"
	"fmt"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/inspector"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/apiserver"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/loader"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/process/kubeclient"
	"github.com/sluice-dev/sluice/internal/source"
)

// policyMode makes an enforcer enforce RateLimitPolicies.
type policyMode struct{ *Enforcer }

func (m policyMode) configure(*engine.Options) {}

func (m policyMode) openKeys() (*seal.File, error) { return openKeyFile(&m.opts) }

// openSources also loads the first policies: in standalone mode from their files, otherwise from the
// cache.
func (m policyMode) openSources(ctx context.Context) (err error) {
	o := &m.opts
	if _, inKubernetes := cutKubernetes(o.Peers); o.Peers != "" && !inKubernetes {
		if m.peers.Source, err = listedPeers(o.Peers, o.Log); err != nil {
			return err
		}
	}
	if o.Journal != "" {
		m.cache = journal.Open(o.Journal, o.Log)
	}
	l := &loader.Loader{Engine: m.engine.Driver(), Now: m.clock.Now, Cache: m.cache, Protection: o.Protection, Database: o.Postgres.on(), Log: o.Log}
	l.Tables = m.tables
	l.Changed = m.notePolicies
	l.LacksStorage = o.Storage == "" && !o.Postgres.on()
	m.policyFiles = l.FileVersions
	m.limitsLoader = l
	m.hostsGuests = !o.PoliciesFromPeers
	switch {
	case o.PoliciesFromPeers:
		l.FromSource(fromHost{m.Enforcer})
		m.guest = m.newGuest()
		return nil
	case o.PoolNamespace == "":
		return l.FromFiles(ctx, o.Policies, o.PoolName)
	}
	return m.watchAPIServer(l)
}

// watchAPIServer makes the API server the source of the policies, and by default of the peers.
func (m policyMode) watchAPIServer(l *loader.Loader) error {
	o := &m.opts
	m.apiServer = apiserver.New(o.Log)
	config := rest.CopyConfig(m.restConfig)
	config.Wrap(m.apiServer.Wrap)
	client, err := kubeclient.New(config)
	if err != nil {
		return fmt.Errorf("--kubeconfig %s: %w", o.Kubeconfig, err)
	}
	if service, ok := cutKubernetes(o.Peers); ok {
		pool := v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: service}}
		pool.Name = o.PoolName
		m.peers.Source = discovery.EndpointSlices(client, client.EndpointSlices(o.PoolNamespace), pool.Service())
		m.peers.Cache = m.cache
	}
	l.FromSource(source.NewConfigMaps(client, client.ConfigMaps(o.PoolNamespace), o.PoolNamespace, o.PoolName, o.Log))
	return nil
}

func (m policyMode) newServers() error {
	calls := m.newThrottle()
	m.newExtProc()
	m.newRLS(calls, nil)
	m.extProc.Register(m.grpc)
	limits := m.newLimits(m.callers.Frontend("client"))
	limitsv1.RegisterLimitsServer(m.grpc, limits)
	limitsv1.RegisterBalancesServer(m.grpc, limits)
	m.http = m.newHTTP(calls)
	// The admin port requires no client certificate, because probes and the API server's proxy
	// have none.
	i := &inspector.Inspector{Node: m.opts.Node, Engine: m.engine, Runner: m.runner, Now: m.clock.Now, Log: m.opts.Log, Unsupplied: m.observer.Unsupplied}
	i.Checkpoints = m.checkpoints
	i.FlushFolder = m.storage.flush
	m.observer.Roster.Check = i.Check
	admin, err := m.newAdmin(i, m.storage.list(i))
	if err != nil {
		return err
	}
	m.admin = m.newHTTPServer(m.tls.Config(oneWay, "h2", "http/1.1"), admin)
	return nil
}

// newRESTConfig returns the address and the credentials of the API server, or nil if the enforcer
// uses none.
func newRESTConfig(o *Options) (config *rest.Config, err error) {
	switch {
	case o.Kubeconfig != "":
		if config, err = clientcmd.BuildConfigFromFlags("", o.Kubeconfig); err != nil {
			return nil, fmt.Errorf("--kubeconfig %s: %w", o.Kubeconfig, err)
		}
	case o.PoolNamespace == "":
		return nil, nil
	default:
		if config, err = rest.InClusterConfig(); err != nil {
			return nil, fmt.Errorf("this enforcer is not in a pod (%w): name a file that says how to reach the API server, with --kubeconfig FILE", err)
		}
	}
	config.UserAgent = "sluice-enforcer/" + o.Version
	return config, nil
}
