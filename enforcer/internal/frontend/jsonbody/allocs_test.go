//go:build !race

package jsonbody

import (
	"runtime"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// The race detector makes sync.Pool drop items, so encoding/json and regexp would allocate here.
func TestLargeBodiesNeedLittleMemory(t *testing.T) {
	for name, c := range large(20 << 20) {
		body := []byte(c[1])
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := New(enforced("model", "messages.0.role"), request.Values{"content-type": c[0]})
		for chunk := range slices.Chunk(body, 1<<20) {
			r.Write(chunk)
		}
		r.End()
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used > 64<<10 || r.Get("model") != "m" {
			t.Errorf("%s: allocated %d bytes, and the model is %q", name, used, r.Get("model"))
		}
	}
}
