// Package kubetest runs a real API server without nodes. The manager and the enforcers run beside it as processes, with the
// same roles as their pods in a cluster.
package kubetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// Namespace is the namespace of the manager and its pool.
const Namespace = "sluice-system"

// stopTime is how long the API server may take to stop before it is killed. It would wait a minute for open watches.
const stopTime = 2 * time.Second

// Options describe a Cluster.
type Options struct {
	Root   string   // of the repository
	Assets string   // the folder of etcd, kube-apiserver and kubectl
	CRDs   []string // files or folders with CRDs of other projects
}

// Cluster is an API server with the CRDs and the roles of Sluice.
type Cluster struct {
	*envtest.Environment

	Admin string // path of a kubeconfig with all rights

	stage     *program.Stage
	manifests string // folder
}

// Start starts etcd and the API server. The caller must Close the cluster.
func Start(s *program.Stage, o Options) (*Cluster, error) {
	for _, name := range []string{"etcd", "kube-apiserver", "kubectl"} {
		if _, err := os.Stat(filepath.Join(o.Assets, name)); o.Assets == "" || err != nil {
			return nil, fmt.Errorf("there is no %s in %q: set KUBEBUILDER_ASSETS to the folder that hack/kube/build.sh prints", name, o.Assets)
		}
	}
	assets, err := filepath.Abs(o.Assets)
	if err != nil {
		return nil, err
	}
	logf.SetLogger(logr.Discard()) // the log of envtest only has retries; it returns errors
	c := &Cluster{
		Environment: &envtest.Environment{
			UseExistingCluster:       new(false),
			BinaryAssetsDirectory:    assets,
			CRDDirectoryPaths:        o.CRDs,
			CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: wait.Patience},
			ErrorIfCRDPathMissing:    true,
			ControlPlaneStartTimeout: wait.Patience,
			ControlPlaneStopTimeout:  stopTime,
		},
		Admin:     filepath.Join(s.Dir, "kubeconfig"),
		stage:     s,
		manifests: filepath.Join(o.Root, "hack/local/manifests"),
	}
	if err := c.start(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start() error {
	if err := c.startControlPlane(); err != nil {
		return err
	}
	if err := os.WriteFile(c.Admin, c.KubeConfig, 0o600); err != nil {
		return err
	}
	if _, err := c.Kubectl("", "apply", "--server-side", "-k", c.manifests); err != nil {
		return err
	}
	// kubectl wait fails at once for a CRD that has no conditions yet.
	return c.stage.Eventually("the CRDs", func() error {
		_, err := c.Kubectl("", "wait", "--for=condition=Established", "crd", "--all")
		return err
	})
}

// startControlPlane starts etcd and the API server. Its error quotes their log, because envtest calls every failure a timeout.
func (c *Cluster) startControlPlane() error {
	log, err := os.Create(filepath.Join(c.stage.Dir, "control-plane.log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the programs have their own descriptors
	c.ControlPlane.Etcd = &envtest.Etcd{Out: log, Err: log}
	c.ControlPlane.APIServer = &envtest.APIServer{Out: log, Err: log}
	c.ControlPlane.Etcd.Configure().Set("log-level", "fatal") // its messages at shutdown would hide the API server's error

	// Without an address, the API server needs a default route to find one. Endpoints may not have a loopback address.
	flags := c.ControlPlane.APIServer.Configure()
	flags.Set("advertise-address", "127.0.0.1")
	flags.Set("endpoint-reconciler-type", "none")

	if _, err := c.Start(); err != nil {
		return fmt.Errorf("start the API server: %w\n%s ends with:\n%s", err, log.Name(), lastLines(log.Name(), 5))
	}
	return nil
}

// lastLines returns the last n lines of a file, or the reason why it cannot be read.
func lastLines(path string, n int) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// Close stops the API server and etcd.
func (c *Cluster) Close() {
	// If the API server has to be killed, Stop returns an error before it has stopped etcd.
	if c.Stop() != nil && c.ControlPlane.Etcd != nil {
		_ = c.ControlPlane.Etcd.Stop()
	}
}

// Kubectl runs kubectl with all rights, and returns its standard output. An error contains its standard error.
func (c *Cluster) Kubectl(input string, args ...string) (string, error) {
	flags := []string{"--kubeconfig", c.Admin, "--cache-dir", filepath.Join(c.stage.Dir, "cache")}
	cmd := exec.CommandContext(c.stage.Context, c.ControlPlane.KubectlPath, append(flags, args...)...)
	var stderr strings.Builder
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

// ApplyPool creates the default pool, for enforcers that run as processes.
func (c *Cluster) ApplyPool() error {
	_, err := c.Kubectl("", "apply", "--server-side", "-f", filepath.Join(c.manifests, "pool.yaml"))
	return err
}

// AwaitReady waits until a policy is Ready.
func (c *Cluster) AwaitReady(namespace, name string) error {
	_, err := c.Kubectl("", "wait", "--for=condition=Ready", "rlp/"+name, "-n", namespace, "--timeout", wait.Patience.String())
	return err
}

// EnforcerFlags returns the flags with which an enforcer joins the default pool. pool.yaml says why it is open.
func (c *Cluster) EnforcerFlags() ([]string, error) {
	config, err := c.serviceAccount("sluice-enforcer")
	return []string{"--kubeconfig", config, "--pool-namespace", Namespace, "--pool-name", "default", "--protection", "Open"}, err
}

// ManagerFlags returns the flags with which the manager serves the enforcers of the default pool.
func (c *Cluster) ManagerFlags(pool program.Pool) ([]string, error) {
	config, err := c.serviceAccount("sluice-manager")
	admins := pool.Each(func(e *program.Enforcer) string { return e.Admin })
	return []string{"--kubeconfig", config, "--namespace", Namespace, "--enforcers", strings.Join(admins, ",")}, err
}

// serviceAccount writes a kubeconfig with the rights of a service account, and returns its path.
func (c *Cluster) serviceAccount(name string) (string, error) {
	user, err := c.AddUser(envtest.User{
		Name:   "system:serviceaccount:" + Namespace + ":" + name,
		Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + Namespace, "system:authenticated"},
	}, nil)
	if err != nil {
		return "", fmt.Errorf("service account %s: %w", name, err)
	}
	text, err := user.KubeConfig()
	if err != nil {
		return "", err
	}
	path := filepath.Join(c.stage.Dir, name+".kubeconfig")
	return path, os.WriteFile(path, text, 0o600)
}
