package source

import (
	"context"
	"fmt"
	"log/slog"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/internal/format/configmap"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/kubewatch"
)

// ConfigMaps watches the document of one pool in the API server. Make one with
// NewConfigMaps.
type ConfigMaps struct {
	client          any
	resource        kubewatch.Resource[*corev1.ConfigMapList]
	namespace, pool string
	log             *slog.Logger

	lastDigest string // of the last document that was reported
	lastError  string // the last error that was reported
	seen       bool   // the ConfigMap with the index has existed
}

// NewConfigMaps returns a source of the document of a pool. The namespace is that of the pool.
// The client and its resource are as for kubewatch.Run.
func NewConfigMaps(client any, resource kubewatch.Resource[*corev1.ConfigMapList], namespace, pool string, log *slog.Logger) *ConfigMaps {
	return &ConfigMaps{client: client, resource: resource, namespace: namespace, pool: pool, log: log}
}

// Run calls update for every change until ctx ends. Calls do not overlap. While the API server
// is unavailable nothing changes. The watch resumes within seconds after it returns.
func (c *ConfigMaps) Run(ctx context.Context, update func(Update)) {
	kubewatch.Run(ctx, "document of "+c.namespace+"/"+c.pool, c.client, c.resource, configmap.Selector(c.pool).String(),
		func(all []corev1.ConfigMap) { c.check(all, update) })
}

// check reports the document in some ConfigMaps if it is new.
func (c *ConfigMaps) check(all []corev1.ConfigMap, update func(Update)) {
	index, chunks := configmap.Find(c.pool, all)
	if index == nil && !c.seen {
		c.log.Info("the pool has no document yet; waiting for the manager to publish one", "namespace", c.namespace, "pool", c.pool)
		return
	}
	c.seen = true
	document, digest, err := c.document(index, chunks)
	switch {
	case err != nil && err.Error() != c.lastError:
		c.lastError = err.Error()
		c.lastDigest = ""
		update(Update{Err: err})
	case err == nil && digest != c.lastDigest:
		c.lastError = ""
		c.lastDigest = digest
		update(Update{Document: document})
	}
}

// document returns the document that the index names, and its digest. The document is nil if
// its digest has not changed.
func (c *ConfigMaps) document(index *corev1.ConfigMap, chunks []corev1.ConfigMap) (*policy.Document, string, error) {
	if index == nil {
		return nil, "", fmt.Errorf("configmap %s/%s was deleted; the last policies stay in force", c.namespace, configmap.IndexName(c.pool))
	}
	encoded, digest, err := configmap.Assemble(index, chunks)
	if err != nil {
		return nil, "", err
	}
	if digest == c.lastDigest {
		return nil, digest, nil
	}
	document, err := policy.Decode(encoded)
	if err != nil {
		return nil, "", fmt.Errorf("configmap %s/%s: %w", c.namespace, index.Name, err)
	}
	return document, digest, nil
}
