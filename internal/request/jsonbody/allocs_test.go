package jsonbody

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestLargeBodiesNeedLittleMemory(t *testing.T) {
	suite.WithoutRace(t, "sync.Pool drops objects at random")
	for name, c := range large(20 << 20) {
		body := []byte(c[1])
		var r *Reader
		used := memory.Allocated(func() {
			r = New(enforced("model", "messages.0.role"), request.Values{"content-type": c[0]})
			for chunk := range slices.Chunk(body, 1<<20) {
				r.Write(chunk)
			}
			r.End()
		})
		if used.Bytes > 64<<10 || r.Get("model") != "m" {
			t.Errorf("%s: allocated %d bytes, and the model is %q", name, used.Bytes, r.Get("model"))
		}
	}
}
