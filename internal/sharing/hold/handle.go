package hold

import (
	"encoding/hex"
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
)

// MaxSlots is the highest number of slots that one request can hold.
const MaxSlots = 16

// Handle identifies everything that one request holds: a reservation, and a slot of each limit on
// requests in flight.
type Handle struct {
	ID    ID
	Slots []uint64 // the first halves of their IDs; the second half is that of ID
}

// IDs returns the IDs of all holds that the handle names: the reservation's own ID, followed by those of its slots.
func (h Handle) IDs() []ID {
	all := []ID{h.ID}
	for _, hi := range h.Slots {
		all = append(all, ID{Hi: hi, Lo: h.ID.Lo})
	}
	return all
}

// String returns the handle as text for the caller, in hexadecimal digits.
func (h Handle) String() string {
	text := limit.Key(h.ID).String()
	for _, hi := range h.Slots {
		text += fmt.Sprintf("%016x", hi)
	}
	return text
}

// ParseHandle decodes the hexadecimal text by which a caller names its holds, as written by Handle.String.
func ParseHandle(text string) (Handle, error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) < 16 || len(b)%8 != 0 || len(b) > 16+8*MaxSlots {
		return Handle{}, fmt.Errorf("%.40q is no hold: send the text that the answer to /v1/reserve has in \"hold\"", text)
	}
	var words []uint64
	for ; len(b) > 0; b = b[8:] {
		word := uint64(0)
		for _, octet := range b[:8] {
			word = word<<8 | uint64(octet)
		}
		words = append(words, word)
	}
	return Handle{ID{words[0], words[1]}, words[2:]}, nil
}
