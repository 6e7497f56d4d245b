// Package panics decides what a panic does. Usually it ends the process, and Kubernetes restarts the
// enforcer. An enforcer inside another program, such as Envoy, must not end that program.
//
// Every goroutine of an enforcer begins with this line:
//
//	defer panics.Recover()
package panics

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
)

var handler atomic.Pointer[func(error)]

// OnPanic makes Recover pass each panic to f, instead of ending the process. The error includes the
// stack. Calls of f may overlap.
func OnPanic(f func(error)) { handler.Store(&f) }

// Recover ends the panic of a goroutine if OnPanic was called. Otherwise the panic goes on.
func Recover() {
	f := handler.Load()
	if f == nil {
		return
	}
	if reason := recover(); reason != nil {
		(*f)(ErrorOf(reason))
	}
}

// ErrorOf returns the error of a panic that the caller has recovered, with its stack.
func ErrorOf(reason any) error { return fmt.Errorf("panic: %v\n%s", reason, debug.Stack()) }

// Func returns f with Recover.
func Func(f func()) func() {
	return func() {
		defer Recover()
		f()
	}
}
