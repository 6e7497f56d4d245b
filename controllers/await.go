package controllers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

// AwaitKinds waits until the API server answers and has the kinds of Sluice, or until ctx ends.
// Without them, a manager fails at its start. Kubernetes then waits longer before each restart, for
// up to 5 minutes. Report gets every new reason for waiting.
func AwaitKinds(ctx context.Context, config *rest.Config, report func(reason string)) error {
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return err
	}
	for last := ""; ; {
		err := findKinds(ctx, client)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if reason := err.Error(); reason != last {
			last = reason
			report(reason)
		}
		select {
		case <-ctx.Done():
		case <-time.After(kube.MissingKindInterval):
		}
	}
}

// findKinds returns an error if the API server lacks a kind, or does not answer.
func findKinds(ctx context.Context, client *discovery.DiscoveryClient) error {
	const answerTime = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	version := v1alpha1.GroupVersion.String()
	list, err := client.ServerResourcesForGroupVersionWithContext(ctx, version)
	if apierrors.IsNotFound(err) {
		list = &metav1.APIResourceList{}
		err = nil
	}
	if err != nil {
		return err
	}
	var missing []string
	for _, kind := range []string{"EnforcerPool", "RateLimitPolicy"} {
		// While a CRD is being deleted, the API server creates no objects of its kind.
		if !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool {
			return r.Kind == kind && slices.Contains(r.Verbs, "create")
		}) {
			missing = append(missing, kind)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the API server has no kind %s of %s: apply config/crd", strings.Join(missing, " and "), version)
	}
	return nil
}
