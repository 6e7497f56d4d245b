package node

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/checkpoint"
	"github.com/sluice-dev/sluice/internal/process/kubeclient"
)

// openCheckpoints prepares the checkpoints in Secrets. An enforcer with storage needs them only while that is new.
func (e *Enforcer) openCheckpoints() error {
	o := &e.opts
	if !o.Checkpoints || e.storage.wasUsed() || e.engine.Records().Len() > 0 {
		return nil
	}
	config := rest.CopyConfig(e.restConfig)
	config.QPS = -1 // package checkpoint has its own budget
	config.GroupVersion = &corev1.SchemeGroupVersion
	config.ContentType = runtime.ContentTypeProtobuf
	client, err := kubeclient.New(config)
	if err != nil {
		return fmt.Errorf("--kubeconfig %s: %w", o.Kubeconfig, err)
	}
	e.checkpoints = checkpoint.New(checkpoint.Options{
		Pool: o.PoolName, Engine: e.engine.Storage(), Secrets: client.Secrets(o.PoolNamespace), Copies: journalCopies{e.cache},
		Now: e.clock.Now, Log: o.Log, OnlyRestores: e.storage != nil,
	})
	return nil
}

// saveUnlessTaken saves the newest usage of a stopping enforcer, unless others take it.
func (e *Enforcer) saveUnlessTaken(ctx context.Context, taken bool) {
	if taken {
		return
	}
	if err := e.checkpoints.SaveAll(context.WithoutCancel(ctx), true); err != nil {
		e.opts.Log.Warn("the newest usage is not in the Secrets, so clients may get it back", "error", err)
	}
}

// journalCopies implements checkpoint.Copies.
type journalCopies struct{ journal *journal.Journal }

func (c journalCopies) Save(name string, file []byte) { c.journal.Save(journal.Record(name), file) }

func (c journalCopies) Load(name string) ([]byte, error) { return c.journal.Load(journal.Record(name)) }
