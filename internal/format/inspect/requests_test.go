package inspect_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// A rare denial and an unknown domain stay in a short list of many admitted requests.
func TestLatestGivesEachOutcomeItsShare(t *testing.T) {
	all := []inspect.Seen{{Outcome: "denied", KnownDomain: true}, {Outcome: "not_limited"}}
	for range 50 {
		all = append(all, inspect.Seen{Outcome: "admitted", KnownDomain: true})
	}
	for i := range all {
		all[i].Time = time.Unix(int64(i), 0)
	}
	for _, c := range []struct {
		most int
		want []int64 // seconds
	}{
		{0, nil}, {1, []int64{51}}, {3, []int64{0, 1, 51}}, {5, []int64{0, 1, 49, 50, 51}},
	} {
		var got []int64
		for _, s := range inspect.Latest(all, c.most) {
			got = append(got, s.Time.Unix())
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%d of %d (-want +got):\n%s", c.most, len(all), diff)
		}
	}
}
