package main

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiter(t *testing.T) {
	const timeout = 50 * time.Millisecond
	for _, test := range []struct {
		name string
		do   func(*waiter, func(late bool))
		want []bool // whether each call of resume was late
	}{
		{"an answer after the pause", func(w *waiter, resume func(bool)) { w.pause(timeout, resume); w.Wake() }, []bool{false}},
		{"an answer before the pause", func(w *waiter, resume func(bool)) { w.Wake(); w.pause(timeout, resume) }, []bool{false}},
		{"no answer", func(w *waiter, resume func(bool)) { w.pause(timeout, resume); time.Sleep(2 * timeout) }, []bool{true}},
		{"an extended wait", func(w *waiter, resume func(bool)) {
			w.pause(timeout, resume)
			time.Sleep(2 * timeout)
			w.extend(timeout)
			time.Sleep(2 * timeout)
		}, []bool{true, true}},
		{"an answer after the end", func(w *waiter, resume func(bool)) { w.pause(timeout, resume); w.end(func() {}); w.Wake() }, nil},
		{"an answer to an earlier request", func(w *waiter, resume func(bool)) { w.Wake(); w.prepare(); w.pause(timeout, resume) }, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []bool
				w := &waiter{}
				test.do(w, func(late bool) { got = append(got, late) })
				synctest.Wait()
				w.end(func() {})
				if !slices.Equal(got, test.want) {
					t.Errorf("resumed %v, want %v", got, test.want)
				}
			})
		})
	}
}
