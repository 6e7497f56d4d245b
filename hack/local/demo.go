package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// The demo sends five times the limit of one client, and distributes the requests unevenly.
const (
	demoRate   = 100 // per second; also the burst
	demoLength = 10 * time.Second
	demoOffer  = 5 * demoRate

	demoChanges = 5 // of the rate, before the load
)

var demoShare = []int{70, 20, 10}

// demo does what a new user does, and checks each result.
func demo(s *stage) error {
	w, err := s.startProduct()
	if err != nil {
		return err
	}
	var wrong []error
	for _, step := range []func(*stage, *product) error{demoChange, demoAccuracy, demoFairShare, demoRefusals, demoManagerDown, demoEnforcerDown, demoAPIServerDown} {
		if err := step(s, w); err != nil {
			s.Say("FAILED: %v", err)
			wrong = append(wrong, err)
		}
	}
	return errors.Join(wrong...)
}

// demoChange changes the rate several times, the last time to demoRate. It measures the time
// until all enforcers use the new rate, and until the status reports that. The median must be
// at most a second, because single changes may be slow on a busy machine.
func demoChange(s *stage, w *product) error {
	text, err := os.ReadFile(launch.SampleFile)
	if err != nil {
		return err
	}
	meter := stall.Start()
	var enforced, acknowledged []time.Duration
	for i := range demoChanges {
		n := demoRate + demoChanges - 1 - i
		rate, burst := fmt.Sprintf("requests: %d", n), fmt.Sprintf("burst: %d", n)
		changed := strings.NewReplacer("requests: 10", rate, "burst: 10", burst).Replace(string(text))
		if _, err := w.cluster.Kubectl(changed, "apply", "-f", "-"); err != nil {
			return fmt.Errorf("change the rate: %w", err)
		}
		generation := int64(i + 2)
		first, err := s.awaitGeneration(w.pool, generation)
		if err != nil {
			return err
		}
		then, err := s.Within("Programmed", wait.Patience, func() error { return w.programmed(s, generation) })
		if err != nil {
			return err
		}
		enforced = append(enforced, first)
		acknowledged = append(acknowledged, first+then)
	}
	slices.Sort(enforced)
	slices.Sort(acknowledged)
	median := demoChanges / 2
	worst := demoChanges - 1
	s.Say("rate changed %d times with kubectl apply: on all enforcers after %v, condition Programmed after %v (median; worst %v)", demoChanges,
		enforced[median].Round(time.Millisecond), acknowledged[median].Round(time.Millisecond), acknowledged[worst].Round(time.Millisecond))
	if acknowledged[median] > time.Second {
		return meter.Judge(os.Stdout, fmt.Errorf("condition Programmed was True %v after a change, want at most a second", acknowledged[median]))
	}
	return nil
}

// programmed returns nil when the status of the sample reports the generation as running on
// every enforcer.
func (w *product) programmed(s *stage, generation int64) error {
	policy, err := w.policy(s)
	if err != nil {
		return err
	}
	c := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionProgrammed)
	if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration != generation {
		return fmt.Errorf("condition Programmed is %+v", c)
	}
	return nil
}

func (w *product) policy(s *stage) (*v1alpha1.RateLimitPolicy, error) {
	policy := &v1alpha1.RateLimitPolicy{}
	return policy, w.cluster.client.Get(s.Context, types.NamespacedName{Namespace: launch.SampleNamespace, Name: launch.SampleName}, policy)
}

// demoAccuracy sends the load and prints the table.
func demoAccuracy(s *stage, w *product) error {
	s.Say("one client sends %d/s for %v against %d/s, %v %% to each enforcer", demoOffer, demoLength, demoRate, demoShare)
	load := traffic{domain: launch.SampleDomain, apiKey: "demo-load", perSecond: demoOffer, length: demoLength, share: demoShare}
	meter := stall.Start()
	tallies, err := load.send(s.Context, w.pool)
	if err != nil {
		return err
	}
	policy, err := w.policy(s)
	if err != nil {
		return err
	}
	total := sum(tallies)
	limit := demoRate*int(demoLength.Seconds()) + demoRate
	percent := 100 * float64(total.admitted) / float64(limit)

	status := "not Ready"
	if meta.IsStatusConditionTrue(policy.Status.Conditions, v1alpha1.ConditionReady) {
		status = "Ready"
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nPOLICY\tENFORCER\tADMITTED\tLIMITED\tSTATUS")
	for i, e := range w.pool {
		fmt.Fprintf(table, "%s/%s\t%s\t%d\t%d\t%s\n", launch.SampleNamespace, launch.SampleName, e.Name, tallies[i].admitted, tallies[i].limited, status)
	}
	fmt.Fprintf(table, "%s/%s\tall\t%d\t%d\t%.1f %% of %d\n\n", launch.SampleNamespace, launch.SampleName, total.admitted, total.limited, percent, limit)
	if err := table.Flush(); err != nil {
		return err
	}
	switch {
	case percent > 110:
		return fmt.Errorf("admitted %.1f %% of the limit, want at most 110 %%", percent)
	case total.failed > 0:
		return meter.Judge(os.Stdout, fmt.Errorf("%d of %d requests got no decision", total.failed, total.total()))
	case percent < 95:
		return meter.Judge(os.Stdout, fmt.Errorf("admitted %.1f %% of the limit, want at least 95 %%", percent))
	}
	return nil
}

// demoRefusals applies two invalid policies: a negative rate, and a misspelt expression.
func demoRefusals(s *stage, w *product) error {
	text, err := os.ReadFile(launch.SampleFile)
	if err != nil {
		return err
	}
	_, err = w.cluster.Kubectl(strings.Replace(string(text), "requests: 10", "requests: -1", 1), "apply", "-f", "-")
	if err == nil {
		return errors.New("a rate of -1 was accepted")
	}
	s.Say("kubectl refuses a rate of -1: %v", err)

	if _, err := w.cluster.Kubectl(strings.Replace(string(text), "request.headers", "request.hedaers", 1), "apply", "-f", "-"); err != nil {
		return fmt.Errorf("apply a misspelt expression: %w", err)
	}
	err = s.Eventually("Accepted=False", func() error {
		policy, err := w.policy(s)
		if err != nil {
			return err
		}
		c := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionAccepted)
		if c == nil || c.Status != metav1.ConditionFalse {
			return fmt.Errorf("condition Accepted is %+v", c)
		}
		s.Say("a misspelt expression is not accepted: %s", c.Message)
		return nil
	})
	if err != nil {
		return err
	}
	if _, err := s.awaitGeneration(w.pool, demoChanges+1); err != nil {
		return fmt.Errorf("the last good version did not stay in force: %w", err)
	}
	if _, err := w.cluster.Kubectl("", "apply", "-f", launch.SampleFile); err != nil {
		return fmt.Errorf("restore the sample: %w", err)
	}
	return w.awaitReady()
}

// demoManagerDown kills the manager: nothing on the request path may notice.
func demoManagerDown(s *stage, w *product) error {
	w.manager.Kill()
	if err := w.decides(s, "manager-down"); err != nil {
		return fmt.Errorf("with the manager killed: %w", err)
	}
	s.Say("manager killed: decisions unchanged")
	return launch.Restart(w.manager)
}

// demoEnforcerDown kills one enforcer: the others go on, and it catches up.
func demoEnforcerDown(s *stage, w *product) error {
	victim := w.pool[1]
	victim.Kill()
	if err := launch.Restart(victim.Program); err != nil {
		return err
	}
	took, err := s.Within(victim.Name+" to be ready again", wait.Patience, victim.Ready)
	if err != nil {
		return err
	}
	if err := w.awaitReady(); err != nil {
		return err
	}
	if err := w.decides(s, "enforcer-down"); err != nil {
		return fmt.Errorf("after %s was killed: %w", victim.Name, err)
	}
	s.Say("%s killed and restarted: ready after %v, limits as before", victim.Name, took.Round(time.Millisecond))
	return nil
}

// demoAPIServerDown stops the API server, and restarts an enforcer, which then loads its
// policies from the journal.
func demoAPIServerDown(s *stage, w *product) error {
	if err := s.stopAPIServer(w.cluster); err != nil {
		return err
	}
	if err := w.decides(s, "apiserver-down"); err != nil {
		return fmt.Errorf("with the API server stopped: %w", err)
	}
	last := w.pool[2]
	last.Kill()
	if err := launch.Restart(last.Program); err != nil {
		return err
	}
	if err := s.Eventually(last.Name+" to be ready without the API server", last.Ready); err != nil {
		return err
	}
	if err := w.decides(s, "from-journal"); err != nil {
		return fmt.Errorf("with the API server stopped and %s restarted: %w", last.Name, err)
	}
	s.Say("API server stopped: decisions unchanged; %s restarted from its journal", last.Name)
	return nil
}

// decides checks that the enforcers together admit the burst of a new client, and not much
// more. The limit of the sample is 10. All requests are sent at once and enforcers exchange
// reports only every few milliseconds, so slightly more than the burst may be admitted.
func (w *product) decides(s *stage, apiKey string) error {
	const burst, slack = 10, 20
	client := &http.Client{Timeout: wait.Patience}
	admitted := 0
	limited := 0
	for i := range 60 {
		code, err := launch.Ask(s.Context, w.pool[i%len(w.pool)], client, launch.SampleDomain, apiKey)
		switch {
		case err != nil:
			return err
		case code == http.StatusOK:
			admitted++
		case code == http.StatusTooManyRequests:
			limited++
		default:
			return fmt.Errorf("unexpected status %d", code)
		}
	}
	if admitted < burst || admitted > burst+slack || limited == 0 {
		return fmt.Errorf("of 60 requests %d were admitted and %d limited, want %d to %d admitted", admitted, limited, burst, burst+slack)
	}
	return nil
}
