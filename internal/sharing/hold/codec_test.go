package hold

import (
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// During a rollout, nodes of two versions exchange frames. Other bytes need a new frame
// version.
func TestTheBytesOnTheWire(t *testing.T) {
	const (
		holdID  = "4142434445464748" + "5152535455565758"
		counter = "3132333435363738" + "6162636465666768" + "7172737475767778" + "ac02"
	)
	id := ID{Hi: 0x4142434445464748, Lo: 0x5152535455565758}
	parts := []Part{{estimate.ID{Key: limit.Key{Hi: 0x3132333435363738, Lo: 0x6162636465666768}, Limit: 0x7172737475767778, Variant: 300}, 500}}
	now := limit.Instant(0).Add(limit.Second)
	put := hold{id: id, revision: 2, endedBy: 0x0102030405060708, slot: true, endsAt: now.Add(300 * limit.Millisecond), parts: parts}

	for name, c := range map[string]struct {
		got  []byte
		want string
	}{
		"header": {newHeader(0x0102030405060708, 0x21222324), "82" + "0102030405060708" + "21222324"},
		"a Put":  {appendPut(nil, now, &put), "01" + holdID + "02" + "0102030405060708" + "01" + "ac02" + "01" + counter + "f403"},
		"an Ack": {appendAck(nil, id, 300), "02" + holdID + "ac02"},
		"an Ask": {appendAsk(nil, &Ask{Hold: id, Number: 9, Op: Take, Cost: 500, Timeout: limit.Second, Most: 3, Parts: parts}), "03" + holdID + "0000000000000009" + "04" + "f403" + "e807" + "03" + "01" + counter + "f403"},
		"a Wait": {appendAsk(nil, &Ask{Hold: id, Number: 9, Op: Take, Most: 3, Wait: limit.Second, round: 2, age: limit.Second}), "07" + holdID + "0000000000000009" + "04" + "00" + "00" + "03" + "00" + "02" + "e807"},
		"a Wait for tokens": {
			appendAsk(nil, &Ask{Hold: id, Number: 9, Op: Reserve, Parts: parts, Wait: limit.Second, round: 2}),
			"07" + holdID + "0000000000000009" + "01" + "00" + "00" + "00" + "01" + counter + "f403" + "02" + "00" + "e807",
		},
		"a Queued": {appendQueued(nil, 9, 300, 7), "08" + "0000000000000009" + "ac02" + "00000007"},
		"a Keep with a remark": {
			appendAsk(nil, &Ask{Hold: id, Number: 9, Op: Keep, Remark: Moved, Wait: limit.Second}),
			"07" + holdID + "0000000000000009" + "35" + "00" + "00" + "00" + "00" + "00" + "00" + "e807",
		},
		"a Load":    {appendLoad(nil, 9, 20), "0b" + "0000000000000009" + "14"},
		"a Cost":    {appendCost(nil, 9, parts[0], 300, true), "0c" + "09" + counter + "f403" + "ac02" + "01"},
		"a Loss":    {appendLoss(nil, 9, parts[0], limit.Second), "0d" + "09" + counter + "f403" + "e807"},
		"a Turn":    {appendTurn(nil, 9, 300), "09" + "0000000000000009" + "ac02"},
		"a Claim":   {appendClaim(nil, 7, 9), "05" + "00000007" + "0000000000000009"},
		"a Confirm": {appendConfirm(nil, 7), "06" + "00000007"},
		"an Answer": {appendAnswer(nil, 9, Unknown, 300), "04" + "0000000000000009" + "05" + "ac02"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s: encoded as\n%s, want\n%s", name, got, c.want)
		}
	}
}

func TestTheMarksOfAnAskOnTheWire(t *testing.T) {
	keep := KeepEstimate()
	renew := Ask{Op: Renew, Timeout: limit.Second}
	for want, a := range map[string]Ask{ // operation | cost | timeout | most | parts
		"02" + "07" + "00" + "00" + "00":   {Op: Settle, Cost: 7},
		"02" + "01" + "01" + "00" + "00":   keep,
		"02" + "01" + "01" + "01" + "00":   keep.WithoutMemory(),
		"03" + "00" + "e807" + "00" + "00": renew,
		"04" + "e807" + "00" + "03" + "00": {Op: Take, Most: 3, couldWait: limit.Second},
		"03" + "00" + "e807" + "01" + "00": renew.WithoutMemory(),
	} {
		a.Hold = ID{Hi: 1, Lo: 2}
		a.Number = 9
		b := appendAsk(nil, &a)
		if got := hex.EncodeToString(b[1+16+8:]); got != want {
			t.Errorf("%+v is encoded as %s, want %s", a, got, want)
		}
		if f, err := decode(append(newHeader(1, 1), b...)); err != nil || !reflect.DeepEqual(f.entries[0].ask, a) {
			t.Errorf("%+v is decoded as %+v, %v", a, f, err)
		}
	}
}
