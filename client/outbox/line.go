package outbox

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"time"
)

// A file has a line for each item: the checksum of the rest in 8 hexadecimal digits, a space, and a
// JSON object. So a damaged place costs only its own lines, and people can read the file.

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is the JSON object of a line.
type record struct {
	Number uint64 `json:"n"`
	ID     string `json:"id"`
	Data   []byte `json:"data"`

	// Only a dead letter has these fields.
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at,omitzero"`
}

func recordOf(item *Item) record { return record{Number: item.number, ID: item.ID, Data: item.Data} }

var errDamaged = errors.New("the checksum is wrong")

// appendLine appends the line of a record.
func appendLine(b []byte, r record) []byte {
	text, _ := json.Marshal(r) // cannot fail for these types
	return fmt.Appendf(b, "%s %s\n", checksum(text), text)
}

func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// parseLine returns the record of a line. It ignores the last byte, which is normally the newline.
func parseLine(line []byte) (r record, err error) {
	sum, text, _ := bytes.Cut(line[:max(0, len(line)-1)], []byte{' '})
	if string(sum) != checksum(text) {
		return record{}, errDamaged
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

// recoverItem returns the item of a line, and the bytes that are damaged. Either may be nil. There are
// both if damage has removed the newline before an intact item.
func recoverItem(line []byte) (item *Item, damaged []byte) {
	r, err := parseLine(line)
	if err != nil {
		start := bytes.LastIndex(line, []byte(` {"n":`)) - 2*crc32.Size
		if start <= 0 {
			return nil, line
		}
		if r, err = parseLine(line[start:]); err != nil {
			return nil, line
		}
		damaged, line = line[:start], line[start:]
	}
	return &Item{ID: r.ID, Data: r.Data, number: r.Number, size: int64(len(line))}, damaged
}
