package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/logging"
)

// flags are the values of the command line.
type flags struct {
	namespace     string
	enforcerImage string
	pullPolicy    string
	defaultPool   bool
	defaultSpec   map[string]any
	enforcers     []string
	hookGRPC      string
	hookHTTP      string
	kubeconfig    string
	leaderElect   bool
	metricsListen string
	healthListen  string
	profiling     bool
	log           logging.Options
	version       bool
}

const defaultNamespace = "sluice-system"

// profilingAddress is on loopback, because the ports of the manager check no caller.
const profilingAddress = "127.0.0.1:6060"

const usage = `The manager of Sluice runs the enforcers of every EnforcerPool. It checks
RateLimitPolicies, publishes them to the enforcers of their pool, and reports the result in
their status. While the manager is down, enforcers continue with their current policies.

Usage:
  manager [flags]

In a cluster, as in config/default:
  manager --namespace sluice-system --default-pool --leader-elect

On a developer's machine, with enforcers on the same machine:
  manager --kubeconfig ~/.kube/config --enforcers 127.0.0.1:9090,127.0.0.1:9091

To only wait until the running manager has rolled out an image, as the Helm chart does:
  SLUICE_WAIT_FOR_POOLS=10m manager --enforcer-image IMAGE

Flags:
`

// parse reads the command line. For --help, it writes the help to out and returns pflag.ErrHelp.
func parse(args []string, out io.Writer) (*flags, error) {
	f := &flags{}
	set := pflag.NewFlagSet("manager", pflag.ContinueOnError)
	set.SortFlags = false
	set.Usage = func() { fmt.Fprint(out, usage+set.FlagUsagesWrapped(110)) }
	set.StringVar(&f.namespace, "namespace", defaultNamespace, "`namespace` of the operator, with the EnforcerPools, their ConfigMaps and their Services")
	set.StringVar(&f.enforcerImage, "enforcer-image", "ghcr.io/sluice-dev/enforcer:latest", "container `image` of the enforcers, for pools without spec.image")
	set.StringVar(&f.pullPolicy, "enforcer-pull-policy", "", "pull `policy` of --enforcer-image, for pools without spec.imagePullPolicy: Always, IfNotPresent or Never (default: Always for the tag latest, otherwise IfNotPresent)")
	set.BoolVar(&f.defaultPool, "default-pool", false, "create the EnforcerPool \"default\" whenever it does not exist")
	spec := set.String("default-pool-spec", "", "`fields` of the spec of the EnforcerPool \"default\" as JSON or YAML, such as '{replicas: 5}'; the manager keeps them applied, and leaves other fields alone; needs --default-pool")
	set.StringSliceVar(&f.enforcers, "enforcers", nil, "admin `addresses` host:port of the enforcers of the pool \"default\", separated by commas, if they don't run in pods (default: the EndpointSlices of the pool's Service)")
	set.StringVar(&f.hookGRPC, "hook-grpc-address", "", "`address` host:port at which the hooks of Envoy Gateway and Istio call the pool \"default\", if its enforcers don't run in pods (default: the pool's Services)")
	set.StringVar(&f.hookHTTP, "hook-http-address", "", "`address` host:port at which the hooks of Traefik call the pool \"default\", if its enforcers don't run in pods (default: the pool's Service)")
	set.StringVar(&f.kubeconfig, "kubeconfig", "", "`path` of a kubeconfig (default: the pod's service account, or else $KUBECONFIG or ~/.kube/config)")
	set.BoolVar(&f.leaderElect, "leader-elect", false, "work only while holding the Lease sluice-manager in the namespace; needed if you run several managers")
	set.StringVar(&f.metricsListen, "metrics-listen", ":9090", "`address` for /metrics (plain HTTP); 0 turns it off")
	set.StringVar(&f.healthListen, "health-listen", ":8081", "`address` for /healthz and /readyz; 0 turns it off")
	set.BoolVar(&f.profiling, "profiling", false, "serve Go's profiles below /debug/pprof/ at "+profilingAddress+", which only kubectl port-forward reaches")
	f.log.AddFlags(set)
	set.BoolVar(&f.version, "version", false, "print the version and exit")
	if err := set.Parse(args); err != nil {
		return nil, err
	}
	if set.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q: the manager takes flags only", strings.Join(set.Args(), " "))
	}
	// A patch may replace all variables of config/manager. The kubelet
	// then leaves the reference as it is.
	if f.namespace == "$(MANAGER_NAMESPACE)" {
		f.namespace = defaultNamespace
	}
	if f.namespace == "" {
		return nil, errors.New("--namespace is empty: write the namespace of the EnforcerPools")
	}
	if f.enforcerImage == "" {
		return nil, errors.New("--enforcer-image is empty: write an image, or remove the flag")
	}
	if !slices.Contains([]string{"", "Always", "IfNotPresent", "Never"}, f.pullPolicy) {
		return nil, fmt.Errorf("--enforcer-pull-policy is %q: write Always, IfNotPresent or Never", f.pullPolicy)
	}
	if err := yaml.Unmarshal([]byte(*spec), &f.defaultSpec); err != nil {
		return nil, fmt.Errorf("--default-pool-spec: write an object such as '{replicas: 5}': %w", err)
	}
	if len(f.defaultSpec) > 0 && !f.defaultPool {
		return nil, errors.New("--default-pool-spec needs --default-pool: add it, or apply the EnforcerPool yourself")
	}
	return f, nil
}

// options returns what the flags say about pools.
func (f *flags) options() controllers.Options {
	return controllers.Options{
		Namespace: f.namespace, Image: f.enforcerImage, PullPolicy: corev1.PullPolicy(f.pullPolicy),
		DefaultPool: f.defaultPool, DefaultPoolSpec: f.defaultSpec, HookGRPCAddress: f.hookGRPC, HookHTTPAddress: f.hookHTTP,
	}
}
