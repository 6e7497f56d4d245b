package stall

import (
	"fmt"
	"io"
	"strings"
)

// T is the part of testing.TB that a verdict needs.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Missed reports a missed goal of time, rate or availability. It fails the test, unless the measurement is void.
func (s Stalls) Missed(t T, format string, args ...any) {
	t.Helper()
	miss := fmt.Sprintf(format, args...)
	if s.Void() {
		t.Logf("%s", s.voidLine(miss))
		return
	}
	t.Errorf("%s; %v", miss, s)
}

// Judge is Missed for a program. It returns the missed goal, unless that is nil or the measurement is void.
func (s Stalls) Judge(out io.Writer, miss error) error {
	if miss == nil {
		return nil
	}
	if s.Void() {
		fmt.Fprintln(out, s.voidLine(miss.Error()))
		return nil
	}
	return fmt.Errorf("%w; %v", miss, s)
}

func (s Stalls) voidLine(miss string) string {
	return fmt.Sprintf("VOID: %s; %v", strings.ReplaceAll(miss, "\n", "; "), s)
}

// Excused counts the calls of a measurement that stalls explain. A check that excuses calls prints it once.
type Excused struct {
	Calls int // that stalls explain
	Of    int // all calls that the check has judged
}

// String returns the line that the soak repeats in its summary.
func (e Excused) String() string {
	return fmt.Sprintf("EXCUSED: %d of %d calls (%.2f %%) by stalls", e.Calls, e.Of, 100*e.share())
}

// Err returns a missed goal if the share of the excused calls exceeds MaxExcused.
func (e Excused) Err() error {
	if e.share() > MaxExcused {
		return fmt.Errorf("stalls would have to excuse %d of %d calls, and may excuse only %v %%", e.Calls, e.Of, 100*MaxExcused)
	}
	return nil
}

func (e Excused) share() float64 { return float64(e.Calls) / float64(max(1, e.Of)) }
