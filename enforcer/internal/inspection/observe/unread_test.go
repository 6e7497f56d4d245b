package observe

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheWarningAboutUnreadUsageNamesSeveralPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := shopPolicy("web", "''", "usage.total")
		p.Usage = policy.Auto
		o := observed(t, p)
		id := policy.LimitID(&p, &p.Limits[0])
		note := o.UnreadUsage("ext_proc")
		expect := func(paths string) {
			t.Helper()
			if got := o.Unsupplied(); len(got) != 1 || !strings.Contains(got[0].Message, " to "+paths+" had ") {
				t.Errorf("the warnings are %v, want one for %s", got, paths)
			}
		}
		note(id, "/speech")
		time.Sleep(6 * time.Minute) // in virtual time
		for i := range 100 {
			note(id, fmt.Sprintf("/v1/videos/video_%020d/remix", i))
		}
		expect(`"/speech", "/v1/videos/*/remix"`)
		time.Sleep(6 * time.Minute)
		expect(`"/v1/videos/*/remix"`)
		time.Sleep(6 * time.Minute)
		if got := o.Unsupplied(); len(got) > 0 {
			t.Errorf("after ten minutes, the warnings are %v", got)
		}
		for i := range 100 {
			note(id, fmt.Sprint("/", i))
		}
		expect(`"/0", "/1", "/2", "/3", "/4", "/5", "/6", "/7" and maybe more paths`)
	})
}
