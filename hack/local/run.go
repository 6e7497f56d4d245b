package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// product is the whole product on this machine: control plane, manager and enforcers.
type product struct {
	cluster *cluster
	manager *program.Program
	pool    program.Pool
}

// startProduct starts everything, applies the sample, and waits until its policy is Ready.
func (s *stage) startProduct() (*product, error) {
	c, err := s.startCluster()
	if err != nil {
		return nil, err
	}
	flags, err := c.EnforcerFlags()
	if err != nil {
		return nil, err
	}
	pool, err := s.LaunchEnforcers(func(name string) []string {
		return append([]string{"--journal", filepath.Join(s.Dir, name+".journal")}, flags...)
	})
	if err != nil {
		return nil, err
	}
	manager, err := s.startManager(c, pool)
	if err != nil {
		return nil, err
	}
	if err := s.AwaitPool(pool); err != nil {
		return nil, err
	}
	if _, err := c.Kubectl("", "apply", "-f", launch.SampleFile); err != nil {
		return nil, err
	}
	w := &product{cluster: c, manager: manager, pool: pool}
	if err := w.awaitReady(); err != nil {
		return nil, err
	}
	s.Say("%s is applied and Ready: every enforcer runs it", launch.SampleFile)
	return w, nil
}

func (s *stage) startManager(c *cluster, pool program.Pool) (*program.Program, error) {
	flags, err := c.ManagerFlags(pool)
	if err != nil {
		return nil, err
	}
	metrics, err := s.Address(41)
	if err != nil {
		return nil, err
	}
	health, err := s.Address(42)
	if err != nil {
		return nil, err
	}
	flags = append(flags, "--metrics-listen", metrics, "--health-listen", health, "--leader-elect=false")
	return s.StartProgram("manager", "manager", flags...)
}

// awaitReady waits until the sample is Ready.
func (w *product) awaitReady() error {
	return w.cluster.AwaitReady(launch.SampleNamespace, launch.SampleName)
}

// run runs the product until Ctrl-C. It restarts the manager and the enforcers when they end,
// so that a user can kill them to see the effect.
func run(s *stage) error {
	w, err := s.startProduct()
	if err != nil {
		return err
	}
	if err := printGuide(s, w); err != nil {
		return err
	}
	s.KeepUp(append(launch.Programs(w.pool), w.manager))
	fmt.Println("\nStopping.")
	return nil
}

const guide = `
Everything runs on this machine. In another terminal:

  cd {root}
  export KUBECONFIG={kubeconfig} PATH={root}/bin:{kubectl}:$PATH

  # A page with the figures of all enforcers. Open it in a browser:
  #   http://{admin}

  # The policy and its status:
  kubectl get rlp -A
  kubectl describe rlp {policy} -n {namespace}

  # Send requests of one client to three enforcers in turn. Together they admit 10, and then 10/s:
  for i in $(seq 8); do for enforcer in {enforcers}; do
    curl -s -o /dev/null -w "%{http_code} from $enforcer\n" -H 'X-Api-Key: alice' http://$enforcer/v1/auth/{domain}` + launch.SamplePath + `
  done; done

  # Show which limits apply to a request, and how many tokens a client has left. In a cluster,
  # the plugin finds the enforcers itself; here it needs their addresses:
  kubectl sluice explain {policy} -n {namespace} -H 'X-Api-Key: alice' --enforcer http://{admin}
  kubectl sluice keys {policy} per-client -n {namespace} --key alice {all}

  # Change the rate on all enforcers:
  sed 's/requests: 10/requests: 3/; s/burst: 10/burst: 3/' {sample} | kubectl apply -f -
  kubectl get rlp {policy} -n {namespace} -w

  # Apply invalid policies. The API server rejects the first one. The error in the expression of
  # the second one appears in its status, and the last valid version stays in force:
  sed 's/requests: 10/requests: -1/' {sample} | kubectl apply -f -
  sed 's/headers/hedaers/' {sample} | kubectl apply -f -
  kubectl get rlp {policy} -n {namespace} -o wide
  kubectl apply -f {sample} && kubectl wait --for=condition=Ready rlp/{policy} -n {namespace}

  # Kill the manager or an enforcer: the others continue. Each is restarted after {pause}:
  kill -9 $(cat {dir}/manager.pid)
  kill -9 $(cat {dir}/enforcer-2.pid)

Logs are in {dir}. Ctrl-C stops all of it.
`

func printGuide(s *stage, w *product) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	fmt.Print(strings.NewReplacer(
		"{root}", root,
		"{kubeconfig}", w.cluster.Admin,
		"{kubectl}", filepath.Dir(w.cluster.ControlPlane.KubectlPath),
		"{policy}", launch.SampleName,
		"{namespace}", launch.SampleNamespace,
		"{domain}", launch.SampleDomain,
		"{sample}", launch.SampleFile,
		"{enforcers}", strings.Join(w.pool.Each(launch.HTTPAddress), " "),
		"{admin}", w.pool[0].Admin,
		"{all}", strings.Join(w.pool.Each(func(e *program.Enforcer) string { return "--enforcer http://" + e.Admin }), " "),
		"{pause}", launch.RestartDelay.String(),
		"{dir}", s.Dir,
	).Replace(guide))
	return nil
}

// awaitGeneration waits until every enforcer reports a generation of the sample, and returns
// how long that took.
func (s *stage) awaitGeneration(pool program.Pool, want int64) (time.Duration, error) {
	return s.Within(fmt.Sprintf("generation %d on every enforcer", want), wait.Patience, func() error {
		for _, e := range pool {
			got, err := launch.Generation(e, launch.SampleNamespace, launch.SampleName)
			if err != nil {
				return err
			}
			if got != want {
				return fmt.Errorf("%s runs generation %d", e.Name, got)
			}
		}
		return nil
	})
}
