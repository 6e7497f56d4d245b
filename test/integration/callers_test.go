package integration

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestCallersWithRealTokens checks the keys, the tokens and the reviews of a real API server.
func TestCallersWithRealTokens(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	address := w.startRestricted()
	status := func(token string) int {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/v1/auth/web", nil)
		req.Header.Set("Sluice-Token", token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}
	gets := func(what, token string, want int) {
		wait.For(w, what, func() error {
			if got := status(token); got != want {
				return fmt.Errorf("status %d, want %d", got, want)
			}
			return nil
		})
	}
	_, own := w.callerToken(w.shop, v1alpha1.CallerAudience)
	_, foreign := w.callerToken(w.operator, v1alpha1.CallerAudience)
	_, forAPIServer := w.callerToken(w.shop)
	gets("an own token", own, http.StatusOK)
	gets("a token of another namespace", foreign, http.StatusForbidden)
	gets("a token for the API server", forAPIServer, http.StatusUnauthorized)

	account, deleted := w.callerToken(w.shop, v1alpha1.CallerAudience)
	w.delete(account)
	w.awaitRevocation(deleted)
	gets("a token of a deleted ServiceAccount", deleted, http.StatusUnauthorized)
	wait.For(w, "the enforcer has read the keys", func() error { // then a wrong signature needs no review
		for n := range 20 { // more than the budget for reviews
			if got := status(own[:len(own)-10] + fmt.Sprintf("%09dA", n)); got != http.StatusUnauthorized {
				return fmt.Errorf("status %d", got)
			}
		}
		return nil
	})
}

// awaitRevocation waits until the API server rejects a token. Its caches may accept one for a moment after the deletion of
// its ServiceAccount, and an enforcer would keep that verdict for five minutes.
func (w *world) awaitRevocation(token string) {
	w.Helper()
	wait.For(w, "the API server rejects the token", func() error {
		review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token, Audiences: []string{v1alpha1.CallerAudience}}}
		w.create(review)
		if review.Status.Authenticated {
			return errors.New("it is still valid")
		}
		return nil
	})
}

// callerToken creates a ServiceAccount, and returns it with a token.
func (w *world) callerToken(namespace string, audiences ...string) (*corev1.ServiceAccount, string) {
	w.Helper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: "caller-"}}
	w.create(account)
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences}}
	if err := w.client.SubResource("token").Create(w.Context(), account, request); err != nil {
		w.Fatal(err)
	}
	return account, request.Status.Token
}

// startRestricted runs an enforcer with the domain web of w.shop, and returns its HTTP address. It has the
// rights of any ServiceAccount, and may review tokens.
func (w *world) startRestricted() string {
	w.Helper()
	name := "enforcer-of-" + w.operator
	user, err := controlPlane.AddUser(envtest.User{Name: name, Groups: []string{"system:serviceaccounts"}}, nil)
	if err != nil {
		w.Fatal(err)
	}
	w.create(&rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: name}, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "system:auth-delegator"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: name}},
	})
	kubeconfig, err := user.KubeConfig()
	if err != nil {
		w.Fatal(err)
	}
	o := enforcer.Options{
		Policies: filepath.Join(w.TempDir(), "web.yaml"), Kubeconfig: filepath.Join(w.TempDir(), "kubeconfig"), Protection: v1alpha1.ProtectionRestricted,
		RLSListen: enforcer.Off, AdminListen: enforcer.Off, MaxKeys: 1000,
	}
	policy := `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web, namespace: ` + w.shop +
		`}, spec: {domain: web, limits: [{name: all, rate: {requests: 1000, per: 1s}}]}}`
	for path, text := range map[string][]byte{o.Policies: []byte(policy), o.Kubeconfig: kubeconfig} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			w.Fatal(err)
		}
	}
	return enforcertest.Launch(w, o).Addresses().HTTP
}
