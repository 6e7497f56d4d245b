package request

import "strings"

// Principal is the URI in a client's certificate, such as spiffe://cluster.local/ns/shop/sa/cart.
type Principal string

// Workload returns the parts of spiffe://TRUST-DOMAIN/ns/NAMESPACE/sa/ACCOUNT. Both are "" for any other form.
func (p Principal) Workload() (namespace, serviceAccount string) {
	rest, isSPIFFE := strings.CutPrefix(string(p), "spiffe://")
	_, rest, _ = strings.Cut(rest, "/")
	rest, hasNamespace := strings.CutPrefix(rest, "ns/")
	namespace, rest, _ = strings.Cut(rest, "/")
	serviceAccount, hasAccount := strings.CutPrefix(rest, "sa/")
	if !isSPIFFE || !hasNamespace || !hasAccount || namespace == "" || serviceAccount == "" || strings.Contains(serviceAccount, "/") {
		return "", ""
	}
	return namespace, serviceAccount
}

// IsURI reports whether the principal has a scheme. Istio's own policies leave it out, so users may forget it.
func (p Principal) IsURI() bool { return strings.Index(string(p), ":") > 0 }
