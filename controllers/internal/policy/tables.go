package policy

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// setTable sets status.table. It returns the condition TableLoaded if enforcers report the table, and otherwise removes it.
func (f *policyFacts) setTable(status *v1alpha1.RateLimitPolicyStatus) []metav1.Condition {
	t := &f.Table
	status.Table = nil
	if t.Reason == "" || f.outcome.InForce == 0 {
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionTableLoaded)
		return nil
	}
	if t.Figures != (observe.TableFigures{}) {
		status.Table = &v1alpha1.TableStatus{Rows: t.Figures.Rows, Size: t.Figures.Size}
		if t.Figures.LastWrite != 0 {
			status.Table.LastWriteTime = new(metav1.Unix(t.Figures.LastWrite, 0))
		}
	}
	c := metav1.Condition{Type: v1alpha1.ConditionTableLoaded, Status: metav1.ConditionFalse, Reason: t.Reason, Message: t.Message}
	if t.Reason == v1alpha1.ReasonLoaded {
		c.Status = metav1.ConditionTrue
	}
	return []metav1.Condition{c}
}
