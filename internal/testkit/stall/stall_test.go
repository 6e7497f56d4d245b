package stall

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// recorder is a T that keeps what it is told.
type recorder struct{ logs, errors string }

func (*recorder) Helper()                             {}
func (r *recorder) Logf(format string, args ...any)   { r.logs += fmt.Sprintf(format, args...) }
func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestAMissFailsUnlessStallsExceedTheThreshold(t *testing.T) {
	for name, tc := range map[string]struct {
		stalls Stalls
		void   bool
	}{
		"no stall":                     {},
		"a stall of the threshold":     {stalls: Stalls{{0, Threshold}}},
		"a longer stall":               {stalls: Stalls{{0, Threshold + 1}}, void: true},
		"short stalls in one window":   {stalls: Stalls{{0, Threshold}, {Window - 1, Window + Threshold/2}}, void: true},
		"the same stalls, further off": {stalls: Stalls{{0, Threshold}, {Window, Window + Threshold/2}}},
		"a late stall":                 {stalls: Stalls{{0, 20 * ms}, {time.Minute, time.Hour}}, void: true},
	} {
		t.Run(name, func(t *testing.T) {
			var test recorder
			tc.stalls.Missed(&test, "%d calls are late", 3)
			if strings.HasPrefix(test.logs, "VOID: 3 calls are late") != tc.void || (test.errors == "") != tc.void {
				t.Errorf("a test logs %q and fails with %q, want void to be %v", test.logs, test.errors, tc.void)
			}

			var out strings.Builder
			if err := tc.stalls.Judge(&out, nil); err != nil || out.Len() > 0 {
				t.Errorf("a program that meets its goal prints %q and fails with %v", &out, err)
			}
			miss := errors.New("3 calls are late")
			err := tc.stalls.Judge(&out, miss)
			if strings.HasPrefix(out.String(), "VOID: 3 calls are late") != tc.void || errors.Is(err, miss) == tc.void {
				t.Errorf("a program prints %q and fails with %v, want void to be %v", &out, err, tc.void)
			}
		})
	}
}

func TestExcusedCallsHaveACap(t *testing.T) {
	atCap := Excused{Calls: 480, Of: 48_000}
	if got, want := atCap.String(), "EXCUSED: 480 of 48000 calls (1.00 %) by stalls"; got != want {
		t.Errorf("the line is %q, want %q", got, want)
	}
	if err := atCap.Err(); err != nil {
		t.Errorf("at the cap: %v", err)
	}
	if (Excused{Calls: 481, Of: 48_000}).Err() == nil {
		t.Error("one call above the cap is excused")
	}
}

func TestProbesMergeTheirStalls(t *testing.T) {
	p := &probes{woke: make([]time.Duration, 2)}
	p.wake(0, 5*ms)
	p.wake(1, 10*ms)
	p.wake(1, 40*ms)
	p.wake(0, 45*ms)
	p.wake(1, 50*ms)
	p.wake(0, 50*ms)
	if got, want := p.until(55*ms), (Stalls{{5 * ms, 45 * ms}}); !slices.Equal(got, want) {
		t.Errorf("the stalls are %#v, want %#v", got, want)
	}
	if got, want := p.until(90*ms), (Stalls{{5 * ms, 45 * ms}, {50 * ms, 90 * ms}}); !slices.Equal(got, want) {
		t.Errorf("before the probes wake again, the stalls are %#v, want %#v", got, want)
	}
}
