package lifecycle

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func TestWhetherAnEnforcerMayAnswer(t *testing.T) {
	const now = limit.Instant(limit.Hour)
	for name, c := range map[string]struct {
		change func(*Facts)
		want   Readiness // with the beginning of the reason
	}{
		"nothing is missing": {func(*Facts) {}, Readiness{Phase: Open}},
		"a wrong clock":      {func(f *Facts) { f.ClockProblem = "ahead" }, Readiness{Phase: ComparingClocks, Reason: "ahead"}},
		"no policies":        {func(f *Facts) { f.HasPolicies = false }, Readiness{Phase: AwaitingPolicies, Reason: "this enforcer has no policy"}},
		"no policies for a long time": {
			func(f *Facts) { *f = Facts{IsLate: true} },
			Readiness{Phase: AwaitingPolicies, Reason: "this enforcer has no policy"},
		},
		"not joined": {func(f *Facts) { f.Joined = false }, Readiness{Phase: AwaitingCounts, Reason: "waiting for the counts"}},
		"peers that never answer": {
			func(f *Facts) {
				f.Joined = false
				f.IsLate = true
			},
			Readiness{Phase: Open, Incomplete: true},
		},
		"unreadable checkpoints, however late it is": {
			func(f *Facts) {
				f.CheckpointsSettled = false
				f.CheckpointProblem = "forbidden"
				f.IsLate = true
			},
			Readiness{Phase: AwaitingCounts, Reason: "cannot read the saved usage: forbidden"},
		},
		"unread storage":  {func(f *Facts) { f.Restored = false }, Readiness{Phase: Restoring, Reason: "waiting for the counts"}},
		"a missing table": {func(f *Facts) { f.TableProblem = "loading" }, Readiness{Phase: AwaitingTables, Reason: "loading", IsNews: true}},
		"an open question": {
			func(f *Facts) {
				f.LacksAnswers = true
				f.AskedAt = now.Add(-answerTime)
			},
			Readiness{Phase: AskingPeers, Reason: "waiting for the counts"},
		},
		"a question that no peer answers": {
			func(f *Facts) {
				f.LacksAnswers = true
				f.AskedAt = now.Add(-answerTime - 1)
			},
			Readiness{Phase: Open},
		},
		"a rejected file": {func(f *Facts) { f.FileProblem = "rejected" }, Readiness{Phase: RejectedFile, Reason: "rejected", IsNews: true}},
		"a short copy":    {func(f *Facts) { f.AwaitsCopy = true }, Readiness{Phase: HandingOver, Reason: "waiting for the counts"}},
		"a long copy": {
			func(f *Facts) {
				f.AwaitsCopy = true
				f.IsLate = true
			},
			Readiness{Phase: HandingOver, Reason: "waiting for the counts", IsSlow: true},
		},
		"a peer stops": {func(f *Facts) { f.AwaitsStop = true }, Readiness{Phase: HandingOver, Reason: "waiting until a stopping", IsNews: true, IsSlow: true}},
		"it restores while a peer stops": {
			func(f *Facts) {
				f.AwaitsStop = true
				f.Restored = false
			},
			Readiness{Phase: Restoring, Reason: "waiting until a stopping", IsNews: true, IsSlow: true},
		},
	} {
		f := Facts{HasPolicies: true, Joined: true, CheckpointsSettled: true, Restored: true}
		c.change(&f)
		got := Assess(now, f)
		if c.want.Reason != "" && strings.HasPrefix(got.Reason, c.want.Reason) {
			got.Reason = c.want.Reason
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
