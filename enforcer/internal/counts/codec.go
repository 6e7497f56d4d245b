package counts

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A value in the file is a checksum of 4 bytes, the number of the last write in it, and the counts. All
// numbers are big-endian.
const (
	checksumSize = 4
	headerSize   = checksumSize + 8
	countSize    = 16 + 8 + 2 + 1 + 8 + 8 + 8 + 4
)

var errChecksum = fmt.Errorf("%w: a checksum is wrong", errDamaged)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newValue(write uint64, counts int) []byte {
	b := make([]byte, checksumSize, headerSize+counts*countSize)
	return binary.BigEndian.AppendUint64(b, write)
}

func appendCount(b []byte, k limit.Key, c *Count) []byte {
	b = binary.BigEndian.AppendUint64(wire.AppendKey(b, k), c.Limit)
	b = binary.BigEndian.AppendUint16(b, c.Variant)
	b = append(b, byte(c.Algorithm))
	b = binary.BigEndian.AppendUint64(b, uint64(c.At))
	b = binary.BigEndian.AppendUint64(b, uint64(c.Ends))
	b = binary.BigEndian.AppendUint64(b, math.Float64bits(c.Tokens))
	return binary.BigEndian.AppendUint32(b, math.Float32bits(c.Other))
}

// seal sets the checksum of a complete value.
func seal(b []byte) []byte {
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[checksumSize:], castagnoli))
	return b
}

// unseal checks a value. It returns the number after the checksum, and the rest.
func unseal(b []byte) (number uint64, rest []byte, err error) {
	if len(b) < headerSize || binary.BigEndian.Uint32(b) != crc32.Checksum(b[checksumSize:], castagnoli) {
		return 0, nil, errChecksum
	}
	return binary.BigEndian.Uint64(b[checksumSize:]), b[headerSize:], nil
}

// decode calls f for each count of a value without its header.
func decode(b []byte, f func(limit.Key, Count)) error {
	if len(b)%countSize != 0 {
		return errDamaged
	}
	for ; len(b) > 0; b = b[countSize:] {
		f(limit.Key{Hi: binary.BigEndian.Uint64(b), Lo: binary.BigEndian.Uint64(b[8:])}, Count{
			Limit: binary.BigEndian.Uint64(b[16:]), Variant: binary.BigEndian.Uint16(b[24:]), Algorithm: decide.Algorithm(b[26]),
			At: limit.Instant(binary.BigEndian.Uint64(b[27:])), Ends: limit.Instant(binary.BigEndian.Uint64(b[35:])),
			Tokens: math.Float64frombits(binary.BigEndian.Uint64(b[43:])), Other: math.Float32frombits(binary.BigEndian.Uint32(b[51:])),
		})
	}
	return nil
}
