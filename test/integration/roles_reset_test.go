package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/plugin"
)

func TestATeamResetsItsOwnCustomer(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newRolesWorld(t)
	w.editPool(w.epool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = "" })
	w.replaceEnforcer()
	// The limit of shop has the name of bank's limit as its former name.
	w.change(w.policies[0], func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Formerly = &v1alpha1.FormerName{Policy: "accounts"} })
	w.awaitPolicies()
	support := w.supportAccount()
	team := w.team()
	w.useUp("storefront")
	w.useUp("accounts")

	w.checkResetsThatFail(support)
	w.must(w.enforcer.remains(0, "alice", 0))
	team.gets(w.shop, resetOfAlice, "add --service-account")
	team.account = "default"
	team.gets(w.shop, resetOfAlice, "may not update ratelimitpolicies/counts in namespace "+w.shop)

	team.account = "support"
	team.gets(w.shop, resetOfAlice, "The reset removed a usage of 100.")
	w.useUp("storefront")
	staff := w.supportStaff()
	byHash := resetOfAlice
	byHash.Key = w.deniedIn(w.shop).Hashes
	staff.gets(w.shop, byHash, "The reset removed a usage of 100.")
	staff.gets(w.shop, plugin.Backup{File: filepath.Join(t.TempDir(), "backup")}, "is forbidden")
	if want := "user=system:serviceaccount:" + w.shop + ":support"; !strings.Contains(w.log.String(), want) {
		t.Errorf("the log has no %s:\n%s", want, w.log)
	}

	if code := w.charge("accounts", 1); code != http.StatusTooManyRequests {
		t.Errorf("the customer of bank gets %d, so shop has reset it", code)
	}
}

// supportAccount creates the ServiceAccount of docs/security.md in shop, and returns its token. Bank binds it too, which must have no effect.
func (w *rolesWorld) supportAccount() string {
	w.Helper()
	w.create(&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: w.shop, Name: "support"}})
	account := rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: w.shop, Name: "support"}
	w.bindIn(w.shop, account, "ClusterRole", v1alpha1.NamespaceResetterRole)
	w.bindIn(w.bank, account, "ClusterRole", v1alpha1.NamespaceResetterRole)
	token := w.token(w.shop, "support", 600, v1alpha1.AdminTokenAudience)
	wait.Until(w, "the account may reset", func() bool {
		code, _ := w.call(http.MethodPut, w.adminURL("/v1/keys"), fmt.Sprintf(`{"namespace": %q}`, w.shop), http.Header{v1alpha1.AdminTokenHeader: {token}})
		return code == http.StatusNotFound // it names no policy
	})
	return token
}

// supportStaff creates a user with the roles that docs/security.md gives to support staff.
func (w *rolesWorld) supportStaff() *person {
	w.Helper()
	p := w.stranger("staff")
	p.account = "support"
	w.create(&rbacv1.Role{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.shop, Name: "support-staff"},
		Rules:      []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"serviceaccounts/token"}, ResourceNames: []string{"support"}, Verbs: []string{"create"}}},
	})
	user := rbacv1.Subject{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: p.name}
	w.bindIn(w.shop, user, "Role", "support-staff")
	w.bindIn(w.shop, user, "ClusterRole", "sluice-policy-viewer")
	return p
}

func (w *rolesWorld) bindIn(namespace string, subject rbacv1.Subject, kind, role string) {
	w.Helper()
	w.create(&rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: "team-"},
		Subjects:   []rbacv1.Subject{subject},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: kind, Name: role},
	})
}

// checkResetsThatFail calls the admin port as the pods of shop could. Support is a token that may reset there.
func (w *rolesWorld) checkResetsThatFail(support string) {
	w.Helper()
	own := inspect.Name{Namespace: w.shop, Policy: "storefront", Limit: "per-client"}
	foreign := w.deniedIn(w.bank)
	alice := []string{"alice"}
	asSupport := http.Header{v1alpha1.AdminTokenHeader: {support}}
	asPod := http.Header{v1alpha1.AdminTokenHeader: {w.token(w.shop, "default", 600, v1alpha1.AdminTokenAudience)}}
	for _, c := range []struct {
		what   string
		header http.Header
		route  string
		client inspect.Client
		want   int
	}{
		{"a pod without the permission", asPod, "PUT /v1/keys", inspect.Client{Name: own, Key: alice}, 403},
		{"another namespace", asSupport, "PUT /v1/keys", inspect.Client{Name: foreign.Name, Key: alice}, 403},
		{"a hash of another namespace", asSupport, "PUT /v1/keys", inspect.Client{Name: foreign.Name, Key: foreign.Hashes, Handle: foreign.Handle}, 403},
		{"that hash with its own limit", asSupport, "PUT /v1/keys", inspect.Client{Name: own, Key: foreign.Hashes, Handle: foreign.Handle}, 400},
		{"a policy of another namespace", asSupport, "PUT /v1/keys", inspect.Client{Name: inspect.Name{Namespace: w.shop, Policy: "accounts", Limit: "per-client"}, Key: alice}, 404},
		{"a backup", asSupport, "GET /v1/records", inspect.Client{}, 403},
		{"a backup", asSupport, "PUT /v1/records/export", inspect.Client{}, 403},
		{"a restore", asSupport, "PUT /v1/records", inspect.Client{}, 403},
		{"a restore", asSupport, "PUT /v1/records/seed", inspect.Client{}, 403},
		{"a profile", asSupport, "GET /debug/pprof/heap", inspect.Client{}, 403},
	} {
		body, err := json.Marshal(c.client)
		w.must(err)
		method, path, _ := strings.Cut(c.route, " ")
		if code, text := w.call(method, w.adminURL(path), string(body), c.header); code != c.want {
			w.Errorf("%s for %s: %d %s, want %d", c.route, c.what, code, text, c.want)
		}
	}
}

func (w *rolesWorld) adminURL(path string) string {
	return "http://" + w.enforcer.members[0].options.AdminListen + path
}

// charge sends a request of alice, and returns its status.
func (w *rolesWorld) charge(domain string, cost int) int {
	w.Helper()
	url := "http://" + w.enforcer.members[0].options.HTTPListen + "/v1/check/" + domain
	code, _ := w.call(http.MethodPost, url, fmt.Sprintf(`{"headers": {"x-api-key": "alice"}, "cost": %d}`, cost), nil)
	return code
}

// useUp takes the whole quota of alice, and gets her denied.
func (w *rolesWorld) useUp(domain string) {
	w.Helper()
	first := w.charge(domain, 100)
	second := w.charge(domain, 1)
	if first != http.StatusOK || second != http.StatusTooManyRequests {
		w.Fatalf("%s answers %d and %d, want a full quota", domain, first, second)
	}
}

// deniedIn returns the denied client of a namespace, as an observer sees it.
func (w *rolesWorld) deniedIn(namespace string) (client inspect.RecentClient) {
	w.Helper()
	observer := http.Header{v1alpha1.AdminTokenHeader: {w.token(w.operator, v1alpha1.ObserverAccount, 600, v1alpha1.AdminTokenAudience)}}
	wait.For(w, "the enforcer lists a client of "+namespace, func() error {
		_, text := w.call(http.MethodGet, w.adminURL("/v1/shares?recent=true"), "", observer)
		var shares inspect.Shares
		w.must(json.Unmarshal([]byte(text), &shares))
		for _, client = range inspect.JoinRecent(shares.Recent).Clients {
			if client.Namespace == namespace && client.Handle != "" {
				return nil
			}
		}
		return fmt.Errorf("it has %s", text)
	})
	return client
}
