package console

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestTheTotalOfATrial(t *testing.T) {
	trial := policy.Limit{Mode: policy.Shadow}
	stricter := policy.Limit{Mode: policy.Shadow, Rate: policy.Rate{Requests: 1}}
	named := policy.Limit{Mode: policy.Shadow, KeyVisibility: policy.KeyPlain}
	for name, c := range map[string]struct {
		event func(*changingPool) // a minute after the trial began, and a minute before the page is opened
		want  string
	}{
		"nothing changes":          {func(*changingPool) {}, "240 of 2640 in 2m0s"},
		"other numbers":            {func(p *changingPool) { p.edit(stricter) }, "120 of 1320 in 1m0s"},
		"names are shown":          {func(p *changingPool) { p.edit(named) }, "240 of 2640 in 2m0s"},
		"enforced, and tried anew": {func(p *changingPool) { p.edit(policy.Limit{}); p.edit(trial) }, "120 of 1320 in 1m0s"},
		"an enforcer joins":        {func(p *changingPool) { p.join("c") }, "300 of 3300 in 2m0s"},
		"the other restarts":       {func(p *changingPool) { p.leave("b"); p.join("b") }, "180 of 1980 in 2m0s, partial"},
		"this one restarts":        {func(p *changingPool) { p.leave("a"); p.join("a") }, "180 of 1980 in 2m0s, partial"},
		"a restart before it":      {func(p *changingPool) { p.leave("b"); p.join("b"); time.Sleep(time.Minute); p.edit(stricter) }, "120 of 1320 in 1m0s"},
		"one is missing":           {func(p *changingPool) { p.leave("b") }, "120 of 1320 in 2m0s, partial"},
		"the other has an older version": {func(p *changingPool) {
			p.change(func() { p.limit = stricter })
			p.members["a"].NotePolicies()
		}, "60 of 660 in 1m0s, partial"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &changingPool{t: t, members: map[string]*member{}}
				p.join("a", "b")
				time.Sleep(time.Minute) // of real denials
				p.edit(trial)
				time.Sleep(time.Minute)
				c.event(p)
				time.Sleep(time.Minute)
				synctest.Wait()
				l := p.members["a"].Figures(t.Context(), "").Limits[0]
				got := fmt.Sprintf("%d of %d in %v", l.LimitedTotal, l.AdmittedTotal+l.LimitedTotal, time.Since(l.Trial.Since))
				if l.Trial.Partial {
					got += ", partial"
				}
				if got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestTheRateOfALimitLeavesOutItsTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &changingPool{t: t, members: map[string]*member{}, limit: policy.Limit{Mode: policy.Shadow}}
		p.join("a", "b")
		p.members["a"].Figures(t.Context(), "")
		time.Sleep(2 * time.Second)
		p.edit(policy.Limit{})
		if f := p.members["a"].Figures(t.Context(), ""); !f.Measured || f.Limits[0].Limited != 0 {
			t.Errorf("the enforced limit denies %v a second; measured: %v", f.Limits[0].Limited, f.Measured)
		}
	})
}

func TestDenialsArePartialForFiveMinutesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &changingPool{t: t, members: map[string]*member{}}
		p.join("a", "b")
		time.Sleep(time.Minute)
		p.leave("b")
		p.join("b")
		for _, want := range []bool{true, false} {
			time.Sleep(3 * time.Minute)
			if f := p.members["b"].Figures(t.Context(), ""); f.DenialsPartial != want || f.Lost.Node != "b" {
				t.Errorf("partial: %v after the loss %+v, want %v", f.DenialsPartial, f.Lost, want)
			}
		}
	})
}
