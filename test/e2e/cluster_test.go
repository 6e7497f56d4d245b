package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// The tests find the objects of Sluice by these labels, so their names may differ between
// releases.
const (
	system    = "sluice-system"
	ofPool    = v1alpha1.LabelPool + "=" + v1alpha1.DefaultPool
	pool      = "app.kubernetes.io/component=enforcer," + ofPool
	manager   = "app.kubernetes.io/component=manager"
	poolSize  = 3
	adminPort = "9090"
)

// root is the path of the repository.
const root = "../.."

// cluster is the cluster that hack/cluster started.
type cluster struct {
	*kubernetes.Clientset
	ready *endpoints

	crowded bool // two enforcers must share a node, because the third node is cordoned
}

// connect connects to the cluster in KUBECONFIG. Without a cluster the test fails instead of
// being skipped, because only `make e2e` runs it.
func connect(t *testing.T) *cluster {
	t.Helper()
	path := os.Getenv("KUBECONFIG")
	if path == "" {
		t.Fatal("KUBECONFIG names no cluster: `make e2e` starts one and runs this test")
	}
	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		t.Fatal(err)
	}
	config.QPS = -1
	bin, err := filepath.Abs(root + "/bin")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH")) // kubectl looks for its plugins there
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return &cluster{Clientset: client, ready: watchEndpoints(t, client, ofPool, insecure.NewCredentials())}
}

// command runs a program in the root folder, and returns its standard output. An error contains
// standard error as well.
func command(ctx context.Context, input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = root
	cmd.Stdin = strings.NewReader(input)
	var out, warnings bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &warnings
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w\n%s%s", program, strings.Join(args, " "), err, out.String(), &warnings)
	}
	return out.String(), nil
}

func kubectl(ctx context.Context, args ...string) error {
	_, err := command(ctx, "", "kubectl", args...)
	return err
}

// apply applies the YAML documents in text.
func (c *cluster) apply(t *testing.T, text string) {
	t.Helper()
	if _, err := command(t.Context(), text, "kubectl", "apply", "--server-side", "-f", "-"); err != nil {
		t.Fatal(err)
	}
}

// nodes runs hack/cluster/cluster.sh, which stops and connects the nodes of the cluster.
func nodes(ctx context.Context, args ...string) error {
	_, err := command(ctx, "", "hack/cluster/cluster.sh", args...)
	return err
}

// pollPause is the shortest time between two checks of a condition. Most checks start kubectl or call the API server, which
// would otherwise take the CPU from the pool that is being measured.
const pollPause = 40 * time.Millisecond

// await waits for a condition of the cluster.
func await(ctx context.Context, what string, check func() error) error {
	_, err := wait.Within(ctx, what, wait.Patience, func() error {
		if err := check(); err != nil {
			return errors.Join(err, sleep(ctx, pollPause))
		}
		return nil
	})
	return err
}

// sleep blocks for a time, or until ctx ends. The scenarios use it to let load run, not to wait
// for a condition.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// pods returns the pods with some labels, except those being deleted.
func (c *cluster) pods(ctx context.Context, labels string) ([]corev1.Pod, error) {
	list, err := c.CoreV1().Pods(system).List(ctx, metav1.ListOptions{LabelSelector: labels})
	if err != nil {
		return nil, err
	}
	var all []corev1.Pod
	for i := range list.Items {
		if list.Items[i].DeletionTimestamp == nil {
			all = append(all, list.Items[i])
		}
	}
	return all, nil
}

// settled returns nil once the pool has n enforcers, the load uses exactly these, and each is
// connected to all others.
func (c *cluster) settled(ctx context.Context, n int) error {
	pods, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	if len(pods) != n || c.ready.count() != n {
		return fmt.Errorf("%d enforcers, %d of them ready, want %d", len(pods), c.ready.count(), n)
	}
	for i := range pods {
		state, err := stateOf(ctx, &pods[i])
		if err != nil {
			return err
		}
		if !state.Ready || len(state.Peers) != n-1 {
			return fmt.Errorf("%s: ready %v, %d peers of %d", pods[i].Name, state.Ready, len(state.Peers), n-1)
		}
	}
	return nil
}

func (c *cluster) awaitSettled(ctx context.Context, n int) error {
	return await(ctx, fmt.Sprintf("%d connected enforcers", n), func() error { return c.settled(ctx, n) })
}

// spread moves enforcers until each is on its own node. The scheduler does not guarantee that,
// and after scaling down two may share a node.
func (c *cluster) spread(ctx context.Context) error {
	if c.crowded {
		return nil
	}
	return await(ctx, "each enforcer on its own node", func() error {
		pods, err := c.pods(ctx, pool)
		if err != nil {
			return err
		}
		on := map[string]string{}
		for i := range pods {
			name := pods[i].Name
			node := pods[i].Spec.NodeName
			if on[node] != "" {
				return errors.Join(fmt.Errorf("%s and %s are both on %s", on[node], name, node),
					kubectl(ctx, "delete", "pod", "-n", system, name), c.awaitSettled(ctx, poolSize))
			}
			on[node] = name
		}
		return nil
	})
}

// stateOf returns the state that an enforcer reports at /v1/state.
func stateOf(ctx context.Context, pod *corev1.Pod) (state report.State, err error) {
	answer, err := getAsObserver(ctx, pod, "/v1/state")
	if err != nil {
		return state, err
	}
	return state, json.Unmarshal([]byte(answer), &state)
}

// killProcess kills the program of a pod with SIGKILL. The nodes run on this machine, so their
// processes do too, and the cgroup of a process contains the UID of its pod.
func killProcess(pod *corev1.Pod, program string) error {
	names, err := filepath.Glob("/proc/[0-9]*/comm")
	if err != nil {
		return err
	}
	for _, name := range names {
		dir := filepath.Dir(name)
		comm, err := os.ReadFile(name)
		if err != nil || strings.TrimSpace(string(comm)) != program {
			continue // it has ended, or is another program
		}
		groups, err := os.ReadFile(filepath.Join(dir, "cgroup"))
		if err != nil || !strings.Contains(string(groups), string(pod.UID)) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			return err
		}
		return syscall.Kill(pid, syscall.SIGKILL)
	}
	return errors.New("pod " + pod.Name + " has no process " + program + " on this machine")
}
