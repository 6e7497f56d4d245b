package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/dbsync"
	"github.com/sluice-dev/sluice/internal/limit"
)

// starter gathers the facts by which lifecycle.Assess decides whether the enforcer may answer calls, and publishes the result.
// One goroutine uses it at a time.
type starter struct {
	e        *Enforcer
	join     *lifecycle.Join // nil until the enforcer has the time of its pool, and policies
	askedAt  limit.Instant   // see lifecycle.Facts; 0 before that phase
	progress progressLog
}

// run polls until the front ends are open or ctx ends. It then reports that to the log and to gRPC health probes.
func (s *starter) run(ctx context.Context) {
	e := s.e
	for tick := time.Tick(lifecycle.PollInterval); !e.opened.Load(); {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			s.poll()
		}
	}
	e.opts.Log.Info("ready")
	e.reporter.CheckPool()
	if e.isIncomplete() {
		e.opts.Log.Warn("started without the counts of some peers, which did not arrive in time; clients may exceed their limits until they do")
	}
	if e.engine.Records().Lacking() {
		e.opts.Log.Warn("started without the stored counts: " + dbsync.WithoutCounts)
	}
	e.reportHealth()
}

// poll advances the start, and opens the front ends if the enforcer may answer calls.
func (s *starter) poll() {
	e := s.e
	now := e.clock.Now()
	facts := s.gather(now)
	r := lifecycle.Assess(now, facts)
	if r.Phase == lifecycle.Open {
		e.hearOfCounts() // the last answer may have come just now
		r.Incomplete = r.Incomplete || e.engine.Inspector().Report().Gossip.Incomplete
	}
	if before := e.readiness.Swap(&r); r.IsNews && before.Reason != r.Reason {
		e.opts.Log.Info("not ready yet", "reason", r.Reason)
	}
	e.opened.Store(r.Phase == lifecycle.Open)
	if facts.AwaitsCopy {
		s.progress.note(now)
	}
}

// gather returns the facts. Some steps change something or begin a wait, so they run only when their phase has come.
func (s *starter) gather(now limit.Instant) (f lifecycle.Facts) {
	e := s.e
	if !e.hasAgreedTime() {
		f.ClockProblem = e.clockProblem().Error()
		return f
	}
	e.hearOfCounts() // early, so that it does not refuse the keys that it gets by joining
	f.HasPolicies = e.engine.Snapshot() != nil
	if !f.HasPolicies {
		return f
	}
	s.gatherOfPool(now, &f)
	if lifecycle.Assess(now, f).Phase != lifecycle.Restoring {
		return f
	}
	f.Restored = e.storage.restore(now)
	if !f.Restored {
		return f
	}
	f.TableProblem = e.tables.problem()
	if f.TableProblem != "" {
		return f
	}
	f.LacksAnswers = e.membership != nil && e.hasQuestions() && !e.peerData.AllAnswered()
	if f.LacksAnswers && s.askedAt == 0 {
		s.askedAt = now
	}
	f.AskedAt = s.askedAt
	f.FileProblem = e.rejectedFile()
	return f
}

// gatherOfPool adds the facts about the counts of the peers, and about the checkpoints.
func (s *starter) gatherOfPool(now limit.Instant, f *lifecycle.Facts) {
	e := s.e
	if s.join == nil {
		s.join = lifecycle.NewJoin(now)
		s.progress = progressLog{e: e, text: "copying the counts of the pool before taking calls", last: now}
	}
	handOver := lifecycle.Joining(e.engine.Driver(), e.peerData.OthersServe())
	f.AwaitsStop = s.join.AwaitsStop(now, handOver, e.peers.Stops(e.othersLeave.Load()))
	f.AwaitsCopy = s.join.AwaitsCopy(now, handOver)
	f.IsLate = s.join.IsLate(now)
	f.Joined = e.engine.Joined()
	f.CheckpointsSettled = e.checkpoints.Settled()
	if c := e.checkpoints.Report(); c != nil && c.Restoring {
		f.CheckpointProblem = c.Problem
	}
}

// isIncomplete reports whether the front ends have opened without the counts of some peers.
func (e *Enforcer) isIncomplete() bool { return e.readiness.Load().Incomplete }

// reportHealth tells gRPC health probes whether the enforcer is ready.
func (e *Enforcer) reportHealth() {
	e.healthMu.Lock()
	defer e.healthMu.Unlock()
	e.rls.SetServing(e.ready() == nil)
}

// ready returns nil if the enforcer is ready, and otherwise the reason why not. It is never
// ready before the front ends are open.
func (e *Enforcer) ready() error {
	if e.limitsHealth != nil {
		if err := e.limitsHealth(); err != nil {
			return err
		}
	}
	switch {
	case e.stopping.Load():
		return errors.New("stopping")
	case e.opened.Load():
		return nil
	}
	return errors.New(cmp.Or(e.readiness.Load().Reason, "starting"))
}
