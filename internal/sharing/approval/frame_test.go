package approval

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// storedFrame has one message of each kind. Later releases must go on reading it.
const storedFrame = "86" +
	"01" + "0000000000000009" + "00000000000000010000000000000002" + "0000000000000007" + "03" + "05" + "08" +
	"02" + "0000000000000009" + "00000000000000010000000000000002" + "0000000000000007" + "03" +
	"03" + "000000000000000a" + "00000000000000010000000000000002" + "0000000000000007" + "01" +
	"04" + "0000000000000009" + "02" + "04" + "06" + "05" +
	"05" + "000000000000000a"

func encode(all []message) []byte {
	frame := []byte{Version}
	for i := range all {
		frame = all[i].append(frame)
	}
	return frame
}

func TestTheFormatStays(t *testing.T) {
	frame := encode([]message{
		{kind: questionKind, known: Copy{Expected: 5, NextAfter: 8}, number: 9, key: alice, rule: 7, tokens: 3},
		{kind: withdrawalKind, number: 9, key: alice, rule: 7, tokens: 3},
		{kind: refundKind, number: 10, key: alice, rule: 7, tokens: 1},
		{kind: answerKind, number: 9, verdict: Rejected, reading: decide.Reading{Remaining: 4, ResetAfter: 6, RetryAfter: 5}},
		{kind: receiptKind, number: 10},
	})
	if got := hex.EncodeToString(frame); got != storedFrame {
		t.Errorf("the frame is\n%s, want\n%s", got, storedFrame)
	}
}

func FuzzFrame(f *testing.F) {
	frame, _ := hex.DecodeString(storedFrame)
	f.Add(frame)
	f.Add(frame[:len(frame)-1])
	f.Fuzz(func(t *testing.T, frame []byte) {
		all, err := decode(nil, frame)
		if err != nil {
			return
		}
		if again, err := decode(nil, encode(all)); err != nil || !slices.Equal(again, all) {
			t.Fatalf("%+v has become %+v, %v", all, again, err)
		}
		p := newPair(t)
		for i := range all {
			all[i].rule = p.rule.id
		}
		p.deliver(p.owner, frames{encode(all)})
		p.exchange() // the owner's replies must be valid
	})
}
