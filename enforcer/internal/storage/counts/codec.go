package counts

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A value in a file is a checksum of 4 bytes, the number of the last write in it, and rows. All numbers are big-endian.
const (
	checksumSize = 4
	headerSize   = checksumSize + 8
)

var errChecksum = fmt.Errorf("%w: a checksum is wrong", errDamaged)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newValue(write uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, checksumSize, headerSize), write)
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

// keyOf returns the key with which b begins.
func keyOf(b []byte) limit.Key {
	return limit.Key{Hi: binary.BigEndian.Uint64(b), Lo: binary.BigEndian.Uint64(b[8:])}
}

// position says which writes a file has.
type position struct {
	last  uint64            // number of the last write
	parts [partCount]uint64 // number of the last write in each part
	used  bool              // it has any rows, even ended ones
}

// readLog calls load for the parts of a file, and then for the entries of its log, each without its header. Wanted tells
// the parts for which the value is not outdated. After errDamaged, load has got all that was readable.
func readLog(f file, in logBuckets, load func(value []byte, wanted func(part int) bool) error) (at position, err error) {
	var damage error
	read := func(value []byte, wanted func(write uint64, part int) bool) uint64 {
		write, rest, err := unseal(value)
		at.used = at.used || len(rest) > 0
		if err == nil {
			err = load(rest, func(part int) bool { return wanted(write, part) })
		}
		at.last = max(at.last, write)
		damage = cmp.Or(damage, err)
		return write
	}
	partsErr := f.each(in.parts, func(key, value []byte) {
		if len(key) != 1 {
			damage = errDamaged
			return
		}
		at.parts[key[0]] = read(value, func(uint64, int) bool { return true })
	})
	logErr := f.each(in.log, func(key, value []byte) {
		if write := read(value, func(write uint64, part int) bool { return write > at.parts[part] }); len(key) != 8 || binary.BigEndian.Uint64(key) != write {
			damage = cmp.Or(damage, errDamaged)
		}
	})
	return at, cmp.Or(partsErr, logErr, damage)
}
