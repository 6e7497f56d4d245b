package maxwait_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, "0s": 0, "1.5s": 1500 * time.Millisecond, "1h": maxwait.Longest} {
		if got, err := maxwait.Parse("wait", text); got != want || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"5", "-1s", "soon", "5s ", "9999999999h"} {
		if _, err := maxwait.Parse("wait", text); err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("wait is %q: write", text)) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("1m0.5s")
	f.Add("-1s")
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := maxwait.Parse("wait", text); d < 0 || d > maxwait.Longest || err != nil && d != 0 {
			t.Errorf("%q: %v, %v", text, d, err)
		}
	})
}

func TestIsStopping(t *testing.T) {
	if err := fmt.Errorf("enforcer a: %w", maxwait.Stopping()); !maxwait.IsStopping(err) || status.Code(err) != codes.Unavailable {
		t.Errorf("%v is not recognized", err)
	}
	for _, err := range []error{nil, io.EOF, status.Error(codes.Unavailable, "starting")} {
		if maxwait.IsStopping(err) {
			t.Errorf("%v counts as stopping", err)
		}
	}
}
