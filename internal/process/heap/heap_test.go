package heap

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestFollowSetsWhatIsAnotherByMoreThanAPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wanted := []int64{100, 110, 90, 111, 99, 98}
		var set []int64
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(wanted))*lookEvery-lookEvery/2)
		defer cancel()
		looks := 0
		Follow(ctx, 10, func(use Use) int64 {
			if use.Scanned < 0 || use.Scanned > use.Live {
				t.Errorf("%+v is in use", use)
			}
			looks++
			return wanted[looks-1]
		}, func(v int64) { set = append(set, v) })
		if want := []int64{100, 111, 98}; looks != len(wanted) || !slices.Equal(set, want) {
			t.Errorf("%d looks set %v, want %d and %v", looks, set, len(wanted), want)
		}
	})
}

func TestMemoryWithoutPointersIsNotScanned(t *testing.T) {
	const size = 32 << 20
	plain := make([]byte, 4*size)
	pointers := make([]*byte, size/8)
	var m scanMeter
	m.start()
	defer m.stopped.Store(true)
	wait.Until(t, "a collection", func() bool {
		runtime.GC()
		return m.bytes.Load() > 0
	})
	if got := m.bytes.Load(); got < size || got > 2*size {
		t.Errorf("%d bytes are scanned, want about %d", got, size)
	}
	runtime.KeepAlive(plain)
	runtime.KeepAlive(pointers)
}

func TestAnAllocationCountsOnlyInTheNextLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 32 << 20
		ctx, cancel := context.WithTimeout(t.Context(), 5*lookEvery/2)
		defer cancel()
		var block []byte
		var blocks []int64
		Follow(ctx, 10, func(use Use) int64 {
			if block == nil {
				block = make([]byte, size)
			}
			blocks = append(blocks, use.Allocated/size)
			return 0
		}, func(int64) {})
		if want := []int64{0, 1, 0}; !slices.Equal(blocks, want) {
			t.Errorf("the looks found %v new blocks, want %v", blocks, want)
		}
	})
}
