package call

import (
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// storedResponseHold is the signed part of a handle with one response hold. Later releases must read it.
const storedResponseHold = "00" + "00000000000000000000000000000000" + "01" + "0300" + "0000000000000008" + "0000000000000009" + "ac02"

func TestAStoredHandleHasItsResponseHold(t *testing.T) {
	b, _ := hex.DecodeString(storedResponseHold)
	want := []engine.ResponseHold{{ID: hold.ID{Hi: 8, Lo: 2}, LimitID: 9, Estimate: 300, Descriptor: 2}}
	if holds, err := parseSigned(hold.Handle{ID: hold.ID{Hi: 1, Lo: 2}}, b); err != nil || !reflect.DeepEqual(holds.responses, want) {
		t.Errorf("got %+v (%v), want %+v", holds.responses, err, want)
	}
	if _, err := record.ParseTickets(b[1:]); err == nil {
		t.Error("an earlier release would accept the handle")
	}
}

func FuzzParseSigned(f *testing.F) {
	b, _ := hex.DecodeString(storedResponseHold)
	f.Add(b[0], b[1:])
	f.Fuzz(func(t *testing.T, first byte, rest []byte) {
		holds, err := parseSigned(hold.Handle{}, append([]byte{first}, rest...))
		if err != nil || len(holds.responses) == 0 {
			return
		}
		b := appendResponses(append([]byte{first}, responseMark...), holds.responses, holds.tickets)
		for i := range holds.tickets {
			b = record.AppendTicket(b, &holds.tickets[i])
		}
		if again, err := parseSigned(hold.Handle{}, b); err != nil || len(again.responses) != len(holds.responses) {
			t.Errorf("the holds %+v come back as %+v (%v)", holds.responses, again.responses, err)
		}
	})
}
