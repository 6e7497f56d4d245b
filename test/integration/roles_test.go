package integration

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/plugin"
)

var (
	explainShop = plugin.Explain{Question: plugin.Question{Policy: "storefront", Request: inspect.Request{
		Request: requestjson.Request{Headers: map[string]string{"x-api-key": "alice"}},
	}}}
	keysOfAlice  = plugin.Keys{Policy: "storefront", Limit: "per-client", Key: []string{"alice"}}
	resetOfAlice = plugin.Keys{Policy: "storefront", Limit: "per-client", Key: []string{"alice"}, Reset: true}
	topOfAll     = plugin.Top{All: true, Once: true, Interval: plugin.MinInterval}
)

// TestRolesInAnOpenAndAProtectedPool runs the plugin as each kind of user, before, during and after the
// rollout that protects a pool.
func TestRolesInAnOpenAndAProtectedPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newRolesWorld(t)
	observer := w.person(v1alpha1.ObserverAccount)
	resetter := w.person(v1alpha1.ResetterAccount)
	team := w.team()
	w.checkObserver(observer)
	w.checkResetter(resetter)
	team.gets(w.shop, explainShop, "unless their pool has spec.protection Open")
	if code, text := observer.proxy(http.MethodGet, "9090", "/v1/state"); code != http.StatusOK {
		t.Errorf("an older plugin sends no token, and gets %d %s", code, text)
	}

	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = "" })
	team.gets(w.shop, explainShop, "has no ready pod with the argument --protection")
	pod := team.asAccount()
	for method, path := range map[string]string{http.MethodGet: "/v1/state", http.MethodPut: "/v1/keys"} {
		if code, text := pod.proxy(method, "9090", path); code != http.StatusForbidden {
			t.Errorf("a team reaches an enforcer that is still open with %s: %d %s", method, code, text)
		}
	}
	observer.gets(w.shop, explainShop, "per-client applies")

	w.replaceEnforcer()
	w.change(w.policies[1], func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests++ })
	w.awaitPolicies() // so the manager reads the protected state
	w.checkObserver(observer)
	w.checkResetter(resetter)
	w.checkTeam(team)
	for _, kind := range []string{"Role ", "RoleBinding "} { // this cluster has no garbage collector
		if owners := w.built()[kind+v1alpha1.TeamRole("default")].OwnerReferences; len(owners) != 1 || owners[0].Kind != "Pod" {
			t.Errorf("the %sfor teams has the owners %v: it would outlive a rollback", kind, owners)
		}
	}
	w.checkTokens()
	w.stranger("stranger").gets(w.shop, plugin.Requests{Limit: 1}, `cannot create resource "serviceaccounts/token"`)
	for _, action := range []string{`reset a client's counter" limit=\S+`, `is exporting the usage records"`, `is restoring usage records"`} {
		line := action + ` user=\S+:sluice-key-resetter credential="JTI=\S+ claimedUser=` + resetter.name + ` address=127.0.0.1`
		if !regexp.MustCompile(line).MatchString(w.log.String()) {
			t.Errorf("the log has no line %s:\n%s", line, w.log)
		}
	}

	w.delete(&rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: observer.name + "-" + v1alpha1.ObserverAccount}})
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = v1alpha1.ProtectionOpen })
	for _, p := range []*person{observer, pod} {
		wait.For(w, p.name+" no longer reaches the admin port", func() error {
			if code, _ := p.proxy(http.MethodGet, "9090", "/healthz"); code != http.StatusForbidden {
				return fmt.Errorf("status %d", code)
			}
			return nil
		})
	}
}

func TestThePoolNamesTheSubjectsForTeams(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newRolesWorld(t)
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = "" })
	w.replaceEnforcer()
	team := w.team()
	team.gets(w.shop, explainShop, "per-client applies")

	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.TeamSubjects = []rbacv1.Subject{} })
	team.gets(w.shop, explainShop, "spec.teamSubjects")
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.TeamSubjects = []rbacv1.Subject{{Kind: rbacv1.GroupKind, Name: "system:authenticated"}}
	})
	team.gets(w.shop, explainShop, "per-client applies")
	if code, text := team.proxy(http.MethodGet, "9090", "/healthz"); code != http.StatusOK {
		t.Errorf("a plugin of 0.10 calls as the user, and gets %d %s", code, text)
	}

	// The API server refuses a ServiceAccount with such a name, as an admission policy may refuse any subject.
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.TeamSubjects = []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: w.shop, Name: "No Name"}}
	})
	warns := func() bool { // the new enforcer may have caused another warning
		w.read(w.epool)
		c := meta.FindStatusCondition(w.epool.Status.Conditions, v1alpha1.ConditionWarning)
		return c != nil && strings.Contains(c.Message, "RoleBinding default-enforcers-teams")
	}
	wait.Until(w, "the pool warns", warns)
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.TeamSubjects = nil })
	wait.Until(w, "the warning ends", func() bool { return !warns() })
}

// chargeBoth sends a request to the domain of each namespace.
func (w *rolesWorld) chargeBoth() {
	w.Helper()
	for _, domain := range []string{"storefront", "accounts"} {
		url := "http://" + w.enforcer.members[0].options.HTTPListen + "/v1/check/" + domain
		if code, text := w.call(http.MethodPost, url, `{"headers": {"x-api-key": "alice"}}`, nil); code != http.StatusOK {
			w.Fatalf("%s: %d %s", url, code, text)
		}
	}
}

func (w *rolesWorld) checkObserver(p *person) {
	w.Helper()
	w.chargeBoth()
	p.gets(w.shop, explainShop, "per-client applies")
	p.gets(w.shop, plugin.Try{Question: explainShop.Question}, "admitted by")
	p.gets(w.shop, keysOfAlice, "100 per Month")
	p.gets(w.shop, plugin.Shares{Policy: "storefront"}, "give a limit algorithm FairShare")
	p.gets(w.shop, plugin.Members{}, "enforcer   ")
	p.gets(w.shop, plugin.Stored{}, "0 of 1 enforcers store their counts")
	for _, domain := range []string{"storefront", "accounts"} {
		p.gets(w.shop, topOfAll, domain)
		p.gets(w.shop, plugin.Requests{Limit: 20}, domain)
	}
	w.checkConsole(p)

	p.gets(w.shop, resetOfAlice, "is forbidden")
	p.gets(w.shop, plugin.Backup{File: filepath.Join(w.TempDir(), "backup")}, "is forbidden")
	for _, c := range [][3]string{{"POST", "8080", "/v1/check/storefront"}, {"GET", "8080", "/v1/auth/storefront"}} {
		if code, text := p.proxy(c[0], c[1], c[2]); code != http.StatusForbidden {
			w.Errorf("an observer sends %v: %d %s", c, code, text)
		}
	}
	// The API server refuses it for an open enforcer, and a protected enforcer does so itself.
	if code, text := p.proxy(http.MethodPut, "9090", "/v1/keys"); code != http.StatusForbidden && code != http.StatusUnauthorized {
		w.Errorf("an observer sends a reset: %d %s", code, text)
	}
}

func (w *rolesWorld) checkResetter(p *person) {
	w.Helper()
	file := filepath.Join(w.TempDir(), "backup")
	p.gets(w.shop, plugin.Backup{File: file}, "Wrote 2 records")
	p.gets(w.shop, plugin.Restore{File: file}, "Restored 2 records")
	p.gets(w.shop, resetOfAlice, "100 per Month")
	w.must(w.enforcer.remains(0, "alice", 100))
}

func (w *rolesWorld) checkTeam(p *person) {
	w.Helper()
	p.gets(w.shop, explainShop, "per-client applies")
	p.gets(w.shop, plugin.Try{Question: explainShop.Question}, "admitted by")
	p.gets(w.shop, keysOfAlice, "100 per Month")
	p.gets(w.shop, plugin.Shares{Policy: "storefront"}, "give a limit algorithm FairShare")
	for _, c := range []plugin.Command{plugin.Top{Once: true, Interval: plugin.MinInterval}, plugin.Requests{Limit: 20}} {
		if got := p.gets(w.shop, c, "storefront"); strings.Contains(got, "accounts") {
			w.Errorf("%T shows another namespace:\n%s", c, got)
		}
	}
	p.gets(w.shop, plugin.Explain{Question: plugin.Question{Request: inspect.Request{Domain: "accounts"}}}, "no policy in force in namespace "+w.shop)
	p.gets(w.bank, plugin.Keys{Policy: "accounts", Limit: "per-client", Key: []string{"alice"}}, "is forbidden")
	p.gets(w.bank, plugin.Requests{Limit: 20}, "is forbidden")
	for _, c := range []plugin.Command{resetOfAlice, topOfAll, plugin.Members{}, plugin.Stored{}, plugin.Console{}} {
		p.gets(w.shop, c, "is forbidden")
	}
	for _, c := range []struct {
		port, path string
		want       int
	}{{"9090", "/v1/state", 401}, {"9090", "/metrics", 401}, {"8080", "/v1/auth/accounts", 403}} {
		if code, text := p.asAccount().proxy(http.MethodGet, c.port, c.path); code != c.want {
			w.Errorf("a team gets %v: %d %s", c, code, text)
		}
		if code, text := p.proxy(http.MethodGet, c.port, c.path); code != http.StatusForbidden {
			w.Errorf("a user that no binding names gets %v: %d %s", c, code, text)
		}
	}

	// With --enforcer, as after kubectl port-forward.
	var out strings.Builder
	direct := p.options(w.shop, &out)
	direct.Enforcers = []string{"http://" + w.enforcer.members[0].options.AdminListen}
	w.must(plugin.Run(w.Context(), direct, keysOfAlice))
}

// checkTokens calls the admin port as a pod does.
func (w *rolesWorld) checkTokens() {
	w.Helper()
	w.create(&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: w.bank, Name: "support"}})
	binding := &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: w.bank},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: w.bank, Name: "support"}},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "sluice-admin-port-writer"},
	}
	w.create(binding)
	defer w.delete(binding)
	own := func(token string) http.Header { return http.Header{v1alpha1.AdminTokenHeader: {token}} }
	bearer := func(token string) http.Header { return http.Header{"Authorization": {"Bearer " + token}} }
	observer, pod := w.token(w.operator, v1alpha1.ObserverAccount, 3600, v1alpha1.AdminTokenAudience), w.token(w.shop, "default", 600)
	alice := fmt.Sprintf(`{"namespace": %q, "policy": "accounts", "limit": "per-client", "key": ["alice"]}`, w.bank)
	for _, c := range []struct {
		who                string
		header             http.Header
		state, look, reset int
	}{
		{"no token", nil, 401, 401, 401},
		{"an invalid token", own("x"), 401, 401, 401},
		{"an invalid bearer token", bearer("x"), 401, 401, 401},
		{"the token of a pod", bearer(pod), 403, 403, 403},
		{"the token of a pod, in the plugin's header", own(pod), 401, 401, 401},
		{"another team", own(w.token(w.shop, "default", 600, v1alpha1.AdminTokenAudience)), 200, 403, 403},
		{"its own team", own(w.token(w.bank, "default", 600, v1alpha1.AdminTokenAudience)), 200, 200, 403},
		{"an observer", own(observer), 200, 200, 403},
		{"an observer's token for a day", own(w.token(w.operator, v1alpha1.ObserverAccount, 86400, v1alpha1.AdminTokenAudience)), 401, 401, 401},
		{"a program that may only write", bearer(w.token(w.bank, "support", 600)), 403, 403, 200},
	} {
		for route, want := range map[string]int{"GET /v1/state": c.state, "POST /v1/keys": c.look, "PUT /v1/keys": c.reset} {
			method, path, _ := strings.Cut(route, " ")
			if code, text := w.call(method, "http://"+w.enforcer.members[0].options.AdminListen+path, alice, c.header); code != want {
				w.Errorf("%s with %s: %d %s, want %d", route, c.who, code, text, want)
			}
		}
	}
	if want := "user=system:serviceaccount:" + w.bank + ":support"; !strings.Contains(w.log.String(), want) {
		w.Errorf("the log has no %s", want)
	}
}
