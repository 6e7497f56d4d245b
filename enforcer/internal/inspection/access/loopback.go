package access

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

// Loopback implements admin.Guard without an API server. It admits only callers on the same machine.
type Loopback struct{}

// istioInbound is the address from which Istio's sidecar forwards the calls of other pods.
var istioInbound = netip.MustParseAddr("127.0.0.6")

// Admit implements admin.Guard.
func (Loopback) Admit(w http.ResponseWriter, r *http.Request, _ bool) (admin.Caller, bool) {
	switch from := addressOf(r); {
	case !from.IsLoopback() || from == istioInbound:
		jsonhttp.Problem(w, http.StatusForbidden, "with protection Baseline or Restricted and no API server, the admin port answers only on loopback: "+
			"call 127.0.0.1 on the enforcer's machine or through a tunnel, or set its protection to Open (--protection Open) to let everyone read and reset quotas")
	case !isFixedHost(r.Host):
		jsonhttp.Problem(w, http.StatusForbidden, fmt.Sprintf("the admin port does not answer the host %.100q, because a web page could point such a name at it: "+
			"call localhost or an IP address, and let a reverse proxy send Host: localhost", r.Host))
	default:
		return admin.Caller{}, true
	}
	return admin.Caller{}, false
}

// isFixedHost reports whether no DNS server can change what a host means. With any other, a browser on this machine
// may be calling for a stranger's page (DNS rebinding).
func isFixedHost(host string) bool {
	name := (&url.URL{Host: host}).Hostname()
	_, err := netip.ParseAddr(name)
	return err == nil || strings.EqualFold(name, "localhost")
}
