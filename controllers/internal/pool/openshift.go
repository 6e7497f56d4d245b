package pool

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// OpenShift gives each namespace ranges of user and group IDs in these annotations, and refuses pods with other IDs.
const (
	annotationUsers  = "openshift.io/sa.scc.uid-range"
	annotationGroups = "openshift.io/sa.scc.supplemental-groups"
)

// firstID finds the beginning of a range, which is FIRST/COUNT or FIRST-LAST.
var firstID = regexp.MustCompile(`^\d+`)

// assignedGroup returns the fsGroup that OpenShift allows in a namespace, or nil on other platforms.
func (a *applier) assignedGroup(ctx context.Context, name string) (*int64, error) {
	namespace := a.stored(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := a.find(ctx, client.ObjectKey{Name: name}, namespace); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read namespace %s: %w", name, err)
	}
	ranges := cmp.Or(namespace.GetAnnotations()[annotationGroups], namespace.GetAnnotations()[annotationUsers])
	if ranges == "" {
		return nil, nil
	}
	group, err := strconv.ParseInt(firstID.FindString(ranges), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("namespace %s has the range of IDs %q: write FIRST/COUNT in its annotation %s", name, ranges, annotationGroups)
	}
	return &group, nil
}
