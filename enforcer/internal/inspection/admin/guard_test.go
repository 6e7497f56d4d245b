package admin_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// teamGuard admits everyone to the routes that can show only the namespace shop. With none, it refuses all.
type teamGuard struct{ none bool }

func (g teamGuard) Admit(w http.ResponseWriter, _ *http.Request, namespaced bool) (admin.Caller, bool) {
	ok := namespaced && !g.none
	if !ok {
		w.WriteHeader(http.StatusUnauthorized)
	}
	return admin.Caller{User: "jane", Namespace: "shop"}, ok
}

// records accepts every restore.
type records struct{ admin.Records }

func (records) Restore(*backup.Piece) (*backup.Restored, error) { return &backup.Restored{}, nil }

// twoTeams returns the options of an enforcer with policies of shop and bank. All that belongs to bank has
// that word in it.
func twoTeams(g admin.Guard) admin.Options {
	shop := inspect.Name{Namespace: "shop", Policy: "own"}
	bank := inspect.Name{Namespace: "bank"}
	seen := func(domain string, limits ...inspect.Verdict) inspect.Seen {
		return inspect.Seen{Request: inspect.Request{Domain: domain}, KnownDomain: len(limits) > 0, Limits: limits}
	}
	return admin.Options{
		Registry: prometheus.NewRegistry(), Ready: func() error { return nil }, Guard: g, Inspect: &inspector{}, Records: records{},
		Console: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		Owner:   func(domain string) string { return map[string]string{"web": "shop", "bank": "bank"}[domain] },
		State: func([]string) report.State {
			return report.State{Refused: "bank", Warnings: []string{"bank"}, Policies: []report.Policy{{Namespace: "bank"}, {Namespace: "shop", Name: "own"}}}
		},
		Shares: func() *inspect.Shares {
			return &inspect.Shares{
				Clients: []inspect.Share{{Client: inspect.Client{Name: bank}}, {Client: inspect.Client{Name: shop}}},
				Queues:  []inspect.Queue{{Name: bank}, {Name: shop}},
			}
		},
		Recent: func() *inspect.Recent {
			return &inspect.Recent{Clients: []inspect.RecentClient{{Name: bank}, {Name: shop}}, Bans: []inspect.BanCount{{Name: bank}}}
		},
		Requests: func(_ string, limit int) *inspect.Requests {
			return &inspect.Requests{Requests: inspect.Latest([]inspect.Seen{
				seen("web", inspect.Verdict{Name: shop}), seen("shop.typo"), seen("bank.typo"),
				seen("web", inspect.Verdict{Name: bank}), seen("bank", inspect.Verdict{Name: bank}),
			}, limit)}
		},
	}
}

// serve sends a request such as "GET /", with pairs of header names and values.
func serve(h http.Handler, route, body string, header ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(route, " ")
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestWhichRoutesAreGuarded(t *testing.T) {
	nobody, team := admin.New(twoTeams(teamGuard{none: true})), admin.New(twoTeams(teamGuard{}))
	for _, c := range []struct {
		routes       string
		nobody, team bool // whether they pass the guard
	}{
		{"GET /healthz,GET /readyz,GET /metrics,GET /,GET /console/console.js,GET /nothing,DELETE /v1/keys", true, true},
		{"GET /v1/state,HEAD /v1/state,GET /v1/%73tate,GET /v1/requests,GET /v1/shares,POST /v1/explain,POST /v1/try,POST /v1/keys,PUT /v1/keys", false, true},
		{"GET /debug/pprof/heap,GET /v1/stored,GET /v1/figures,GET /v1/records,PUT /v1/records,PUT /v1/records/export,PUT /v1/records/seed", false, false},
	} {
		for route := range strings.SplitSeq(c.routes, ",") {
			passes := func(h http.Handler) bool { return serve(h, route, "{}").Code != http.StatusUnauthorized }
			if passes(nobody) != c.nobody || passes(team) != c.team {
				t.Errorf("%s: a stranger passes: %v, a team: %v", route, passes(nobody), passes(team))
			}
		}
	}
	for _, header := range [][]string{{"X-Forwarded-Uri", "/api/v1"}, {"Connection", "close", "Connection", "a, Upgrade"}} {
		if w := serve(team, "GET /metrics", "", header...); w.Code != http.StatusUnauthorized {
			t.Errorf("metrics through the API server, with %q: %d", header, w.Code)
		}
	}
}

func TestATeamSeesOnlyItsNamespace(t *testing.T) {
	h := admin.New(twoTeams(teamGuard{}))
	for route, want := range map[string]string{
		"GET /v1/state": `"own"`, "GET /v1/shares": `"own"`, "GET /v1/requests?limit=2": `"own"`, "GET /v1/requests": "shop.typo",
		"GET /v1/shares?recent=true": `"own"`,
	} {
		if got := serve(h, route, "").Body.String(); !strings.Contains(got, want) || strings.Contains(got, "bank") {
			t.Errorf("%s: %s\nwant %s, and nothing of bank", route, got, want)
		}
	}
	for _, c := range []struct {
		route, body string
		code        int
		want        string
	}{
		{"POST /v1/explain", `{"domain": "web"}`, 200, "web"},
		{"POST /v1/explain", `{"domain": "bank"}`, 404, "in namespace shop"},
		{"POST /v1/try", `{"domain": "bank"}`, 404, "in namespace shop"},
		{"POST /v1/try", `{"domain": "nothing"}`, 404, "in namespace shop"},
		{"POST /v1/keys", `{"namespace": "shop"}`, 200, "remaining"},
		{"POST /v1/keys", `{"namespace": "bank"}`, 403, "only namespace shop"},
	} {
		if w := serve(h, c.route, c.body); w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: %d %s", c.route, c.body, w.Code, w.Body)
		}
	}
}

func TestATeamResetsOnlyInItsNamespace(t *testing.T) {
	for body, want := range map[string]int{
		`{"namespace": "shop", "key": ["a"]}`:                      200,
		`{"namespace": "bank", "key": ["a"]}`:                      403,
		`{"namespace": "bank", "key": ["#2bd806"], "handle": "x"}`: 403,
		`{"namespace": "shop/../bank", "key": ["a"]}`:              403,
		`{"policy": "bank", "key": ["a"]}`:                         403,
	} {
		i := &inspector{}
		o := twoTeams(teamGuard{})
		o.Inspect = i
		w := serve(admin.New(o), "PUT /v1/keys", body)
		if isReset := i.reset != nil; w.Code != want || isReset != (want == http.StatusOK) {
			t.Errorf("%s: %d %s, want %d; the client is reset: %v", body, w.Code, w.Body, want, isReset)
		}
	}
}

func TestAnOpenPoolLogsCallers(t *testing.T) {
	var log strings.Builder
	o := twoTeams(nil)
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	h := admin.New(o)
	serve(h, "PUT /v1/keys", `{"namespace": "shop", "policy": "web", "limit": "l", "key": ["secret"]}`, "X-Forwarded-For", "10.0.0.7", v1alpha1.AdminUserHeader, "jane")
	for _, user := range []string{"jane", "jane", "joe"} {
		serve(h, "PUT /v1/records", "{}", v1alpha1.AdminUserHeader, user)
	}
	want := []string{
		`reset a client's counter" limit=shop/web/l claimedUser=jane address=192.0.2.1 forwardedFor=10.0.0.7`,
		`restoring usage records" claimedUser=jane address=192.0.2.1`, `restoring usage records" claimedUser=joe address=192.0.2.1`,
	}
	if got := strings.Split(strings.TrimSpace(log.String()), "\n"); !slices.EqualFunc(got, want, strings.HasSuffix) {
		t.Errorf("log:\n%s\nwant lines that end with %q", &log, want)
	}
}
