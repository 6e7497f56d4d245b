// Command manager is the operator of Sluice. It runs the enforcers, checks policies, publishes
// them to the enforcers, and reports the result in their status.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/pflag"
	_ "golang.org/x/crypto/x509roots/fallback" // public CAs, for an image that has none
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/process/version"
)

func main() {
	flags, err := parse(os.Args[1:], os.Stdout)
	command := run
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return
	case err != nil:
		fmt.Fprintf(os.Stderr, "manager: %v\nmanager --help lists the flags.\n", err)
		os.Exit(2)
	case os.Getenv(waitVariable) != "":
		command = waitForPools
	case flags.version:
		fmt.Println(version.Line("manager"))
		return
	}
	if err := command(ctrl.SetupSignalHandler(), flags); err != nil {
		flags.log.Fail(os.Stderr, "manager", err)
		os.Exit(1)
	}
}

// run runs the manager until ctx ends or leadership is lost.
func run(ctx context.Context, flags *flags) error {
	go stayLean(ctx)
	logger := flags.log.Start(os.Stderr)
	log := logr.FromSlogHandler(logger.Handler())
	ctrl.SetLogger(log)

	config, err := restConfig(flags.kubeconfig)
	if err != nil {
		return fmt.Errorf("find the API server: %w", err)
	}
	discover, err := discovererOf(config, flags)
	if err != nil {
		return err
	}
	if err := awaitKinds(ctx, config, flags.healthListen, logger); err != nil || ctx.Err() != nil {
		return err
	}
	options, err := controllers.ManagerOptions(flags.namespace)
	if err != nil {
		return err
	}
	options.Metrics = metricsserver.Options{BindAddress: flags.metricsListen}
	options.HealthProbeBindAddress = flags.healthListen
	if flags.profiling {
		options.PprofBindAddress = profilingAddress
	}
	options.LeaderElection = flags.leaderElect
	options.LeaderElectionID = "sluice-manager"
	options.LeaderElectionNamespace = flags.namespace
	// The process ends together with the manager. So it can release the lease early, and the
	// next leader does not wait until the lease expires.
	options.LeaderElectionReleaseOnCancel = true

	mgr, err := ctrl.NewManager(config, options)
	if err != nil {
		return fmt.Errorf("set up the manager: %w", err)
	}
	settings := flags.options()
	settings.Discover = discover
	settings.Metrics = metrics.Registry
	err = errors.Join(
		controllers.Setup(ctx, mgr, settings),
		mgr.AddHealthzCheck("ping", healthz.Ping),
		mgr.AddReadyzCheck("cache", func(r *http.Request) error { return synced(r.Context(), mgr) }),
		mgr.AddReadyzCheck("enforcers", enforcersIfAsked(controllers.DefaultPoolCheck(mgr.GetClient(), flags.namespace, mgr.Elected()))),
	)
	if err != nil {
		return fmt.Errorf("set up the controllers: %w", err)
	}
	if err := mgr.Add(reviewers{mgr.GetAPIReader(), mgr.GetClient(), flags.namespace, log}); err != nil {
		return err
	}
	if flags.leaderElect {
		lease := types.NamespacedName{Namespace: flags.namespace, Name: options.LeaderElectionID}
		check := controllers.LeaseCheck(mgr.GetAPIReader(), mgr.GetClient(), lease, mgr.Elected())
		if err := mgr.AddReadyzCheck("lease", func(r *http.Request) error { return check(r.Context()) }); err != nil {
			return err
		}
	}
	log.Info("Starting", "version", version.String(), "revision", version.Revision(), "namespace", flags.namespace)
	return mgr.Start(ctx)
}

// restConfig reads a kubeconfig. Without a path, it uses the pod's service account, or else
// $KUBECONFIG or ~/.kube/config.
func restConfig(kubeconfig string) (*rest.Config, error) {
	if kubeconfig == "" {
		return ctrl.GetConfig()
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // no limit here: the API server has its own priority and fairness
	return config, nil
}

// discovererOf returns a function that finds the enforcers of a pool. With --enforcers, these
// are the enforcers of the default pool. Otherwise EndpointSlices list them.
func discovererOf(config *rest.Config, flags *flags) (func(pool, service string) discovery.Source, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	var static discovery.Source
	if len(flags.enforcers) > 0 {
		if static, err = discovery.Static(v1alpha1.AdminPort, flags.enforcers); err != nil {
			return nil, fmt.Errorf("--enforcers: %w", err)
		}
	}
	return func(pool, service string) discovery.Source {
		if static != nil && pool == v1alpha1.DefaultPool {
			return static
		}
		return discovery.EndpointSlices(client, client.DiscoveryV1().EndpointSlices(flags.namespace), service)
	}, nil
}

// enforcersIfAsked returns a check that succeeds unless the probe has the parameter ?for=enforcers, as
// in the Helm chart. It is not a flag, because a chart may run an older manager, which ignores parameters.
func enforcersIfAsked(check func(context.Context) error) healthz.Checker {
	return func(r *http.Request) error {
		if r.URL.Query().Get("for") != "enforcers" {
			return nil
		}
		return check(r.Context())
	}
}

// synced returns nil if the manager has read its objects from the API server.
func synced(ctx context.Context, mgr ctrl.Manager) error {
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if !mgr.GetCache().WaitForCacheSync(ctx) {
		return errors.New("the API server has not answered yet")
	}
	return nil
}
