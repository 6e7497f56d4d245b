package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/plugin"
)

// openConsole runs kubectl sluice console, and returns its address and a function that ends it.
func (w *rolesWorld) openConsole(p *person) (url string, end func()) {
	w.Helper()
	ctx, stop := context.WithCancel(w.Context())
	out := &syncBuffer{}
	done := make(chan error, 1)
	go func() { done <- plugin.Run(ctx, p.options("", out), plugin.Console{}) }()
	wait.For(w, "the console prints its address", func() error {
		_, err := fmt.Sscanf(out.String(), "Open %s", &url)
		return err
	})
	return url, func() { stop(); w.must(<-done) }
}

func (w *rolesWorld) checkConsole(p *person) {
	w.Helper()
	url, end := w.openConsole(p)
	defer end()
	for path, want := range map[string]string{
		"/": "console/console.js", "/console/console.js": "v1/figures", "/v1/figures": w.bank,
		"/v1/state": "404 page not found", "/console/..%2Fv1%2Fstate": "404 page not found",
	} {
		if code, text := w.call(http.MethodGet, url+path, "", nil); !strings.Contains(text, want) {
			w.Errorf("GET %s: %d %s, want %q", path, code, text, want)
		}
	}
	if code, _ := w.call(http.MethodGet, url+"/v1/figures", "", http.Header{"Host": {"example.com"}}); code != http.StatusNotFound {
		w.Errorf("the console answers %d for the name of another site", code)
	}
}

// awaitSearch waits until an enforcer other than a lost one finds the usage of alice in both namespaces, and returns it.
func (w *rolesWorld) awaitSearch(url string, lost *member) *member {
	w.Helper()
	var figures struct {
		Node    string
		Planned int
		Found   inspect.Recent
	}
	wait.For(w, "the console finds alice", func() error {
		code, text := w.call(http.MethodGet, url+"/v1/figures", "", http.Header{inspect.SearchHeader: {"alice"}})
		if err := json.Unmarshal([]byte(text), &figures); err != nil || code != http.StatusOK {
			return fmt.Errorf("%d %s", code, text)
		}
		found := figures.Found.Clients
		if len(found) != 2 || found[0].Used != 1 || found[1].Used != 1 || figures.Planned != 3 || lost != nil && figures.Node == lost.options.Node {
			return fmt.Errorf("it has %+v", figures)
		}
		return nil
	})
	return w.enforcer.members[slices.IndexFunc(w.enforcer.members, func(m *member) bool { return m.options.Node == figures.Node })]
}

func TestTheConsoleOfAProtectedPoolOutlastsItsEnforcer(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newRolesWorldOf(t, 3)
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = "" })
	w.delete(w.pod())
	for i, m := range w.enforcer.members {
		w.protect(i)
		w.enforcer.awaitReady(i)
		pod := w.pod("--protection=Baseline")
		pod.Name = m.options.Node
		w.create(pod)
	}
	w.chargeBoth()
	team := w.team()
	team.gets(w.shop, keysOfAlice, "100 per Month")
	team.gets(w.shop, plugin.Console{}, "forbidden") // the page has all namespaces
	search := http.Header{inspect.SearchHeader: {"alice"}}
	if code, text := w.call(http.MethodGet, "http://"+w.enforcer.members[0].options.AdminListen+"/v1/figures", "", search); code != http.StatusUnauthorized {
		t.Errorf("a search without a token gets %d %s", code, text)
	}

	observer := w.person(v1alpha1.ObserverAccount)
	observer.gets(w.shop, plugin.Members{}, "sluice-2")
	url, end := w.openConsole(observer)
	defer end()
	first := w.awaitSearch(url, nil)
	w.frozen.Store(first)
	second := w.awaitSearch(url, first)
	w.frozen.Store(nil)
	second.stop()
	w.awaitSearch(url, second)
}
