package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// inKubernetes returns the options of an enforcer without peers that uses an API server. Its
// journal has a policy that admits one request.
func inKubernetes(t *testing.T, server string) enforcer.Options {
	t.Helper()
	dir := t.TempDir()
	kubeconfig, folder := filepath.Join(dir, "kubeconfig"), filepath.Join(dir, "journal")
	writePolicy(t, kubeconfig, `{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: "`+server+`"}}], users: [{name: u, user: {}}]}`)
	encoded, err := policy.Encode(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", UID: "u", Generation: 3, Domain: "web",
		Limits: []policy.Limit{{Name: "all", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1h"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	journal.Open(folder, slog.New(slog.DiscardHandler)).Save(journal.Document, encoded)
	alone := enforcertest.FreeAddress(t)
	return enforcer.Options{PoolNamespace: "sluice-system", Kubeconfig: kubeconfig, Node: "n", GossipListen: alone, Peers: alone, Journal: folder}
}

// An enforcer can restart without the API server, from its journal.
func TestAJournalIsEnoughToStart(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t, inKubernetes(t, "http://"+enforcertest.FreeAddress(t)))
		for i, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
			if code, _ := e.check("web", "alice", 1); code != want {
				t.Errorf("request %d: %d, want %d", i, code, want)
			}
		}
	})
}

// A disk that cannot be written does not prevent the start.
func TestAnEnforcerStartsWithoutItsJournal(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := inKubernetes(t, "http://"+enforcertest.FreeAddress(t))
		o.Journal = o.Kubeconfig // not a folder
		launch(t, o).hasMetric("sluice_journal_failed 1")
	})
}

// forbidding is an API server without objects. It may deny access.
type forbidding struct{ denies atomic.Bool }

func (f *forbidding) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(code int, message string) {
		w.WriteHeader(code)
		fmt.Fprintf(w, `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": %q, "code": %d}`, message, code)
	}
	w.Header().Set("Content-Type", "application/json")
	switch query := r.URL.Query(); {
	case f.denies.Load():
		refuse(http.StatusForbidden, "configmaps is forbidden: the role is gone")
	case query.Has("sendInitialEvents"):
		refuse(http.StatusUnprocessableEntity, "use list")
	case query.Has("watch"):
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	default:
		_, _ = io.WriteString(w, `{"kind": "ConfigMapList", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": []}`)
	}
}

// buffer collects the log of a running enforcer.
type buffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// An enforcer that cannot watch the API server stays ready, and reports the reason.
func TestALostAPIServerIsReported(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		api := &forbidding{}
		log := &buffer{}
		server := enforcertest.Serve(t, api)
		options := inKubernetes(t, server.URL)
		options.Log = slog.New(slog.NewTextHandler(log, nil))
		options.Protection = "Open" // this API server reviews no token
		e := start(t, options)
		const reason = "configmaps is forbidden: the role is gone"
		reports := func(readyz, reason string, metric int) {
			t.Helper()
			enforcertest.Soon(t, "/readyz to say "+readyz, func() error {
				text, err := fetch(t, "http://"+e.Admin+"/readyz", nil)
				if err == nil && text != readyz+"\n" {
					err = errors.New(text)
				}
				return err
			})
			var state report.State
			if err := e.get("/v1/state", &state); err != nil || state.APIServer != reason || !state.Ready {
				t.Errorf("state %+v, %v; want ready, and the API server's problem %q", state, err, reason)
			}
			e.hasMetric(fmt.Sprint("sluice_api_server_lost ", metric))
		}
		reports("ok", "", 0)
		api.denies.Store(true)
		server.CloseClientConnections()
		reports("ok; cannot watch the API server: "+reason, reason, 1)
		api.denies.Store(false)
		reports("ok", "", 0)
		for line, want := range map[string]int{"level=WARN": 1, "level=ERROR": 0, reason: 1, `msg="watching the API server again"`: 1} {
			if got := strings.Count(log.String(), line); got != want {
				t.Errorf("the log has %d times %q, want %d:\n%s", got, line, want, log)
			}
		}
	})
}
