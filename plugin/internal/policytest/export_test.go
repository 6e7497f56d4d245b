package policytest

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// AdmitsAfterChange repeats a request until it is denied, changes the policies, and reports whether it is admitted again.
func AdmitsAfterChange(t *testing.T, old, next *policy.Snapshot, r *testfile.Request) bool {
	t.Helper()
	start := time.Date(2029, 1, 20, 12, 10, 5, 0, time.UTC)
	n, err := newNode(old, limit.Instant(start.UnixNano()))
	if err != nil {
		t.Fatal(err)
	}
	defer n.close()
	admits := func() bool {
		if err := n.advance(n.now.Add(100 * limit.Millisecond)); err != nil {
			t.Fatal(err)
		}
		x, err := n.send(r, &testfile.Response{Status: 200, After: time.Minute}) // it keeps its slot
		if err != nil {
			t.Fatal(err)
		}
		return x.ans.Outcome != request.Denied
	}
	for sent := 0; admits(); sent++ {
		if sent > 100 {
			t.Fatal("the old policies never deny the request")
		}
	}
	n.engine.Driver().SetPolicy(n.now, next)
	return admits()
}
