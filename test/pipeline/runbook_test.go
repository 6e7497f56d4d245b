package pipeline

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// incidentPolicy is the policy of the runbook, and a queue. Its parameter is the list of overrides.
const incidentPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  limits:
  - name: jobs
    when: ["request.path == '/jobs'"]
    inFlight: {requests: 1, timeout: 1h}
    wait: {upTo: 60s}
  - {name: codes, when: ["request.path == '/code'"], rate: {requests: 5, per: 1h}, ban: 2h}
  - name: logins
    mode: Enforce
    when: ["request.path == '/login'"]
    key: ["request.headers['x-user'].lowerAscii()"]
    rate: {requests: 3, per: 24h}
    sharing: Exact
    onUnreachable: Deny
    overrides: [%s]
`

// incident follows the first sections of docs/runbook.md.
type incident struct {
	*world
	t       *testing.T
	runbook string
	plugin  string
}

func followRunbook(t *testing.T, w *world) {
	page, err := os.ReadFile(root + "/docs/runbook.md")
	must(t, err)
	in := &incident{world: w, t: t, runbook: string(page), plugin: w.build(t, "kubectl-sluice")}
	in.apply("{key: [partner], unlimited: true}")
	for _, user := range []string{"alice@example.com", "bob@example.com"} {
		in.useUp(user)
	}
	in.awaitOutput(in.steps("See who is denied")[0], `logins .*'#[0-9a-f]{16}'`)

	in.awaitOutput(in.steps("Free a customer")[0], "removed|Nothing to reset") // an attempt may fail after its reset
	in.await("alice@example.com", 0, http.StatusOK)

	block := in.steps("Block an abuser")[0]
	in.apply(block)
	in.await("Mallory@example.com", 0, http.StatusTooManyRequests)

	in.apply(in.raiseFor(time.Hour), block)
	in.await("bob@example.com", 0, http.StatusOK)
	in.apply(in.raiseFor(2*time.Second), block)
	in.awaitOutput("kubectl get rlp web -n shop", "OverrideEnded")
	in.await("bob@example.com", 0, http.StatusTooManyRequests)

	in.pauseAndResume()
}

func (in *incident) pauseAndResume() {
	in.t.Helper()
	_, err := in.cluster.Kubectl(fmt.Sprintf(incidentPolicy, "{when: [nonsense], unlimited: true}"), "apply", "-f", "-")
	must(in.t, err)
	in.awaitOutput("kubectl get rlp web -n shop", "Invalid")

	const job = `{"path": "/jobs", "wait": "60s"}`
	served := make(chan bool, 2)
	for _, e := range in.pool[:2] { // one gets the slot, and the other waits
		go func() {
			status := http.StatusServiceUnavailable
			for status == http.StatusServiceUnavailable { // as on a busy machine
				status = in.post(e, "reserve", job)
			}
			if status == http.StatusOK {
				served <- true
			}
		}()
	}
	must(in.t, in.stage.AwaitWaiting(in.pool, 1))

	commands := in.steps("Turn limiting off")
	began := time.Now()
	in.awaitOutput(commands[0], "patched")
	wait.For(in.t, "the waiting request to pass", func() error {
		if len(served) < cap(served) {
			return fmt.Errorf("%d requests have passed", len(served))
		}
		return nil
	})
	in.await("bob@example.com", 0, http.StatusOK)
	in.t.Logf("the switch has taken effect after %v", time.Since(began))
	in.await("mallory@example.com", 0, http.StatusTooManyRequests)
	in.awaitOutput(commands[1], "condition met")
	in.awaitOutput("kubectl get epool -n sluice-system", "True.*LimitsPaused")
	in.awaitOutput("kubectl get rlp web -n shop", "LimitsPaused")

	in.awaitOutput(commands[2], "patched")
	in.await("bob@example.com", 0, http.StatusTooManyRequests)
	in.await("carol@example.com", 0, http.StatusOK)
	in.awaitOutput("kubectl get rlp web -n shop", "OverrideEnded")
	in.awaitOutput("kubectl get rlp web -n shop -o json", "the limit codes begins no bans until")
}

// steps returns the commands and the overrides in a section.
func (in *incident) steps(heading string) (all []string) {
	_, section, _ := strings.Cut(in.runbook, "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile(`(?m)^(?:    |- )(kubectl .*|\{.*)$`).FindAllStringSubmatch(section, -1) {
		all = append(all, m[1])
	}
	if len(all) == 0 {
		in.t.Fatalf("the runbook has no step under %q", heading)
	}
	return all
}

func (in *incident) raiseFor(d time.Duration) (override string) {
	until := time.Now().UTC().Add(d).Format(time.RFC3339)
	return regexp.MustCompile(`\d{4}-.*Z`).ReplaceAllString(in.steps("Raise a limit for an hour")[0], until)
}

func (in *incident) apply(overrides ...string) {
	in.t.Helper()
	_, err := in.cluster.Kubectl(fmt.Sprintf(incidentPolicy, strings.Join(overrides, ", ")), "apply", "-f", "-")
	must(in.t, err)
	must(in.t, in.cluster.AwaitReady("shop", "web"))
}

// awaitOutput runs a command in a shell until it succeeds and its output matches a pattern.
func (in *incident) awaitOutput(command, pattern string) {
	in.t.Helper()
	if strings.HasPrefix(command, "kubectl sluice") { // the enforcers have no pods that the API server could reach
		command += " --enforcer " + strings.Join(in.pool.Each(func(e *program.Enforcer) string { return "http://" + e.Admin }), ",")
	}
	path := strings.Join([]string{filepath.Dir(in.plugin), filepath.Dir(in.cluster.ControlPlane.KubectlPath), os.Getenv("PATH")}, ":")
	wait.For(in.t, command, func() error {
		cmd := exec.CommandContext(in.t.Context(), "sh", "-c", command)
		cmd.Env = append(os.Environ(), "PATH="+path, "KUBECONFIG="+in.cluster.Admin, "KUBECACHEDIR="+filepath.Join(in.stage.Dir, "cache"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		if !regexp.MustCompile(pattern).Match(out) {
			return fmt.Errorf("the output does not match %s:\n%s", pattern, out)
		}
		return nil
	})
}

// post returns the status of a call, or 0 without an answer.
func (in *incident) post(e *program.Enforcer, verb, body string) int {
	req, err := http.NewRequestWithContext(in.t.Context(), http.MethodPost, "http://"+e.HTTP+"/v1/"+verb+"/shop.web", strings.NewReader(body))
	if err != nil {
		return 0
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// await sends a cost to each enforcer until it gives a user a status.
func (in *incident) await(user string, cost, want int) {
	in.t.Helper()
	body := fmt.Sprintf(`{"path": "/login", "headers": {"x-user": %q}, "cost": %d}`, user, cost)
	for _, e := range in.pool {
		wait.For(in.t, fmt.Sprintf("%d for %s from %s", want, user, e.Name), func() error {
			if status := in.post(e, "check", body); status != want {
				return fmt.Errorf("the status is %d", status)
			}
			return nil
		})
	}
}

// useUp spends all three tokens of a user, and then gets a denial from each enforcer.
func (in *incident) useUp(user string) {
	in.t.Helper()
	in.await(user, 1, http.StatusOK)
	in.await(user, 1, http.StatusTooManyRequests)
}
