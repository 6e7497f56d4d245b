package pool

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestRolesNameOnlyAdminPorts(t *testing.T) {
	endpoint := func(pod string, ready bool) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: pod}, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}
	}
	port := func(name string, number int32) discoveryv1.EndpointPort {
		return discoveryv1.EndpointPort{Name: &name, Port: &number}
	}
	ports := adminPorts([]discoveryv1.EndpointSlice{
		{Ports: []discoveryv1.EndpointPort{port("http", 8080), port("admin", 9090), {}}, Endpoints: []discoveryv1.Endpoint{endpoint("open", true), endpoint("starts", false), {}}},
		{Ports: []discoveryv1.EndpointPort{port("admin-tls", 9090)}, Endpoints: []discoveryv1.Endpoint{endpoint("tls", true), endpoint("tls", true)}},
	})
	if got, want := proxyRules(ports)[0].ResourceNames, []string{"https:tls:9090", "open:9090", "starts:9090"}; !slices.Equal(got, want) {
		t.Errorf("observers reach %v, want %v", got, want)
	}
	var pods []corev1.Pod
	for name, level := range map[string]string{"open": "Open", "starts": "Baseline", "tls": "Restricted"} {
		pods = append(pods, corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Args: []string{"--protection=" + level}}}}})
	}
	teams, _ := teamRole(&v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Protection: v1alpha1.ProtectionBaseline}}, ports, pods)
	if got, want := teams.Rules[0].ResourceNames, []string{"https:tls:9090"}; !slices.Equal(got, want) {
		t.Errorf("teams reach %v, want %v", got, want)
	}
	if rules := proxyRules(nil); len(rules) > 0 {
		t.Errorf("a pool without pods has the rules %v", rules)
	}
}

func TestTheRoleForTeamsGoesWithThePodThatARollbackReplacesFirst(t *testing.T) {
	var ports []adminPort
	var pods []corev1.Pod
	for _, name := range []string{"e-9", "e-10", "e-11", "e-0"} {
		ports = append(ports, adminPort{pod: name, proxy: name + ":9090", ready: name != "e-11"})
		pods = append(pods, corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid-" + name)},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Args: []string{"--protection=Baseline"}}}},
		})
	}
	role, _ := teamRole(&v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Protection: v1alpha1.ProtectionBaseline}}, ports, pods)
	if owners := role.OwnerReferences; len(owners) != 1 || owners[0].UID != "uid-e-10" {
		t.Errorf("owners %v, want only the ready pod with the highest number", owners)
	}
}
