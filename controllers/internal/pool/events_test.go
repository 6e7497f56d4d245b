package pool

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestAStartingPoolCausesNoWarning(t *testing.T) {
	created := time.Unix(1e9, 0)
	for _, tc := range []struct {
		reason string
		age    time.Duration
		want   string
	}{
		{v1alpha1.ReasonNoEnforcers, time.Second, corev1.EventTypeNormal},
		{v1alpha1.ReasonUnavailable, time.Second, corev1.EventTypeNormal},
		{v1alpha1.ReasonUnavailable, time.Minute, corev1.EventTypeWarning},
		{v1alpha1.ReasonStuck, time.Second, corev1.EventTypeWarning},
	} {
		recorder := events.NewFakeRecorder(1)
		r := &poolReconciler{events: recorder, now: func() time.Time { return created.Add(tc.age) }}
		pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(created)}}
		pool.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: tc.reason}}
		r.recordEvent(pool, nil)
		close(recorder.Events)
		if got := <-recorder.Events; !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s after %v: the event is %q, want the type %s", tc.reason, tc.age, got, tc.want)
		}
	}
}
