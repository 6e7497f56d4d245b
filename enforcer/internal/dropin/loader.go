package dropin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/xds"
	"github.com/sluice-dev/sluice/internal/ratelimit"
)

// reloadInterval is how often a Loader reads its files.
const reloadInterval = time.Second

// Loader puts the configuration of envoyproxy/ratelimit in force.
type Loader struct {
	Path string     // a file or folder with the configuration; "": it comes from XDS
	XDS  xds.Client // the control plane

	Service *Service
	Engine  *engine.Engine
	Peers   *xds.Peers // nil: the peers have another source
	Log     *slog.Logger

	configs  []ratelimit.Config // in force
	problems string             // of their source
	rejected atomic.Value       // string
}

// Run follows the configuration until ctx ends.
func (l *Loader) Run(ctx context.Context) {
	if l.Path == "" {
		l.XDS.WatchConfig(ctx, l.update)
		return
	}
	files := ratelimit.Files{Path: l.Path}
	for {
		l.update(files.Load())
		select {
		case <-ctx.Done():
			return
		case <-time.After(reloadInterval):
		}
	}
}

// Rejected returns why a part of the newest configuration is not in force, or "".
func (l *Loader) Rejected() string {
	reason, _ := l.rejected.Load().(string)
	return reason
}

// update puts all usable rules in force, and reports the others.
func (l *Loader) update(configs []ratelimit.Config, problems error) {
	if l.Engine.Snapshot() != nil && reflect.DeepEqual(configs, l.configs) && fmt.Sprint(problems) == l.problems {
		return
	}
	l.configs, l.problems = configs, fmt.Sprint(problems)
	tree, err := ratelimit.Build(configs)
	rejected := ""
	if err := errors.Join(problems, err); err != nil {
		rejected = err.Error()
		l.Log.Error("a part of the configuration is unusable; all other limits are in force", "error", err)
	}
	l.rejected.Store(rejected)
	l.Engine.SetPolicy(l.Service.options.Now(), l.Service.SetTree(tree))
	if l.Peers != nil {
		l.Peers.SetConfig(configs)
	}
	if len(tree.Rules) == 0 {
		l.Log.Warn("the configuration has no limit, so all requests are admitted")
		return
	}
	l.Log.Info("limits are in force", "domains", len(tree.Domains), "limits", len(tree.Rules))
}
