package engine

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

func FuzzClientHandle(f *testing.F) {
	f.Add("", uint64(1), uint8(0))
	f.Add(handleSecret("another policy").seal(limit.Key{Hi: 1}, -1), uint64(7), uint8(255))
	f.Fuzz(func(t *testing.T, foreign string, bits uint64, variant uint8) {
		secret := handleSecret("this policy")
		if _, _, ok := secret.open(foreign); ok {
			t.Errorf("%q is accepted", foreign)
		}
		want := limit.Key{Hi: bits, Lo: ^bits}
		if key, override, ok := secret.open(secret.seal(want, int(variant)-1)); !ok || key != want || override != int(variant)-1 {
			t.Errorf("got %v with override %d, valid: %v", key, override, ok)
		}
	})
}
