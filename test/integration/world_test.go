package integration

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// world has the namespaces, the manager and the fake enforcers of one test. The pool is
// "default".
type world struct {
	*testing.T
	client    client.WithWatch
	operator  string // namespace of the manager and the pool
	shop      string // namespace of an application team
	enforcers []*fakeEnforcer
	stop      func() // stops the manager
}

// newWorld makes a world with running enforcers and a manager.
func newWorld(t *testing.T, enforcers int) *world {
	t.Helper()
	w := newEmptyWorld(t)
	w.createPool("default")
	for i := range enforcers {
		w.enforcers = append(w.enforcers, startFake(w, fmt.Sprintf("sluice-%d", i)))
	}
	w.startManager()
	return w
}

// newEmptyWorld makes the namespaces and nothing else.
func newEmptyWorld(t *testing.T) *world {
	t.Helper()
	options, err := controllers.ManagerOptions("unused")
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.NewWithWatch(config, client.Options{Scheme: options.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{T: t, client: c, stop: func() {}}
	w.operator, w.shop = w.createNamespace("operator"), w.createNamespace("shop")
	return w
}

// createNamespace creates a namespace, and deletes its policies at the end of the test.
func (w *world) createNamespace(prefix string) string {
	w.Helper()
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: prefix + "-"}}
	w.create(ns)
	w.Cleanup(func() {
		if err := w.client.DeleteAllOf(context.Background(), &v1alpha1.RateLimitPolicy{}, client.InNamespace(ns.Name)); err != nil {
			w.Errorf("clean up: %v", err)
		}
	})
	return ns.Name
}

func (w *world) createPool(name string) *v1alpha1.EnforcerPool {
	w.Helper()
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: name}}
	w.create(pool)
	return pool
}

// openPool gives the pool the protection Open, so that its policies need only the oldest version of the document.
func (w *world) openPool() {
	w.Helper()
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Protection = v1alpha1.ProtectionOpen })
}

// startManager runs the reconcilers until the test ends or stop is called.
func (w *world) startManager() {
	w.Helper()
	var addresses []string
	for _, e := range w.enforcers {
		addresses = append(addresses, e.address)
	}
	w.startManagerAs(config, false, controllers.Options{Discover: func(string, string) discovery.Source {
		source, err := discovery.Static(v1alpha1.AdminPort, addresses)
		if err != nil {
			w.Error(err)
		}
		return source
	}})
}

// startManagerAs runs the reconcilers with the rights of a user.
func (w *world) startManagerAs(user *rest.Config, elect bool, o controllers.Options) {
	w.Helper()
	o.Namespace = w.operator
	o.Image = "enforcer:test"
	options, err := controllers.ManagerOptions(w.operator)
	if err != nil {
		w.Fatal(err)
	}
	skip := true
	options.Metrics = metricsserver.Options{BindAddress: "0"}
	options.Controller.SkipNameValidation = &skip // one process runs many managers, one after the other
	options.LeaderElection = elect
	options.LeaderElectionID = "sluice-manager"
	options.LeaderElectionNamespace = w.operator
	options.LeaderElectionReleaseOnCancel = true
	mgr, err := ctrl.NewManager(user, options)
	if err != nil {
		w.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	if err := controllers.Setup(ctx, mgr, o); err != nil {
		w.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	stopped := false
	w.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			w.Errorf("manager: %v", err)
		}
	}
	w.Cleanup(w.stop)
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) create(o client.Object) {
	w.Helper()
	if err := w.client.Create(w.Context(), o); err != nil {
		w.Fatal(err)
	}
}

// policy creates a policy with one limit, whose key is an expression.
func (w *world) policy(namespace, name, domain, key string) *v1alpha1.RateLimitPolicy {
	w.Helper()
	p := w.newPolicy(namespace, name, domain, key)
	w.create(p)
	return p
}

func (w *world) newPolicy(namespace, name, domain, key string) *v1alpha1.RateLimitPolicy {
	return &v1alpha1.RateLimitPolicy{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: v1alpha1.RateLimitPolicySpec{
			Domain: domain,
			Limits: []v1alpha1.Limit{{
				Name: "per-client",
				Key:  []v1alpha1.Expression{v1alpha1.Expression(key)},
				Rate: v1alpha1.Rate{Requests: 10, Per: "1s"},
			}},
		},
	}
}

// change patches the spec of a policy.
func (w *world) change(p *v1alpha1.RateLimitPolicy, edit func(*v1alpha1.RateLimitPolicySpec)) {
	w.Helper()
	before := p.DeepCopy()
	edit(&p.Spec)
	if err := w.client.Patch(w.Context(), p, client.MergeFrom(before)); err != nil {
		w.Fatal(err)
	}
}

// read gets an object again.
func (w *world) read(o client.Object) {
	w.Helper()
	if err := w.client.Get(w.Context(), client.ObjectKeyFromObject(o), o); err != nil {
		w.Fatal(err)
	}
}

// awaitPolicy waits until a condition has a status and a message or reason that contains a
// text, for the current generation of a policy.
func (w *world) awaitPolicy(p *v1alpha1.RateLimitPolicy, condition string, status metav1.ConditionStatus, message string) {
	w.Helper()
	wait.For(w, fmt.Sprintf("%s of %s/%s is %s: %s", condition, p.Namespace, p.Name, status, message), func() error {
		if err := w.client.Get(w.Context(), client.ObjectKeyFromObject(p), p); err != nil {
			return err
		}
		c := meta.FindStatusCondition(p.Status.Conditions, condition)
		if c == nil || c.Status != status || c.ObservedGeneration != p.Generation || !strings.Contains(c.Message+" "+c.Reason, message) {
			return fmt.Errorf("generation %d has %v", p.Generation, p.Status.Conditions)
		}
		return nil
	})
}

func (w *world) awaitReady(p *v1alpha1.RateLimitPolicy) {
	w.Helper()
	w.awaitPolicy(p, v1alpha1.ConditionReady, metav1.ConditionTrue, "")
}

// never fails if check returns true within a time in which a broken manager would cause that.
func (w *world) never(what string, within time.Duration, check func() bool) {
	w.Helper()
	if happens(within, check) {
		w.Fatalf("%s happened", what)
	}
}

// happens reports whether check returns true within a time.
func happens(within time.Duration, check func() bool) bool {
	for deadline := time.NewTimer(within); ; {
		if check() {
			return true
		}
		select {
		case <-deadline.C:
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// withinASecond checks that the median is at most a second.
func (w *world) withinASecond(stalls *stall.Meter, what string, took []time.Duration) {
	w.Helper()
	usual := median(took)
	w.Logf("%s: median %s, worst of %d %s", what, usual, len(took), slices.Max(took))
	if usual > time.Second {
		stalls.Missed(w, "%s: the median is %s, want a second at most", what, usual)
	}
}

// timeChanges changes a policy several times. It returns the time from each change to
// Programmed.
func (w *world) timeChanges(p *v1alpha1.RateLimitPolicy, times int) (took []time.Duration) {
	w.Helper()
	for range times {
		w.read(p)
		start := time.Now()
		w.change(p, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Rate.Requests++ })
		w.awaitPolicy(p, v1alpha1.ConditionProgrammed, metav1.ConditionTrue, fmt.Sprintf("runs on %[1]d of %[1]d enforcers", len(w.enforcers)))
		took = append(took, time.Since(start))
		for _, e := range w.enforcers {
			if running := e.runs(client.ObjectKeyFromObject(p)); running == nil || running.Generation != p.Generation {
				w.Errorf("Programmed is True, but %s runs %v, want generation %d", e.name, running, p.Generation)
			}
		}
	}
	return took
}

func median(of []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}

// kubectl runs kubectl with all rights, and returns its output.
func (w *world) kubectl(args ...string) string {
	w.Helper()
	user, err := controlPlane.AddUser(envtest.User{Name: "admin", Groups: []string{"system:masters"}}, nil)
	if err != nil {
		w.Fatal(err)
	}
	kubectl, err := user.Kubectl()
	if err != nil {
		w.Fatal(err)
	}
	stdout, stderr, err := kubectl.Run(args...)
	if err != nil {
		message, _ := io.ReadAll(stderr)
		w.Fatalf("kubectl %s: %v: %s", strings.Join(args, " "), err, message)
	}
	text, err := io.ReadAll(stdout)
	if err != nil {
		w.Fatal(err)
	}
	return string(text)
}

func (w *world) delete(o client.Object) {
	w.Helper()
	if err := w.client.Delete(w.Context(), o); err != nil && !apierrors.IsNotFound(err) {
		w.Fatal(err)
	}
}
