package membership

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestConflicts(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	type sign struct {
		after  time.Duration
		report bool
	}
	tests := map[string][]sign{
		"a pod restarts with a new address": {{0, false}, {time.Second, false}, {2999 * time.Millisecond, false}},
		"two enforcers keep one name":       {{0, false}, {2 * time.Second, false}, {3 * time.Second, true}},
		"one report a minute":               {{0, false}, {3 * time.Second, true}, {50 * time.Second, false}, {63 * time.Second, true}},
		"signs a minute apart are separate": {{0, false}, {61 * time.Second, false}, {64 * time.Second, true}},
	}
	for name, signs := range tests {
		t.Run(name, func(t *testing.T) {
			var c conflicts
			for i, s := range signs {
				a, b := at(1), at(2)
				if i%2 == 1 {
					a, b = b, a // both orders occur
				}
				err := c.observe("pod-0", a, b, start.Add(s.after))
				if (err != nil) != s.report {
					t.Fatalf("after %v: %v, want a report: %v", s.after, err, s.report)
				}
				if err != nil && !strings.Contains(err.Error(), `"pod-0", at 10.0.0.1:7946 and at 10.0.0.2:7946`) {
					t.Errorf("%v: want the name and the addresses", err)
				}
			}
		})
	}
}

func TestTheNumberOfConflictsIsLimited(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	var c conflicts
	for i := range 10 * maxConflicts {
		c.observe(fmt.Sprintf("pod-%d", i), at(1), at(2), start)
	}
	if len(c.seen) > maxConflicts {
		t.Errorf("%d conflicts are tracked, want at most %d", len(c.seen), maxConflicts)
	}
	c.observe("new", at(1), at(2), start.Add(2*time.Minute))
	if len(c.seen) != 1 {
		t.Errorf("%d conflicts are tracked after two minutes, want only the new one", len(c.seen))
	}
}
