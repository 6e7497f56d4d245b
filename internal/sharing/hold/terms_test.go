package hold

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

func TestTermsHaveTheBytesOfEarlierReleases(t *testing.T) {
	key := func(hi, lo uint64) Part { return Part{Counter: estimate.ID{Key: limit.Key{Hi: hi, Lo: lo}}} }
	charge := Part{Counter: estimate.ID{Key: limit.Key{Lo: 1}, Limit: 7}, Tokens: 5}
	for _, c := range []struct {
		parts   []Part
		terms   Terms
		earlier []Part
	}{
		{[]Part{charge}, Terms{}, []Part{charge}},
		{[]Part{charge}, Terms{StaysCharged: true}, []Part{charge, key(0, 1)}},
		{nil, Terms{Limit: 7}, []Part{key(7, 2)}},
		{[]Part{charge}, Terms{StaysCharged: true, fromQueue: true}, []Part{charge, key(0, 1), key(0, 3)}},
	} {
		want := appendParts(nil, c.earlier, Terms{})
		if got := appendParts(nil, c.parts, c.terms); !bytes.Equal(got, want) {
			t.Errorf("%+v is written as %x, want %x", c.terms, got, want)
		}
		r := reader{wire.NewReader(want)}
		if parts, terms := r.parts(); !slices.Equal(parts, c.parts) || terms != c.terms {
			t.Errorf("%+v is read as %v, %+v", c.terms, parts, terms)
		}
	}
}
