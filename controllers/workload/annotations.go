package workload

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// evictableVolumes lists the local volumes that cluster-autoscaler may discard. Any other one keeps it from removing the node.
const evictableVolumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"

// podAnnotations returns spec.podAnnotations, and extends their lists: the journal is evictable, and the gossip port
// bypasses spec.serviceMesh.
func (in Input) podAnnotations() map[string]string {
	all := map[string]string{}
	maps.Copy(all, in.Pool.Spec.PodAnnotations)
	add := func(name, item string) {
		items := strings.FieldsFunc(all[name], func(r rune) bool { return r == ',' || r == ' ' })
		if !slices.Contains(items, item) {
			all[name] = strings.Join(append(items, item), ",")
		}
	}
	add(evictableVolumes, journalVolume)
	for _, name := range bypassAnnotations[in.Pool.Spec.ServiceMesh] {
		add(name, strconv.Itoa(numberGossip))
	}
	return all
}
