package e2e

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// verdict is a stall.T that keeps only the result.
type verdict struct{ void, failed bool }

func (*verdict) Helper()                 {}
func (v *verdict) Logf(string, ...any)   { v.void = true }
func (v *verdict) Errorf(string, ...any) { v.failed = true }

func TestTheVerdictOnFigures(t *testing.T) {
	const short, long = stall.Threshold / 2, time.Second
	for name, c := range map[string]struct {
		stalled time.Duration
		change  func(*figures)
		want    verdict
		excuses bool
	}{
		"all goals are met":            {stalled: long, change: func(*figures) {}},
		"a dip without a stall":        {change: func(f *figures) { f.least = .94 }, want: verdict{failed: true}},
		"a dip as long as a stall":     {stalled: short, change: func(f *figures) { f.least = .94 }, excuses: true},
		"a deeper dip":                 {stalled: short, change: func(f *figures) { f.least = .92 }, want: verdict{failed: true}},
		"a deep dip in a long stall":   {stalled: long, change: func(f *figures) { f.least = .5 }, want: verdict{void: true}},
		"calls fail in a short stall":  {stalled: short, change: func(f *figures) { f.failed = .001 }, want: verdict{failed: true}},
		"calls fail in a long stall":   {stalled: long, change: func(f *figures) { f.failed = .001 }, want: verdict{void: true}},
		"unsent calls in a long stall": {stalled: long, change: func(f *figures) { f.unsent = 1 }, want: verdict{void: true}},
		"a burst within the cap":       {stalled: long, change: func(f *figures) { f.above = .11 }, excuses: true},
		"a burst above the cap":        {stalled: long, change: func(f *figures) { f.above = .13 }, want: verdict{failed: true}},
		"a rate within the cap":        {stalled: long, change: func(f *figures) { f.average = 1.025 }, excuses: true},
		"a rate above the cap":         {stalled: long, change: func(f *figures) { f.average = 1.035 }, want: verdict{failed: true}},
		"a quota was reset":            {stalled: long, change: func(f *figures) { f.quota = 1.02 }, want: verdict{failed: true}},
		"usage counted twice":          {stalled: long, change: func(f *figures) { f.quota = .98 }, want: verdict{failed: true}},
		"an exact limit escaped":       {stalled: long, change: func(f *figures) { f.beyond = 1 }, want: verdict{failed: true}},
	} {
		f := figures{stalls: stall.Stalls{{To: c.stalled}}, calls: 20_000, average: 1, least: 1, last: 1, quota: 1, exact: 1}
		c.change(&f)
		var got verdict
		if excused := f.check(&got, unnoticed); got != c.want || (excused > 0) != c.excuses {
			t.Errorf("%s: the verdict is %+v with %d excused calls, want %+v", name, got, excused, c.want)
		}
	}
}
