package pool

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestALargeDocumentIsPublishedLessOften(t *testing.T) {
	for policies, want := range map[int]time.Duration{0: 100 * time.Millisecond, 1000: 100 * time.Millisecond, 1500: 150 * time.Millisecond, 10_000: time.Second} {
		m := poolMemory{published: &publication{document: &policy.Document{Policies: make([]policy.Policy, policies)}}}
		if got := m.publishInterval(); got != want {
			t.Errorf("with %d policies the interval is %s, want %s", policies, got, want)
		}
	}
	if got := (&poolMemory{}).publishInterval(); got != publishInterval {
		t.Errorf("before the first document the interval is %s, want %s", got, publishInterval)
	}
}
