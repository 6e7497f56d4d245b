package plugin_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/plugin"
)

// server answers each path with a text: JSON, or the status code and message of an error. It
// records the bodies that it receives.
type server struct {
	*httptest.Server
	answers map[string]string

	mu   sync.Mutex
	sent map[string]string // bodies, by method and path; guarded by mu
}

func serve(t *testing.T, answers map[string]string) *server {
	t.Helper()
	s := &server{answers: answers, sent: map[string]string{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		s.sent[r.Method+" "+r.URL.Path] = string(body)
		s.mu.Unlock()
		answer, ok := s.answers[r.Method+" "+r.URL.Path]
		var code int
		switch _, err := fmt.Sscanf(answer, "%d ", &code); {
		case !ok:
			w.WriteHeader(http.StatusNotFound)
		case err == nil:
			w.WriteHeader(code)
			_, answer, _ = strings.Cut(answer, " ")
		}
		fmt.Fprint(w, answer)
	}))
	t.Cleanup(s.Close)
	return s
}

// kubeconfig writes a kubeconfig for the server and returns its path.
func (s *server) kubeconfig(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c, clusters: [{name: c, cluster: {server: %q}}],
contexts: [{name: c, context: {cluster: c, namespace: shop}}]}`, s.URL)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// run runs a command and returns its output.
func run(t *testing.T, o plugin.Options, c plugin.Command) (string, error) {
	t.Helper()
	var out strings.Builder
	o.Out = &out
	o.PoolNamespace = plugin.DefaultPoolNamespace
	o.Pool = "default"
	err := plugin.Run(t.Context(), o, c)
	return out.String(), err
}

// shows checks the output of a command. Want begins with an additional empty line.
func shows(t *testing.T, o plugin.Options, c plugin.Command, want string) {
	t.Helper()
	got, err := run(t, o, c)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(strings.TrimPrefix(want, "\n"), "\n"), strings.Split(got, "\n")); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
}

// fails checks the error of a command.
func fails(t *testing.T, o plugin.Options, c plugin.Command, want string) {
	t.Helper()
	if out, err := run(t, o, c); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("output %q, error %v, want one with %q", out, err, want)
	}
}
