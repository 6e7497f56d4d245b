package pool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// setWarning collects the problems that Ready leaves out, so that kubectl get shows them. The first one gives the reason.
func (f *poolFacts) setWarning(pool *v1alpha1.EnforcerPool, status *v1alpha1.EnforcerPoolStatus, now time.Time) {
	warning := metav1.Condition{Type: v1alpha1.ConditionWarning, Status: metav1.ConditionTrue}
	var messages []string
	warn := func(reason, message string) {
		if message != "" {
			warning.Reason = cmp.Or(warning.Reason, reason)
			messages = append(messages, message)
		}
	}
	warn(v1alpha1.ReasonLimitsPaused, f.pause)
	if slices.ContainsFunc(f.Enforcers, func(e observe.Enforcer) bool { return e.SidecarDenies }) {
		warn(v1alpha1.ReasonDeniedByMesh, "the Istio sidecars of the enforcers deny calls, so requests may fail or pass unchecked: "+
			"let your AuthorizationPolicies allow all proxies to call the ports 8080 and 8081")
	}
	warn(v1alpha1.ReasonWrongClock, f.describeWrongClocks())
	for _, kind := range []string{v1alpha1.ConditionGatewaysProgrammed, v1alpha1.ConditionCountsStored} {
		if c := meta.FindStatusCondition(status.Conditions, kind); c != nil && c.Status == metav1.ConditionFalse && kube.ObstacleIn(*c).Outlook != kube.WillEnd {
			warn(c.Reason, "see the condition "+kind)
		}
	}
	warn(v1alpha1.ReasonCountsLost, f.describeLoss(pool))
	failed, full := f.describeCheckpoints()
	warn(v1alpha1.ReasonCheckpointsFailed, failed)
	warn(v1alpha1.ReasonCheckpointsFull, full)
	warn(v1alpha1.ReasonQuotaRemoved, describeRemoved(status.RemovedQuotas))
	if f.accessProblem != "" {
		warn(v1alpha1.ReasonBindingFailed, "kubectl sluice may fail for teams or observers, and earlier subjects keep their access: let the manager write their Roles and bindings, "+
			"or change spec.teamSubjects, which may be []: "+kube.Shorten(strings.ReplaceAll(f.accessProblem, "\n", "; "), kube.MaxEventNote))
	}
	warn(v1alpha1.ReasonCrowdedNode, f.crowding)
	if len(messages) == 0 {
		meta.RemoveStatusCondition(&status.Conditions, warning.Type)
		return
	}
	warning.Message = strings.Join(messages, "; ")
	kube.SetConditions(&status.Conditions, status.ObservedGeneration, now, warning)
}

// describeWrongClocks returns the warning about clocks, or "". It leaves out the differences, so that the status stays the same.
func (f *poolFacts) describeWrongClocks() string {
	const maxNames = 5
	var names []string
	for _, e := range f.Enforcers {
		names = append(names, e.WrongClocks...)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxNames {
		names = append(names[:maxNames], "others")
	}
	return fmt.Sprintf("the clock of %s is far from the time of the pool, and an enforcer with such a clock cannot join: "+
		"check NTP on the nodes of all enforcers, because the running ones may have the wrong time", strings.Join(names, ", "))
}
