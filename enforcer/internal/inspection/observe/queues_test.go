package observe

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

func TestTheWarningAboutCallersThatCannotWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := shopPolicy("web", "request.path", "")
		p.Limits[0].Wait = &policy.Wait{UpTo: "1s"}
		o := observed(t, p)
		id := policy.LimitID(&p, &p.Limits[0])
		for _, step := range []struct {
			after  time.Duration
			denied uint64
			warned bool
		}{{0, 0, false}, {time.Second, 2, true}, {9 * time.Minute, 2, true}, {time.Minute, 2, false}, {time.Second, 3, true}} {
			time.Sleep(step.after) // in virtual time
			o.NoteQueues(map[uint64]queueing.Stats{id: {CouldNotWait: step.denied}})
			got := o.Unsupplied()
			if warned := len(got) == 1 && strings.Contains(got[0].Message, "?wait="); warned != step.warned {
				t.Errorf("%+v: the warnings are %v", step, got)
			}
		}
		load(t, o, policy.New("default", []policy.Policy{shopPolicy("web", "request.path", "")}))
		if got := o.Unsupplied(); len(got) > 0 {
			t.Errorf("without wait, the warnings are %v", got)
		}
	})
}
