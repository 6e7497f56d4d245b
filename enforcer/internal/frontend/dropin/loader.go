package dropin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/xds"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/follow"
)

// reloadInterval is how often a Loader looks at its files, and settleTime how long they must then stay the same.
const reloadInterval, settleTime = time.Second, 50 * time.Millisecond

// Loader puts the configuration of envoyproxy/ratelimit in force.
type Loader struct {
	Files *ratelimit.Files // nil: the configuration comes from XDS
	XDS   xds.Client       // the control plane

	// AllowEmpty makes a configuration without a domain healthy.
	AllowEmpty bool

	Service *Service
	Engine  engine.Driver
	Peers   *xds.Peers // nil: the peers have another source
	Changed func()     // is called when Health may have changed
	Log     *slog.Logger

	// The last update.
	configs  []ratelimit.Config
	problems string
	warnings []string

	rejected atomic.Value // string
	empty    atomic.Bool  // the configuration in force has no domain
}

// Run follows the configuration until ctx ends.
func (l *Loader) Run(ctx context.Context) {
	if l.Files == nil {
		l.XDS.WatchConfig(ctx, l.update)
		return
	}
	load := func() {
		l.update(l.Files.Load())
		l.warn(l.Files.Warnings())
	}
	watcher := follow.Watch(follow.Options{Look: l.Files.Signature, Every: reloadInterval, Settle: settleTime})
	load()
	watcher.Run(ctx, load)
}

// Rejected returns why a part of the newest configuration is not in force, or "".
func (l *Loader) Rejected() string {
	reason, _ := l.rejected.Load().(string)
	return reason
}

// Health returns an error if the configuration leaves this replica without rules.
func (l *Loader) Health() error {
	switch {
	case l.Engine.Snapshot() == nil && l.Rejected() != "":
		return errors.New("the configuration has no usable rule: the log names the mistakes")
	case l.empty.Load() && !l.AllowEmpty:
		return errors.New("the configuration is empty: add a domain, or set HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED=false")
	}
	return nil
}

func (l *Loader) warn(warnings []string) {
	const maxLogged = 20
	if len(warnings) > 0 && !slices.Equal(warnings, l.warnings) {
		l.Log.Warn("parts of the configuration are ignored, as by envoyproxy/ratelimit", "count", len(warnings), "first", warnings[:min(len(warnings), maxLogged)])
	}
	l.warnings = warnings
}

// update puts all usable rules in force, and reports the others. A configuration with mistakes and without
// a rule changes nothing: a new replica then refuses calls, so that the failure mode of the proxy applies.
func (l *Loader) update(configs []ratelimit.Config, problems error) {
	if fmt.Sprint(problems) == l.problems && reflect.DeepEqual(configs, l.configs) {
		return
	}
	l.configs = configs
	l.problems = fmt.Sprint(problems)
	defer l.Changed()
	tree, err := l.Service.rules.Load().tree.Next(configs)
	problems = errors.Join(problems, err)
	if problems != nil && len(tree.Rules) == 0 {
		l.report("the configuration has no usable rule, so it is not in force", problems)
		return
	}
	snapshot, err := l.Service.SetTree(tree)
	l.report("a part of the configuration is unusable; all other limits are in force", errors.Join(problems, err))
	l.empty.Store(len(tree.Domains) == 0)
	l.Engine.SetPolicy(l.Service.options.Now(), snapshot)
	if l.Peers != nil {
		l.Peers.SetConfig(configs)
	}
	if len(tree.Rules) == 0 {
		l.Log.Warn("the configuration has no limit, so all requests are admitted", "healthy", l.Health() == nil)
		return
	}
	l.Log.Info("limits are in force", "domains", len(tree.Domains), "limits", len(tree.Rules))
}

// report counts an update. If it has problems, it logs them with the message.
func (l *Loader) report(message string, problems error) {
	if problems == nil {
		l.Service.metrics.loads.Inc()
		l.rejected.Store("")
		return
	}
	l.Service.metrics.failedLoads.Inc()
	l.rejected.Store(problems.Error())
	l.Log.Error(message, "error", problems)
}
