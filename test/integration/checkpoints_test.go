package integration

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/plugin"
)

// savingPool has real enforcers with checkpoints, the rights that the manager grants, and a quota of 100.
type savingPool struct {
	*pool
	epool  *v1alpha1.EnforcerPool
	policy *v1alpha1.RateLimitPolicy
}

func newSavingPool(t *testing.T) savingPool {
	w := newEmptyWorld(t)
	p := savingPool{epool: w.createPool("default"), pool: newPool(w, 3)}
	p.stopAll() // before the manager sees them, or it reports their counts as lost
	for _, m := range p.members {
		m.options.Checkpoints = true
	}
	w.startManagerAs(w.managerUser(), false, controllers.Options{Discover: func(string, string) discovery.Source { return p.admins() }})
	p.policy = w.newPolicy(w.shop, "storefront", "storefront", byKey)
	p.policy.Spec.Limits[0].Rate = v1alpha1.Rate{Requests: 100, Per: "8760h"}
	w.create(p.policy)
	p.awaitSecrets()
	p.startAll()
	w.awaitReady(p.policy)
	return p
}

func (p savingPool) stopAll() {
	var stops sync.WaitGroup
	for _, m := range p.members {
		stops.Go(m.stop)
	}
	stops.Wait()
}

func (p savingPool) startAll() {
	p.w.Helper()
	for i := range p.members {
		p.start(i)
	}
	for i := range p.members {
		p.awaitReady(i)
	}
}

func (p savingPool) run(c plugin.Command) {
	p.w.Helper()
	o := plugin.Options{Namespace: p.w.shop, Out: io.Discard, Err: io.Discard}
	for _, m := range p.members {
		o.Enforcers = append(o.Enforcers, "http://"+m.options.AdminListen)
	}
	p.w.must(plugin.Run(p.w.Context(), o, c))
}

func (p savingPool) secrets() []corev1.Secret {
	var list corev1.SecretList
	p.w.must(p.w.client.List(p.w.Context(), &list, client.InNamespace(p.w.operator), client.MatchingFields{"type": "sluice.dev/usage"}))
	return list.Items
}

func (p savingPool) awaitSecrets() {
	p.w.Helper()
	wait.For(p.w, "all Secrets for the usage", func() error {
		if got := len(p.secrets()); got != v1alpha1.UsageSecrets {
			return fmt.Errorf("there are %d", got)
		}
		return nil
	})
}

// crashAll restarts all enforcers with the Secrets of this moment, and so without their last save.
func (p savingPool) crashAll() {
	p.w.Helper()
	before := p.secrets()
	p.stopAll()
	for _, secret := range before {
		secret.ResourceVersion = ""
		p.w.must(p.w.client.Update(p.w.Context(), &secret))
	}
	p.startAll()
}

func (p savingPool) wantLeft(when, client string, want int64) {
	p.w.Helper()
	for i := range p.members {
		if err := p.remains(i, client, want); err != nil {
			p.w.Errorf("%s, at enforcer %d: %v", when, i, err)
		}
	}
}

func (w *world) awaitPoolWarning(pool *v1alpha1.EnforcerPool, reason, part string) {
	w.Helper()
	wait.For(w, "the warning "+reason, func() error {
		w.read(pool)
		c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionWarning)
		if c == nil || c.Reason != reason || !strings.Contains(c.Message, part) {
			return fmt.Errorf("the warning is %+v", c)
		}
		return nil
	})
}

func TestUsageOutlivesAllEnforcers(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := newSavingPool(t)
	if code, _ := p.check(0, "alice", 100); code != http.StatusOK {
		t.Fatalf("the first request gets %d", code)
	}
	p.stopAll()
	p.startAll()
	p.wantLeft("after a stop", "alice", 0)
	p.w.change(p.policy, func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].Refunds = "Allow" })
	p.w.awaitReady(p.policy) // so the manager has seen the new enforcers
	p.w.read(p.epool)
	if c := meta.FindStatusCondition(p.epool.Status.Conditions, v1alpha1.ConditionWarning); c != nil || p.epool.Status.Advice != nil {
		t.Errorf("the pool has the warning %+v, and the advice %+v", c, p.epool.Status.Advice)
	}

	file := filepath.Join(t.TempDir(), "usage.backup")
	p.run(plugin.Backup{File: file})
	p.run(plugin.Keys{Policy: "storefront", Limit: "per-client", Key: []string{"alice"}, Reset: true})
	p.crashAll()
	p.wantLeft("after a reset and a crash", "alice", 100)

	p.stopAll()
	for _, secret := range p.secrets() {
		p.w.delete(&secret)
	}
	p.startAll()
	p.w.awaitPoolWarning(p.epool, v1alpha1.ReasonCountsLost, "check that nothing deletes the Secrets default-usage-*")
	p.awaitSecrets()
	p.check(0, "bob", 100)
	p.run(plugin.Restore{File: file, Replace: true})
	p.crashAll()
	p.wantLeft("after a restore and a crash", "alice", 0)
	p.wantLeft("after a restore and a crash", "bob", 100)

	p.stopAll()
	for _, m := range p.members {
		m.options.Storage = t.TempDir()
	}
	p.startAll()
	p.wantLeft("with new volumes", "alice", 0)
	p.stopAll()
	for _, secret := range p.secrets() {
		p.w.delete(&secret)
	}
	p.startAll()
	p.wantLeft("with those volumes, and without the Secrets", "alice", 0)
}

func TestAPoolRunsAndWarnsIfItCannotSave(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := newSavingPool(t)
	w := p.w
	for _, secret := range p.secrets() {
		w.must(w.client.Patch(w.Context(), &secret, client.RawPatch("application/merge-patch+json", []byte(`{"immutable": true}`))))
	}
	p.check(0, "alice", 100)
	w.awaitPoolWarning(p.epool, v1alpha1.ReasonCheckpointsFailed, "give the pool volumes")
	p.wantLeft("while saves fail", "alice", 0)

	for _, secret := range p.secrets() { // the manager replaces them
		w.delete(&secret)
	}
	wait.For(w, "the end of the warning", func() error {
		w.read(p.epool)
		if c := meta.FindStatusCondition(p.epool.Status.Conditions, v1alpha1.ConditionWarning); c != nil {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
}

func TestAQuotaOnSecretsDoesNotStopThePool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	three := corev1.ResourceList{"count/secrets": resource.MustParse("3")}
	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "few"}, Spec: corev1.ResourceQuotaSpec{Hard: three}}
	w.create(quota)
	quota.Status = corev1.ResourceQuotaStatus{Hard: three, Used: corev1.ResourceList{"count/secrets": resource.MustParse("0")}}
	w.must(w.client.Status().Update(w.Context(), quota))
	w.startManagerInCluster(controllers.Options{})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{})
	w.awaitPoolWarning(pool, v1alpha1.ReasonCheckpointsFailed, "exceeded quota")
	if len(w.keyring()) == 0 {
		t.Error("the pool has no gossip key")
	}
}
