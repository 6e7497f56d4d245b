package integration

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/plugin"
)

// rolesWorld has the roles of config/rbac, a manager with its own rights, and an open pool of one real
// enforcer. The namespaces shop and bank each have a policy.
type rolesWorld struct {
	*world
	bank     string
	epool    *v1alpha1.EnforcerPool
	enforcer *pool
	log      *syncBuffer // of the enforcer
	policies []*v1alpha1.RateLimitPolicy

	frozen atomic.Pointer[member] // its admin port never answers the API server
}

func newRolesWorld(t *testing.T) *rolesWorld {
	t.Helper()
	return newRolesWorldOf(t, 1)
}

// newRolesWorldOf returns a world with several enforcers. Only the first one has a pod.
func newRolesWorldOf(t *testing.T, size int) *rolesWorld {
	t.Helper()
	w := &rolesWorld{world: newEmptyWorld(t), log: &syncBuffer{}}
	w.bank = w.createNamespace("bank")
	w.epool = w.createPool("default")
	w.openPool()
	w.install("users.yaml", "")
	w.install("manager.yaml", "sluice-reviewer")
	w.enforcer = newPool(w.world, size)
	w.startManagerAs(w.managerUser(), false, controllers.Options{Discover: func(string, string) discovery.Source { return w.enforcer.admins() }})
	for _, of := range [][2]string{{w.shop, "storefront"}, {w.bank, "accounts"}} {
		w.create(&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: of[0], Name: "default"}})
		p := w.newPolicy(of[0], of[1], of[1], byKey)
		p.Spec.Limits[0].Rate = v1alpha1.Rate{Requests: 100, Per: "Month"}
		p.Spec.Limits[0].Algorithm = "FixedWindow"
		w.create(p)
		w.policies = append(w.policies, p)
	}
	w.awaitPolicies()
	w.create(w.pod())
	var endpoints []discoveryv1.Endpoint
	for i, m := range w.enforcer.members {
		pod := &corev1.ObjectReference{Kind: "Pod", Name: m.options.Node}
		endpoints = append(endpoints, discoveryv1.Endpoint{Addresses: []string{fmt.Sprint("10.1.0.", i+1)}, TargetRef: pod})
	}
	w.create(endpointSlice(w.operator, w.epool.Service(), endpoints))
	return w
}

func (w *rolesWorld) awaitPolicies() {
	w.Helper()
	for _, p := range w.policies {
		w.awaitPolicy(p, v1alpha1.ConditionProgrammed, isTrue, fmt.Sprintf("generation %d runs on %d of %[2]d enforcers", p.Generation, len(w.enforcer.members)))
	}
	w.enforcer.awaitReady(0)
}

// pod returns the pod that stands for the enforcer. It has no address, so the API server connects to nothing.
func (w *rolesWorld) pod(args ...string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "sluice-0", Labels: map[string]string{v1alpha1.LabelPool: "default"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "enforcer", Image: "enforcer:test", Args: args}}},
	}
}

// replaceEnforcer replaces the open enforcer by a protected one, as a rollout does.
func (w *rolesWorld) replaceEnforcer() {
	w.Helper()
	w.protect(0)
	w.delete(w.pod())
	w.create(w.pod("--protection=Baseline"))
}

// protect restarts an enforcer with protection Baseline.
func (w *rolesWorld) protect(i int) {
	w.Helper()
	name := "system:serviceaccount:" + w.operator + ":default-enforcers"
	account, err := controlPlane.AddUser(envtest.User{Name: name, Groups: []string{"system:serviceaccounts:" + w.operator}}, nil)
	w.must(err)
	kubeconfig, err := account.KubeConfig()
	w.must(err)
	w.enforcer.members[i].stop()
	o := &w.enforcer.members[i].options
	o.Protection = v1alpha1.ProtectionBaseline
	o.Kubeconfig = w.writeFile(kubeconfig)
	o.Log = slog.New(slog.NewTextHandler(w.log, nil))
	w.enforcer.start(i)
}

func (w *rolesWorld) writeFile(text []byte) string {
	w.Helper()
	path := filepath.Join(w.TempDir(), "file")
	w.must(os.WriteFile(path, text, 0o600))
	return path
}

// install creates the objects of a file in config/rbac, for this world's namespace. A name selects some.
func (w *rolesWorld) install(file, name string) {
	w.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "config", "rbac", file))
	w.must(err)
	for document := range strings.SplitSeq(strings.ReplaceAll(string(text), "sluice-system", w.operator), "\n---\n") {
		o := &unstructured.Unstructured{}
		w.must(yaml.Unmarshal([]byte(document), &o.Object))
		if name == "" || o.GetName() == name {
			w.create(o)
			w.Cleanup(func() { w.must(w.client.Delete(context.Background(), o)) })
		}
	}
}

// token creates a token for a ServiceAccount. Without an audience, it is one for the API server.
func (w *rolesWorld) token(namespace, account string, seconds int64, audiences ...string) string {
	w.Helper()
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences, ExpirationSeconds: &seconds}}
	w.must(w.client.SubResource("token").Create(w.Context(), &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: account}}, request))
	return request.Status.Token
}

// person is a user with a client certificate, and no token.
type person struct {
	w          *rolesWorld
	name       string
	url        string // of the API server, with the credentials of this user
	kubeconfig string
	account    string      // for --service-account
	header     http.Header // for proxy
}

// asAccount returns the person with a token of the ServiceAccount default of shop.
func (p *person) asAccount() *person {
	p.w.Helper()
	account := *p
	account.header = http.Header{"Authorization": {"Bearer " + p.w.token(p.w.shop, "default", 600)}}
	return &account
}

// person creates a user with a Role in the operator's namespace.
func (w *rolesWorld) person(role string) *person {
	w.Helper()
	p := w.stranger(role)
	w.bind(p.name, role)
	return p
}

// team creates a user with what the role edit has for the plugin, in the namespace shop. The test's API
// server has no controller that aggregates roles.
func (w *rolesWorld) team() *person {
	w.Helper()
	p := w.stranger("team")
	for _, role := range []string{"system:aggregate-to-edit", "sluice-policy-editor"} {
		w.bindIn(w.shop, rbacv1.Subject{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: p.name}, "ClusterRole", role)
	}
	return p
}

// stranger creates a user without any role.
func (w *rolesWorld) stranger(name string) *person {
	w.Helper()
	p := &person{w: w, name: name + "-of-" + w.operator}
	account, err := controlPlane.AddUser(envtest.User{Name: p.name}, nil)
	w.must(err)
	transport, err := rest.TransportFor(account.Config())
	w.must(err)
	anonymous, err := rest.TransportFor(rest.AnonymousClientConfig(account.Config()))
	w.must(err)
	api, err := url.Parse(account.Config().Host)
	w.must(err)
	front := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(api) }, Transport: podProxy{credentials{transport, anonymous}, w},
	})
	w.Cleanup(front.Close)
	p.url = front.URL
	p.kubeconfig = w.writeFile(fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: %q}}], contexts: [{name: c, context: {cluster: c}}]}`, front.URL))
	return p
}

// credentials sends the certificate of a user, unless a request has a token.
type credentials struct{ user, anonymous http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (c credentials) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") != "" {
		return c.anonymous.RoundTrip(r)
	}
	return c.user.RoundTrip(r)
}

// podProxy does the last step of pods/proxy, which the API server refuses for a pod on loopback. The API
// server still decides whether the user may make the request.
type podProxy struct {
	apiServer http.RoundTripper
	w         *rolesWorld
}

// RoundTrip implements http.RoundTripper.
func (p podProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	pod, path, _ := strings.Cut(r.URL.Path, ":9090/proxy")
	at := slices.IndexFunc(p.w.enforcer.members, func(m *member) bool { return strings.HasSuffix(pod, "/pods/"+m.options.Node) })
	if at < 0 || path == "" {
		return p.apiServer.RoundTrip(r)
	}
	m := p.w.enforcer.members[at]
	if p.w.frozen.Load() == m {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	probe := r.Clone(r.Context())
	probe.Body = nil
	probe.ContentLength = 0
	verdict, err := p.apiServer.RoundTrip(probe)
	if err != nil || verdict.StatusCode != http.StatusBadRequest { // the pod has no address
		return verdict, err
	}
	_ = verdict.Body.Close()
	out := r.Clone(r.Context())
	out.URL = &url.URL{Scheme: "http", Host: m.options.AdminListen, Path: path, RawQuery: r.URL.RawQuery}
	out.Header.Del("Authorization")
	out.Header.Set("X-Forwarded-Uri", r.URL.Path)
	return http.DefaultTransport.RoundTrip(out)
}

func (p *person) options(namespace string, out io.Writer) plugin.Options {
	return plugin.Options{Kubeconfig: p.kubeconfig, Namespace: namespace, PoolNamespace: p.w.operator, Pool: "default", ServiceAccount: p.account, Out: out}
}

// run runs a command of the plugin, and returns its output or its error.
func (p *person) run(namespace string, c plugin.Command) string {
	var out strings.Builder
	if err := plugin.Run(p.w.Context(), p.options(namespace, &out), c); err != nil {
		return "error: " + err.Error()
	}
	return out.String()
}

// gets waits until the result of a command has a text, and returns that result. RBAC takes a moment.
func (p *person) gets(namespace string, c plugin.Command, want string) (got string) {
	p.w.Helper()
	wait.For(p.w, fmt.Sprintf("%T of %s has %q", c, p.name, want), func() error {
		got = p.run(namespace, c)
		if !strings.Contains(got, want) {
			return fmt.Errorf("it has %s", got)
		}
		return nil
	})
	return got
}

// proxy calls a port of the enforcer's pod through the API server.
func (p *person) proxy(method, port, path string) (int, string) {
	p.w.Helper()
	return p.w.call(method, p.url+"/api/v1/namespaces/"+p.w.operator+"/pods/sluice-0:"+port+"/proxy"+path, "{}", p.header)
}

// call makes an HTTP request with a JSON body.
func (w *rolesWorld) call(method, url, body string, header http.Header) (int, string) {
	w.Helper()
	req, err := http.NewRequestWithContext(w.Context(), method, url, strings.NewReader(body))
	w.must(err)
	maps.Copy(req.Header, header)
	req.Host = header.Get("Host")
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	w.must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	w.must(err)
	return resp.StatusCode, string(text)
}

// syncBuffer is a buffer that is safe for concurrent use.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
