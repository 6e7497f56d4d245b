package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// judgeChanges stops at a change after which the limits do not return, because the next one needs them.
func (j *judge) judgeChanges(ctx context.Context) error {
	before := j.plan.start
	for _, c := range j.plan.changes {
		holds, err := j.judgeChange(ctx, before, c)
		if err != nil || !holds {
			return err
		}
		before = c.after
	}
	return nil
}

func (j *judge) judgeChange(ctx context.Context, before layout, c change) (bool, error) {
	if c.after.merged != before.merged {
		return j.changeClass(ctx, c)
	}
	return j.changeListeners(ctx, before, c)
}

// changeClass moves the traffic to another Envoy, so there is no listener to watch meanwhile.
func (j *judge) changeClass(ctx context.Context, c change) (bool, error) {
	if err := j.put(ctx, j.plan.classObjects(c.after.merged)...); err != nil {
		return false, err
	}
	if err := j.awaitLayout(ctx, c.after, "/probe"); err != nil {
		return false, err
	}
	unlimited := j.awaitLimits(ctx, c.after)
	j.judgeLayout(ctx, c.after, c.label, unlimited)
	return unlimited == nil, nil
}

// changeListeners applies a change while a client at its limit keeps asking.
func (j *judge) changeListeners(ctx context.Context, before layout, c change) (bool, error) {
	w := j.startWatch(before, c.after)
	whileStopped, err := j.applyChange(ctx, before, c)
	if err != nil {
		w.stop()
		return false, err
	}
	unlimited := j.awaitLimits(ctx, c.after)
	seen := w.stop()
	j.tally.addEscapes(j.bed.names+" names: "+c.label, seen)

	var escaped error
	unforeseeable := c.newName && j.bed.names == defaultNames
	if seen.Escaped > 0 && !unforeseeable {
		escaped = fmt.Errorf("the limit must hold throughout, but %d of %d requests escaped; the listeners were %s",
			seen.Escaped, seen.Sent, listenerNames(before.gateways[c.gateway]))
	}
	j.judgeLayout(ctx, c.after, c.label, errors.Join(unlimited, whileStopped.problem, escaped))
	return unlimited == nil, nil
}

// applyChange returns when Envoy has the change. If the manager is stopped for it, the counts are checked before it continues.
func (j *judge) applyChange(ctx context.Context, before layout, c change) (result outcome, err error) {
	if c.stopsManager {
		if err := syscall.Kill(j.bed.manager, syscall.SIGSTOP); err != nil {
			return result, err
		}
		defer func() {
			err = errors.Join(err, syscall.Kill(j.bed.manager, syscall.SIGCONT))
		}()
	}
	g := c.after.gateways[c.gateway]
	if err := j.writeListeners(ctx, before.gateways[c.gateway], g); err != nil {
		return result, err
	}
	// A client cannot see a new name or order. A route that is written later shows that Envoy has the change.
	marker := "/" + j.unique("marker")
	if err := j.put(ctx, g.route(g.probe+"-marker", rule(ruleName, marker))); err != nil {
		return result, err
	}
	if err := j.awaitGateway(ctx, c.after, g, marker); err != nil {
		return result, err
	}
	if c.stopsManager {
		if err := j.checkCounts(c.after); err != nil {
			result.problem = fmt.Errorf("while the manager is stopped: %w", err)
		}
	}
	return result, nil
}

// outcome keeps a fault of Sluice apart from an error of the bed.
type outcome struct{ problem error }

// writeListeners writes the Gateway, and those of its Secrets that change.
func (j *judge) writeListeners(ctx context.Context, before, after gateway) error {
	for _, l := range after.listeners {
		var err error
		if l.lacksSecret {
			err = j.api.remove(ctx, secret(after.namespace, l.secret, nil))
		} else if !before.serves(l.hostname) {
			err = j.putCertificate(ctx, after, l)
		}
		if err != nil {
			return err
		}
	}
	return j.put(ctx, after.object())
}

func (g gateway) serves(hostname string) bool {
	return slices.ContainsFunc(g.working(), func(l listener) bool { return l.hostname == hostname })
}

func listenerNames(g gateway) []string {
	var names []string
	for _, l := range g.working() {
		names = append(names, fmt.Sprintf("%s:%d", l.name, l.port))
	}
	return names
}
