package workload

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestTheGracePeriodCoversTheDrain(t *testing.T) {
	const lastCalls, handOver = 12, 12 // seconds, from package lifecycle
	for drainTime, seconds := range map[string]int64{"": 300, "1s": 1, "1m30s": 90, "1h": 3600} {
		_, pod, c := deploymentOf(v1alpha1.EnforcerPoolSpec{DrainTime: drainTime})
		needed := c.Lifecycle.PreStop.Sleep.Seconds + seconds + lastCalls + handOver
		if got := *pod.TerminationGracePeriodSeconds; got < needed || got > needed+10 {
			t.Errorf("drainTime %q: the grace period is %d s, want a little more than %d s", drainTime, got, needed)
		}
	}
}

func TestEnforcersOfEarlierReleasesStartWithADrainTime(t *testing.T) {
	_, _, plain := deploymentOf(v1alpha1.EnforcerPoolSpec{})
	_, pod, c := deploymentOf(v1alpha1.EnforcerPoolSpec{DrainTime: "90s"})
	if !slices.Equal(c.Args, plain.Args) {
		t.Errorf("the args are %v: earlier releases reject a new flag", c.Args)
	}
	if !slices.Contains(c.Env, corev1.EnvVar{Name: "SLUICE_DRAIN_TIME", Value: "90s"}) {
		t.Errorf("the variables lack the drain time: %v", c.Env)
	}
	if copied := UserVariables(pod); len(copied) > 0 {
		t.Errorf("a workload of the other kind would get %v twice", copied)
	}
}
