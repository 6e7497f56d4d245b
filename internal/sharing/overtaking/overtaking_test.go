package overtaking_test

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/overtaking"
)

func TestTimeFor(t *testing.T) {
	const charged = limit.Instant(limit.Hour)
	bucket, bucketErr := decide.TokenBucket(5, limit.Minute, 5)
	window, windowErr := decide.FixedWindow(5, limit.Minute)
	if err := errors.Join(bucketErr, windowErr); err != nil {
		t.Fatal(err)
	}
	var latest overtaking.Latest
	latest.Note(charged)
	latest.Note(charged - 2)

	for _, c := range []struct {
		name      string
		params    *decide.Params
		now, want limit.Instant
	}{
		{"a later request", &bucket, charged + 1, charged + 1},
		{"an overtaken request", &bucket, charged - 1, charged},
		{"a much earlier time", &bucket, charged.Add(-limit.Minute), charged.Add(-limit.Minute)},
		{"a request stays in its window", &window, charged - 1, charged - 1},
	} {
		if got := latest.TimeFor(c.params, c.now); got != c.want {
			t.Errorf("%s: the time is %d, want %d", c.name, got, c.want)
		}
	}
}
