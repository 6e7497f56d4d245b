package enforcer

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/discovery"
	"github.com/sluice-dev/sluice/enforcer/internal/apiserver"
	"github.com/sluice-dev/sluice/enforcer/internal/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/source"
)

// newInputs creates the sources of policies and peers. In standalone mode it also loads the
// policies from their files, in Kubernetes mode those of the journal.
func newInputs(ctx context.Context, e *Enforcer) (*policies, *peers, error) {
	o := &e.opts
	policies := &policies{engine: e.engine, clock: e.clock, log: o.Log}
	peers := &peers{log: o.Log}
	service, inKubernetes := cutKubernetes(o.Peers)
	if e.dropIn != nil && e.dropIn.peers != nil {
		peers.source = e.dropIn.peers
	} else if o.Peers != "" && !inKubernetes {
		var err error
		if peers.source, err = listedPeers(o.Peers, o.Log); err != nil {
			return nil, nil, fmt.Errorf("--peers: %w", err)
		}
	}
	if e.dropIn != nil {
		policies.source = e.dropIn
		return policies, peers, nil
	}
	if o.Journal != "" {
		policies.journal = journal.Open(o.Journal, o.Log)
	}
	if o.PoliciesFromPeers {
		policies.loadJournal()
		policies.source = e.newGuest()
		return policies, peers, nil
	}
	if o.PoolNamespace == "" {
		return policies, peers, policies.loadFiles(ctx, o)
	}

	e.apiServer = apiserver.New(o.Log)
	client, err := newClient(o, e.apiServer)
	if err != nil {
		return nil, nil, err
	}
	if inKubernetes {
		pool := v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: service}}
		pool.Name = o.PoolName
		peers.source = discovery.EndpointSlices(client, o.PoolNamespace, pool.Service())
		peers.journal = policies.journal
	}
	policies.source = source.NewConfigMaps(client, o.PoolNamespace, o.PoolName, o.Log)
	policies.loadJournal()
	return policies, peers, nil
}

// listedPeers returns the source for a value of --peers: dns:NAME:PORT, or a list of
// addresses.
func listedPeers(peers string, log *slog.Logger) (discovery.Source, error) {
	if name, ok := strings.CutPrefix(peers, "dns:"); ok {
		return discovery.DNS(gossipPort, name, nil, func(err error) {
			log.Warn("DNS lookup of the peers failed; keeping the last answer and trying again", "error", err)
		})
	}
	return discovery.Static(gossipPort, strings.Split(peers, ","))
}

// newClient returns a client for the API server, whose calls connection observes. It does not
// call the server yet.
func newClient(o *Options, connection *apiserver.Connection) (kubernetes.Interface, error) {
	var config *rest.Config
	var err error
	if o.Kubeconfig != "" {
		config, err = clientcmd.BuildConfigFromFlags("", o.Kubeconfig)
		if err != nil {
			return nil, fmt.Errorf("--kubeconfig %s: %w", o.Kubeconfig, err)
		}
	} else if config, err = rest.InClusterConfig(); err != nil {
		return nil, fmt.Errorf("this enforcer is not in a pod (%w): name a file that says how to reach the API server, with --kubeconfig FILE", err)
	}
	config.UserAgent = "sluice-enforcer/" + o.Version
	config.Wrap(connection.Wrap)
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig %s: %w", o.Kubeconfig, err)
	}
	return client, nil
}
