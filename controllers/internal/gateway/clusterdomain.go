package gateway

import (
	"os"
	"strings"
)

// clusterDomain returns the end of the full names of Services. No API has it, but the kubelet writes it into each pod.
func clusterDomain() string {
	text, _ := os.ReadFile("/etc/resolv.conf") // without it, the default applies
	return clusterDomainIn(string(text))
}

func clusterDomainIn(resolvConf string) string {
	for line := range strings.Lines(resolvConf) {
		names := strings.Fields(line)
		for i := 2; i < len(names) && names[0] == "search"; i++ { // the first name begins with the pod's namespace
			if domain, ok := strings.CutPrefix(names[i], "svc."); ok {
				return strings.TrimSuffix(domain, ".")
			}
		}
	}
	return "cluster.local"
}
