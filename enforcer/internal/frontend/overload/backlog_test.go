package overload

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestACallWaitsUntilTheBacklogIsParsed(t *testing.T) {
	const read = 1000 // bytes
	for name, c := range map[string]struct {
		gap  time.Duration // since the last data
		rest int           // bytes in the socket after the first read
		want int           // further reads that begin before the call goes on
	}{
		"a busy connection": {patience, 5 * read, 0},
		"one read":          {time.Second, 0, 1},
		"several reads":     {time.Second, 2*read - 1, 3},
		"too many":          {time.Second, 10 * maxBacklog, maxBacklog/read + 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &backlog{readAt: time.Now().Add(-c.gap)}
				rest := func() int { return c.rest }
				b.afterRead(time.Now(), read, rest)
				ctx, wentOn := context.WithCancel(t.Context())
				go func() {
					b.await(ctx)
					wentOn()
				}()
				reads := 0
				synctest.Wait()
				for ctx.Err() == nil && reads <= c.want {
					reads++
					b.beforeRead()
					b.afterRead(time.Now(), read, rest)
					synctest.Wait()
				}
				if reads != c.want {
					t.Errorf("the call has waited for %d reads, want %d", reads, c.want)
				}
				wentOn()
			})
		})
	}
}

// The process can pause between a read and the look at the clock. Then the gap shows one read before the backlog.
func TestABacklogMayBeginOneReadAfterTheGap(t *testing.T) {
	var b backlog
	now := time.Now()
	for read, want := range []bool{true, true, false} {
		b.beforeRead()
		b.afterRead(now, 100, func() int { return 0 })
		if got := b.exists.Load(); got != want {
			t.Errorf("read %d after the gap begins a backlog: %v, want %v", read+1, got, want)
		}
	}
}

func TestACallGoesOnIfTheServerStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b backlog
		began := time.Now()
		b.afterRead(began, 1, func() int { return 0 })
		b.await(t.Context())
		if took := time.Since(began); took != maxCatchUp {
			t.Errorf("it has waited for %v, want %v", took, maxCatchUp)
		}
	})
}
