package node

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// This file has the hand-over of the counts when an enforcer stops. Package lifecycle has its rules.

const (
	// progressInterval is the time between two lines of the log about a long hand-over.
	progressInterval = 10 * limit.Second

	// cutOffInterval is how often an enforcer checks whether the hand-over of a peer was cut off.
	cutOffInterval = 5 * time.Second
)

// progressLog tells operators that a long hand-over goes on.
type progressLog struct {
	e    *Enforcer
	text string
	last limit.Instant // of its last line, or of the start
}

func (l *progressLog) note(now limit.Instant) {
	if now.Sub(l.last) < progressInterval {
		return
	}
	l.last = now
	if costs, _ := l.e.engine.Driver().WaitingCosts(); costs > 0 {
		l.e.opts.Log.Info("waiting for open holds, whose settlements decide whether a quota or its credits pay some costs", "costs", costs)
		return
	}
	l.e.opts.Log.Info(l.text, "records", l.e.engine.Records().Len())
}

// announceLeave tells the other enforcers that this one is going to stop. From now on they own
// its counters, and it reports its usage without delay.
func (e *Enforcer) announceLeave(ctx context.Context) {
	if e.membership == nil {
		return
	}
	notice, cancel := context.WithTimeout(ctx, lifecycle.NoticeTime)
	defer cancel()
	if err := e.membership.Leave(notice); err != nil {
		e.opts.Log.Warn("the other enforcers may not know yet that this one stops", "error", err)
	}
}

// leave waits until this enforcer has handed all its counts over to the others. Then it leaves the pool.
func (e *Enforcer) leave(ctx context.Context, drainEnds time.Time) {
	if e.membership == nil || !e.hasAgreedTime() {
		return
	}
	e.beginHandOver(drainEnds).finish(ctx)
	e.saveUnlessTaken(ctx, e.engine.Driver().Left() && e.othersServe.Load())
	farewell, cancel := context.WithTimeout(context.WithoutCancel(ctx), lifecycle.FarewellTime)
	defer cancel()
	if err := e.membership.Stop(farewell); err != nil {
		e.opts.Log.Warn("the pool was not left properly; the others notice within seconds", "error", err)
	}
}

// handOver is one wait of a stopping enforcer for the others to take its counts.
type handOver struct {
	e         *Enforcer
	drainEnds time.Time
	leave     *lifecycle.Leave
	progress  progressLog
}

func (e *Enforcer) beginHandOver(drainEnds time.Time) *handOver {
	now := e.clock.Now()
	return &handOver{
		e: e, drainEnds: drainEnds, leave: lifecycle.NewLeave(now, now.Add(limit.Span(time.Until(drainEnds)))),
		progress: progressLog{e: e, text: "handing the counts over before stopping", last: now},
	}
}

// await polls a state until the wait is over, or until interrupted returns true. It returns the last state.
func (h *handOver) await(ctx context.Context, read func(engine.Driver, bool) lifecycle.HandOver, interrupted func() bool) lifecycle.HandOver {
	e := h.e
	poll := time.NewTicker(lifecycle.PollInterval)
	defer poll.Stop()
	for {
		state := read(e.engine.Driver(), e.othersServe.Load())
		if ctx.Err() != nil || interrupted() || !h.leave.Waits(e.clock.Now(), state) {
			return state
		}
		h.progress.note(e.clock.Now())
		<-poll.C
	}
}

// awaitRecords waits for the long part of the hand-over, which goes on while the enforcer answers calls.
func (h *handOver) awaitRecords(ctx context.Context, interrupted func() bool) {
	h.await(ctx, lifecycle.Draining, func() bool { return interrupted() || !h.e.othersServe.Load() || time.Now().After(h.drainEnds) })
}

// finish waits for the rest after the last call, and logs why if it has to give up.
func (h *handOver) finish(ctx context.Context) {
	state := h.await(ctx, lifecycle.Leaving, func() bool { return false })
	if costs, _ := h.e.engine.Driver().WaitingCosts(); costs > 0 {
		h.e.opts.Log.Warn("open holds still fill a quota or its credits, so some costs stay with the payer of their reservation: "+
			"choose a --drain-time, or spec.drainTime of the pool, of over a minute", "costs", costs)
		state.Done = h.e.engine.Driver().Left()
	}
	var reason string
	switch {
	case !state.OthersServe && h.e.missesEnforcer(): // with nobody to send to, the protocols report that they are done
		reason = "no other enforcer can be reached: check their CPU, and the network"
	case state.Done:
		return
	case ctx.Err() != nil:
		reason = "a server has failed"
	case !state.OthersServe:
		reason = "no other enforcer is left to take them: stop one at a time"
	case time.Now().After(h.drainEnds):
		reason = "the drain time is over: give the enforcers more CPU, or raise --drain-time, or spec.drainTime of the pool"
	default:
		reason = "another enforcer has stopped taking them: check its CPU, and the network"
	}
	h.e.opts.Log.Warn("the hand-over is cut off, so the other enforcers may lack some counts", "reason", reason)
}

// missesEnforcer reports whether a member of the pool that is not a guest is unreachable.
func (e *Enforcer) missesEnforcer() bool {
	return slices.ContainsFunc(e.engine.Driver().Members().Peers, func(m pool.Member) bool { return !m.Guest && !m.Reachable })
}

// watchCutOffs logs each stopping peer that has vanished in the middle of its hand-over, until ctx ends. A peer that is killed
// cannot log that itself.
func (e *Enforcer) watchCutOffs(ctx context.Context) {
	if e.membership == nil {
		return
	}
	var logged limit.Instant
	for tick := time.Tick(cutOffInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if at := e.engine.Records().CutOffAt(e.clock.Now()); at > logged {
			logged = at
			e.opts.Log.Warn(report.CutOffWarning, "at", at.Time())
		}
	}
}
