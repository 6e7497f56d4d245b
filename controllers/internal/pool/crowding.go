package pool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

const (
	// nodesInterval is how often a crowded pool looks for another node. Other pools read no nodes, so the manager
	// needs no cache of them.
	nodesInterval = 30 * time.Second

	// nodesPerPage bounds the memory for that.
	nodesPerPage = 100
)

// placement has the number of enforcers on each Kubernetes node.
type placement map[string]int

// crowdedNode returns the node with several enforcers and more than half of all, or "".
func (p placement) crowdedNode(total int) string {
	for node, n := range p {
		if n > 1 && 2*n > total {
			return node
		}
	}
	return ""
}

// nodeSearch is the last search for a node that could relieve a crowded one.
type nodeSearch struct {
	placement placement
	at        time.Time
	found     string // "" if no node fits
}

// checkCrowding sets the warning about a node that has most enforcers although another could take some.
// During a rollout the places are not final.
func (r *poolReconciler) checkCrowding(ctx context.Context, s *poolScope) {
	f := &s.facts
	places := placement{}
	for _, e := range f.Enforcers {
		places[e.Node]++
	}
	crowded := places.crowdedNode(len(f.Enforcers))
	if crowded == "" || !f.workload.complete() || len(f.Enforcers) != int(f.workload.desired) {
		return
	}
	last := &s.memory.nodeSearch
	if r.now().Sub(last.at) >= nodesInterval || !maps.Equal(places, last.placement) {
		found, err := findNode(ctx, r.applier.live, f.workload.pods, func(node string) bool { return places[node]+1 < places[crowded] })
		if err != nil {
			logf.FromContext(ctx).Error(err, "One node has most enforcers, but the manager cannot tell whether another could take them", "node", crowded)
		}
		*last = nodeSearch{places, r.now(), found}
	}
	if last.found != "" {
		pod := f.Enforcers[slices.IndexFunc(f.Enforcers, func(e observe.Enforcer) bool { return e.Node == crowded })].Name
		f.crowding = fmt.Sprintf("node %s runs %d of %d enforcers, so its loss would disrupt the limits, although node %s could take one: "+
			"if it has room, run kubectl delete pod -n %s %s", crowded, places[crowded], len(f.Enforcers), last.found, s.pool.Namespace, pod)
	}
	s.wakeIn(nodesInterval)
}

// findNode returns the name of a wanted node that accepts a pod, or "".
func findNode(ctx context.Context, from client.Reader, pod *corev1.PodSpec, wanted func(node string) bool) (string, error) {
	for next := ""; ; {
		var page corev1.NodeList
		if err := from.List(ctx, &page, client.MatchingLabels(pod.NodeSelector), client.Limit(nodesPerPage), client.Continue(next)); err != nil {
			return "", fmt.Errorf("list the nodes: %w", err)
		}
		for i := range page.Items {
			if node := &page.Items[i]; wanted(node.Name) && accepts(node, pod) {
				return node.Name, nil
			}
		}
		next = page.Continue
		if next == "" {
			return "", nil
		}
	}
}

// accepts reports whether the labels and taints of a node allow a pod. Kubernetes taints a node that is not ready. Whether
// the node has room is unknown, because the manager may not read the pods of other namespaces.
func accepts(node *corev1.Node, pod *corev1.PodSpec) bool {
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: *pod}).Match(node) // an invalid term matches no node
	_, repels := scheduling.FindMatchingUntoleratedTaint(logr.Discard(), node.Spec.Taints, pod.Tolerations, nil, true)
	return matches && !repels && !node.Spec.Unschedulable && node.Labels[corev1.LabelOSStable] != string(corev1.Windows)
}
