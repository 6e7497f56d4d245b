package counts

import (
	"encoding/binary"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// count is the row that releases 0.2 and 0.3 store for a counter without a record: the usage at one
// enforcer. This release only reads it.
type count struct {
	limit     uint64
	variant   uint16
	algorithm decide.Algorithm
	at        limit.Instant // of the last change
	ends      limit.Instant // no token is left then
	tokens    float64

	// other is, for a bucket, what clients had used at all enforcers. For a sliding window, it is tokens of the window before.
	other float32
}

// countSize is the size of a key and its count, whose fields are big-endian.
const countSize = 16 + 8 + 2 + 1 + 8 + 8 + 8 + 4

// decodeCounts calls f for each count of a value without its header.
func decodeCounts(b []byte, f func(limit.Key, count)) error {
	if len(b)%countSize != 0 {
		return errDamaged
	}
	for ; len(b) > 0; b = b[countSize:] {
		f(keyOf(b), count{
			limit: binary.BigEndian.Uint64(b[16:]), variant: binary.BigEndian.Uint16(b[24:]), algorithm: decide.Algorithm(b[26]),
			at: limit.Instant(binary.BigEndian.Uint64(b[27:])), ends: limit.Instant(binary.BigEndian.Uint64(b[35:])),
			tokens: math.Float64frombits(binary.BigEndian.Uint64(b[43:])), other: math.Float32frombits(binary.BigEndian.Uint32(b[51:])),
		})
	}
	return nil
}

// left returns the tokens that count at a time before ends, under the present parameters of the limit.
func (c *count) left(p *decide.Params, now limit.Instant) limit.Amount {
	tokens := c.tokens
	now = max(now, c.at)
	switch {
	case c.algorithm != p.Algorithm():
	case c.algorithm == decide.Bucket && c.other > 0: // each enforcer subtracts its part of the refill
		tokens *= max(0, 1-float64(p.Requests())*float64(now.Sub(c.at))/float64(p.Per())/float64(c.other))
	case c.algorithm == decide.Sliding:
		per := int64(p.Per())
		windows := [...]float64{float64(c.other), tokens, 0, 0}
		before := min(int64(now)/per-int64(c.at)/per, 2)
		tokens = windows[before+1] + windows[before]*(1-float64(int64(now)%per)/float64(per))
	case p.WindowEnd(c.at) <= now:
		tokens = 0
	}
	return limit.Amount(math.Round(tokens))
}
