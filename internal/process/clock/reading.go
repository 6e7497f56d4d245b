package clock

import (
	"encoding/binary"
	"errors"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A Reading has this form, with the sizes in bytes. Times are big-endian nanoseconds. Readers ignore what follows, so a later
// release can add fields there.
//
//	role 1 | time 8 | lead 8 | wall 8 | length of the name 1 | name
const (
	fixedSize = 1 + 3*8 + 1
	maxName   = 255

	// maxTime keeps the sum of two times from overflowing. It is in the year 2116.
	maxTime = 1 << 62
)

// ErrMalformed means that some bytes are not a Reading.
var ErrMalformed = errors.New("malformed reading of a clock")

// Encode returns the binary form of a Reading. It shortens a very long name.
func (r Reading) Encode() []byte {
	b := []byte{byte(r.Role)}
	for _, t := range []int64{int64(r.Time), int64(r.Lead), int64(r.Wall)} {
		b = binary.BigEndian.AppendUint64(b, uint64(min(max(0, t), maxTime-1)))
	}
	name := r.Name[:min(len(r.Name), maxName)]
	return append(append(b, byte(len(name))), name...)
}

// Decode reads what Encode has written.
func Decode(b []byte) (Reading, error) {
	if len(b) < fixedSize || len(b) < fixedSize+int(b[fixedSize-1]) || Role(b[0]) > Guest {
		return Reading{}, ErrMalformed
	}
	var times [3]uint64
	for i := range times {
		times[i] = binary.BigEndian.Uint64(b[1+8*i:])
		if times[i] >= maxTime {
			return Reading{}, ErrMalformed
		}
	}
	name := b[fixedSize:][:b[fixedSize-1]]
	return Reading{Role: Role(b[0]), Time: limit.Instant(times[0]), Lead: limit.Span(times[1]), Wall: limit.Instant(times[2]), Name: string(name)}, nil
}
