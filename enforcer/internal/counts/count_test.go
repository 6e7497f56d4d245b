package counts

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

const start = limit.Instant(1_760_000_000_000_000_000)

func must(p decide.Params, err error) *decide.Params {
	if err != nil {
		panic(err)
	}
	return &p
}

// The enforcers of a pool admit requests as one counter. The sum of their counts is what clients have used
// of it. It may be lower if an enforcer had no requests for a while, but not higher.
func TestTheSumOfAllEnforcersIsWhatThePoolHasUsed(t *testing.T) {
	for name, tc := range map[string]struct {
		params *decide.Params
		error  float64 // part of the burst
	}{
		"bucket":         {must(decide.TokenBucket(1000, limit.Hour, 1000)), .05},
		"fixed window":   {must(decide.FixedWindow(1000, limit.Hour)), 0},
		"month":          {must(decide.CalendarWindow(1000, decide.Month)), 0},
		"large month":    {must(decide.CalendarWindow(decide.MaxFixedRequests, decide.Month)), 0},
		"sliding window": {must(decide.SlidingWindow(1000, limit.Hour)), .75}, // it assumes that requests came evenly
	} {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				pause, enforcers := int64(5*limit.Minute), rapid.IntRange(1, 4).Draw(t, "enforcers")
				if rapid.Bool().Draw(t, "busy") {
					pause = int64(limit.Second)
				}
				p, now, pool, counts := tc.params, start, decide.State{}, make([]Count, enforcers)
				for range rapid.IntRange(1, 300).Draw(t, "requests") {
					now = now.Add(limit.Span(rapid.Int64Range(0, pause).Draw(t, "pause")))
					cost := limit.Amount(rapid.Int64Range(0, 100).Draw(t, "cost"))
					next, admitted := p.Take(pool, now, cost)
					if !admitted {
						continue
					}
					pool = next
					i := rapid.IntRange(0, enforcers-1).Draw(t, "enforcer")
					counts[i].add(now, &usage.Change{Params: p, Price: cost, Used: p.Used(pool, now)})
				}
				sum := 0.
				for _, c := range counts {
					sum += float64(c.Left(p, now))
				}
				used, most := float64(p.Used(pool, now)), tc.error*1000+float64(enforcers)
				regular := enforcers == 1 || pause == int64(limit.Second)
				if sum > used+most || regular && sum < used-most {
					t.Fatalf("the sum is %v, and %v tokens are used", sum, used)
				}
			})
		})
	}
}

func TestLeftAfterAPause(t *testing.T) {
	bucket := must(decide.TokenBucket(60, limit.Hour, 60))
	window, strict := must(decide.FixedWindow(60, limit.Hour)), must(decide.StrictWindow(60, limit.Hour))
	for name, tc := range map[string]struct {
		counted, now *decide.Params
		pause        limit.Span
		want         limit.Amount
	}{
		"at once":                  {bucket, bucket, 0, 30},
		"a bucket refills":         {bucket, bucket, 20 * limit.Minute, 15}, // half of the 20 tokens belong to other enforcers
		"it is full":               {bucket, bucket, limit.Hour, 0},
		"the window goes on":       {window, window, limit.Minute, 30},
		"the window has ended":     {window, window, limit.Hour, 0},
		"a strict window goes on":  {strict, strict, limit.Hour, 30},
		"its tokens have returned": {strict, strict, 62 * limit.Minute, 0},
		"the algorithm is another": {bucket, window, limit.Minute, 30},
		"the limit is gone":        {bucket, nil, limit.Minute, 30},
		"it is gone and was full":  {bucket, nil, limit.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			now, c := limit.Instant(1_760_000_400*limit.Second), Count{}
			c.add(now, &usage.Change{Params: tc.counted, Price: 30, Used: 40})
			if got := c.Left(tc.now, now.Add(tc.pause)); got != tc.want {
				t.Errorf("%d tokens, want %d", got, tc.want)
			}
		})
	}
}
