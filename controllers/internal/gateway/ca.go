package gateway

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/format/hook"
)

// caInterval is how soon a deleted or changed CA is restored. The manager may not watch the Secrets of other namespaces.
const caInterval = 30 * time.Second

// EnsureCA implements attach.Writer.
func (p *hookPass) EnsureCA(namespace, certificates string) attach.Problem {
	key := attach.Key{Kind: "Secret", Namespace: namespace, Name: hook.CASecretName}
	if last := p.waiting(key, certificates); last != nil {
		return last.problem
	}
	problem := p.try(key, certificates, func(ctx context.Context) error { return p.applyCA(ctx, key, certificates) })
	if problem.Reason == "" {
		p.attempts[key] = &attempt{input: certificates, delay: minHookRetry, next: p.now().Add(caInterval)}
		p.used[key] = true
	}
	return problem
}

func (p *hookPass) applyCA(ctx context.Context, key attach.Key, certificates string) error {
	secrets := p.client.Resource(corev1.SchemeGroupVersion.WithResource("secrets")).Namespace(key.Namespace)
	switch live, err := secrets.Get(ctx, key.Name, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return err
	case live.GetLabels()[attach.LabelManagedBy] != attach.Manager:
		return foreignError{fmt.Errorf("%s exists, and the manager did not create it: delete it, or give it another name", key)}
	}
	wanted := hook.CASecret(key.Namespace, certificates)
	wanted.SetLabels(map[string]string{attach.LabelManagedBy: attach.Manager})
	_, err := secrets.Apply(ctx, key.Name, wanted, metav1.ApplyOptions{FieldManager: attach.Manager, Force: true})
	return err
}
