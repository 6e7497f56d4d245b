package pool

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestDocumentsRememberTheEndOfAPause(t *testing.T) {
	var last *policy.Document
	for second, want := range []int64{0, 0, 2, 2} {
		next := &policy.Document{Paused: second == 1}
		next.ResumedAt = resumedAt(last, next, time.Unix(int64(second), 0))
		if next.ResumedAt != want {
			t.Errorf("document %d has the time %d, want %d", second, next.ResumedAt, want)
		}
		last = next
	}
}
