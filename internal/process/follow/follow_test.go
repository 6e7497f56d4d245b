package follow

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAChangeIsReportedOnceItHasSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var reported []string
		content := "first"
		look := func() string {
			mu.Lock()
			defer mu.Unlock()
			return content
		}
		w := Watch(Options{Look: look, Every: time.Second, Settle: 3 * time.Second})
		go w.Run(t.Context(), func() {
			mu.Lock()
			defer mu.Unlock()
			reported = append(reported, content)
		})
		keep := func(text string, d time.Duration) { // in virtual time
			mu.Lock()
			content = text
			mu.Unlock()
			time.Sleep(d)
		}
		keep("first", 10*time.Second+time.Millisecond)
		keep("half written", 2*time.Second)
		keep("second", time.Minute)
		keep("gone for a moment", 2*time.Second)
		keep("second", time.Minute)
		w.Again()
		keep("second", time.Minute)
		mu.Lock()
		defer mu.Unlock()
		if want := []string{"second", "second"}; !slices.Equal(reported, want) {
			t.Errorf("the reports are %q, want %q", reported, want)
		}
	})
}
