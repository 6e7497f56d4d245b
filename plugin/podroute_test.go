package plugin_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/sluice-dev/sluice/plugin"
)

// forwardTo answers a port-forward as a kubelet does, and connects it with a server.
func forwardTo(t *testing.T, pod *server, w http.ResponseWriter, r *http.Request) {
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return // the plugin tries a WebSocket first
	}
	session := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, replied <-chan struct{}) error {
		if s.Headers().Get(corev1.StreamType) != corev1.StreamTypeData || s.Headers().Get(corev1.PortHeader) != "9090" {
			return nil
		}
		conn, err := net.Dial("tcp", pod.Listener.Addr().String())
		if err == nil {
			go func() {
				<-replied
				go func() { _, _ = io.Copy(conn, s) }()
				_, _ = io.Copy(s, conn)
			}()
		}
		return err
	})
	<-t.Context().Done()
	_ = session.Close()
}

func TestPodsThatTheAPIServerCannotReach(t *testing.T) {
	pod := serve(t, map[string]string{"GET /healthz": "ok", "GET /v1/state": `{"node": "behind-the-firewall"}`})
	objects := serve(t, map[string]string{"GET " + poolPath: openPool, "GET " + podsPath: twoPods})
	apiServer := &server{Server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mayForward := r.Header.Get("Impersonate-User") == ""
		switch path := r.URL.Path; {
		case strings.Contains(path, "/proxy/") && mayForward:
			<-r.Context().Done() // the firewall drops the packets
		case strings.Contains(path, "/proxy/"):
			http.Error(w, `{"kind": "Status", "message": "error trying to reach service"}`, http.StatusServiceUnavailable)
		case strings.HasSuffix(path, "/portforward") && mayForward:
			forwardTo(t, pod, w, r)
		case strings.HasSuffix(path, "/portforward"):
			http.Error(w, "forbidden", http.StatusForbidden)
		default:
			objects.Config.Handler.ServeHTTP(w, r)
		}
	}))}
	t.Cleanup(apiServer.Close)
	o := plugin.Options{Kubeconfig: apiServer.kubeconfig(t)}
	if out, err := run(t, o, plugin.Members{}); err != nil || !strings.Contains(out, "behind-the-firewall") {
		t.Errorf("with the right to forward ports: %v\n%s", err, out)
	}
	o.As = "jane"
	fails(t, o, plugin.Members{}, "let the firewall pass TCP port 9090")
}
