package plugin_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/plugin"
)

func TestATeamReachesThePodsAsItsServiceAccount(t *testing.T) {
	const role = `{"rules": [{"resources": ["pods/proxy"], "resourceNames": ["a:9090"]}]}`
	for name, c := range map[string]struct {
		account   string
		bound     string // the Authorization with which the Role for teams applies
		seesPools bool
	}{
		"the default":             {bound: "Bearer default"},
		"--service-account":       {account: "support", bound: "Bearer support"},
		"a user who may see pods": {bound: "Bearer default", seesPools: true},
		"the user is bound":       {},
	} {
		objects := serve(t, map[string]string{"GET " + poolPath: `{}`, "GET " + podsPath: twoPods})
		api := &server{Server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			authorization := r.Header.Get("Authorization")
			isBound := authorization == c.bound && (authorization == "") == (r.Header.Get("Impersonate-User") == "tom")
			account, isToken := strings.CutPrefix(strings.TrimSuffix(r.URL.Path, "/token"), "/api/v1/namespaces/shop/serviceaccounts/")
			switch body, _ := io.ReadAll(r.Body); {
			case isToken && strings.Contains(string(body), v1alpha1.AdminTokenAudience):
				fmt.Fprint(w, `{"status": {"token": "for-enforcers"}}`)
			case isToken:
				fmt.Fprintf(w, `{"status": {"token": %q}}`, account)
			case isBound && strings.HasSuffix(r.URL.Path, "/roles/default-enforcers-teams"):
				fmt.Fprint(w, role)
			case isBound && strings.Contains(r.URL.Path, "/proxy/"):
				if token := r.Header.Get(v1alpha1.AdminTokenHeader); token != "for-enforcers" && !strings.HasSuffix(r.URL.Path, "/healthz") {
					t.Errorf("%s: the enforcer gets the token %q", name, token)
				}
				fmt.Fprint(w, `{}`)
			case c.seesPools && (r.URL.Path == poolPath || r.URL.Path == podsPath):
				objects.Config.Handler.ServeHTTP(w, r)
			default:
				http.Error(w, `{"kind": "Status", "message": "it is forbidden"}`, http.StatusForbidden)
			}
		}))}
		t.Cleanup(api.Close)
		if _, err := run(t, plugin.Options{Kubeconfig: api.kubeconfig(t), As: "tom", ServiceAccount: c.account}, plugin.Requests{Limit: 1}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
