package tablesync

import (
	"encoding/binary"
	"errors"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

var errFields = errors.New("its fields are damaged: write it again with sluice.put_row")

// appendFields decodes names and values from a text[] in the binary format of PostgreSQL. It allocates once, where pgx
// would allocate for each text.
func appendFields(fields []table.Field, array []byte) ([]table.Field, error) {
	const (
		headerBytes    = 12 // the number of dimensions, flags, and the type of the elements
		dimensionBytes = 8  // its length and its first index
		lengthBytes    = 4  // before each element
	)
	if len(array) == headerBytes {
		return fields, nil
	}
	if len(array) < headerBytes+dimensionBytes || binary.BigEndian.Uint32(array) != 1 {
		return nil, errFields
	}
	text := string(array)
	for at := headerBytes + dimensionBytes; at < len(array); {
		var pair [2]string
		for i := range pair {
			at += lengthBytes
			if at > len(array) {
				return nil, errFields
			}
			length := int(int32(binary.BigEndian.Uint32(array[at-lengthBytes:]))) // -1 for NULL
			if length < 0 || length > len(array)-at {
				return nil, errFields
			}
			pair[i] = text[at : at+length]
			at += length
		}
		fields = append(fields, table.Field{Column: pair[0], Value: pair[1]})
	}
	return fields, nil
}
