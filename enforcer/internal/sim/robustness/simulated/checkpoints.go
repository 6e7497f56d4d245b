package simulated

import (
	"log/slog"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/checkpoint"
	"github.com/sluice-dev/sluice/internal/testkit/secrettest"
)

const poolName = "default"

// startCheckpoints gives a new process its checkpoints, if the script has them.
func (n *node) startCheckpoints() {
	c := n.cluster
	n.checkpoints = nil
	if !c.script.Checkpoints || n.role == robustness.Guest {
		return
	}
	store := checkpoint.New(checkpoint.Options{
		Pool: poolName, Engine: n.process.engine.Storage(), Secrets: c.secrets, Copies: secrettest.Copies{}, Now: n.process.now, Log: slog.New(slog.DiscardHandler),
	})
	n.checkpoints = store
	var step func()
	step = func() { n.machine.After(store.Step(c.t.Context()), step) }
	n.machine.After(0, step)
}

// saveUnlessTaken saves the records of a stopping enforcer, unless others take them.
func (n *node) saveUnlessTaken(taken bool) {
	if taken {
		return
	}
	if err := n.checkpoints.SaveAll(n.cluster.t.Context(), true); err != nil {
		n.cluster.t.Errorf("%s: %v", n.name(), err)
	}
}
