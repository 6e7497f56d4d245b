package panics_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// The order of the steps matters: OnPanic is for the whole process.
func TestPanics(t *testing.T) {
	caught := func() (reason any) {
		defer func() { reason = recover() }()
		panics.Func(func() { panic("first") })()
		return nil
	}()
	if caught != "first" {
		t.Errorf("without OnPanic, the panic ended: got %v", caught)
	}

	var got []error
	panics.OnPanic(func(err error) { got = append(got, err) })
	var all sync.WaitGroup
	all.Go(panics.Func(func() { panic("second") }))
	all.Wait()
	if len(got) != 1 || !strings.Contains(got[0].Error(), "panic: second") || !strings.Contains(got[0].Error(), "panics_test.go") {
		t.Errorf("OnPanic got %v, want the panic with its stack", got)
	}
	panics.Func(func() {})()
	if len(got) != 1 {
		t.Errorf("OnPanic got %v for a function that returned", got[1:])
	}
}
