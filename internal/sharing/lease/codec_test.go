package lease

import (
	"encoding/hex"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

var (
	wireID    = estimate.ID{Key: limit.Key{Hi: 0x3132333435363738, Lo: 0x4142434445464748}, Limit: 0x5152535455565758, Variant: 300}
	wireAsk   = Ask{Life: 1, Carried: 2, Granted: 300, Settled: 4, Returned: 5, Refunded: 6, Owed: 8, Want: 7, Least: 1, Demand: 1000, Stamp: 0x61626364}
	wireGrant = Grant{Life: 1, Granted: 300, Gone: 9, Stamp: 0x61626364, Term: Term, Deny: limit.Millisecond, Retry: 2 * limit.Millisecond, Left: 10, Reset: 3 * limit.Millisecond}

	wireAllowanceRequest = Ask{Life: 1, allowance: record.AllowanceRequest{Serial: 2, RuleHash: 3}}
	wireAllowanceGrant   = Grant{Life: 1, allowance: record.AllowanceGrant{Serial: 2, Tokens: 3, Used: 4, Until: limit.Instant(5 * limit.Second)}}
)

// frameOf builds a frame of entries.
func frameOf(acks []uint32, entries ...entry) []byte {
	var w writer
	w.begin(0x0102030405060708, 0x21222324, acks)
	for i := range entries {
		switch e := &entries[i]; e.kind {
		case kindAsk:
			w.ask(e.id, &e.ask)
		case kindRecall:
			w.beginNamed(kindRecall, e.id)
		case kindRecordedAsk:
			w.recordedAsk(e.id, &e.ask, e.cells)
		case kindGrant:
			w.grant(e.id.Key, &e.grant)
		case kindCopy, kindHandover:
			w.ledger(e.kind, e.id, e.summary)
		case kindClaim:
			w.claim(e.epoch, e.chunk, e.partitions)
		case kindConfirm:
			w.confirm(e.epoch, e.chunk)
		}
	}
	return w.finish(0x11121314)
}

// During a rollout, nodes of two versions exchange frames. Other bytes need a new frame
// version.
func TestTheBytesOnTheWire(t *testing.T) {
	const (
		head = "81" + "0102030405060708" + "21222324" + "11121314"
		key  = "3132333435363738" + "4142434445464748"
		name = key + "5152535455565758" + "ac02"
	)
	for _, c := range []struct {
		name  string
		frame []byte
		want  string
	}{
		{"only acknowledgements", frameOf([]uint32{1, 2}), head + "02" + "00000001" + "00000002"},
		{"an Ask", frameOf(nil, entry{kind: kindAsk, id: wireID, ask: wireAsk}), head + "00" + "01" + name + "0102ac020405060807" + "01" + "447a0000" + "61626364"},
		{"an Ask with the terms of a client", frameOf(nil, entry{kind: kindRecordedAsk, id: wireID, ask: Ask{Life: 1, requests: 300, startDay: 15}}), head + "00" + "0a" + "ac02" + "0f" + "07" + name + "010000000000000000" + "00000000" + "00000000" + "00"},
		{"an AllowanceRequest", frameOf(nil, entry{kind: kindRecordedAsk, id: wireID, ask: wireAllowanceRequest, cells: []byte{9}}), head + "00" + "0b" + name + "010000000000000000" + "00000000" + "00000000" + "0109" + "00000002" + "00000003"},
		{"an AllowanceGrant", frameOf(nil, entry{kind: kindGrant, id: wireID, grant: wireAllowanceGrant}), head + "00" + "0c" + key + "010000" + "00000000" + "0000000000" + "00000002" + "0304" + "00000005"},
		{"a Recall", frameOf(nil, entry{kind: kindRecall, id: wireID}), head + "00" + "09" + name},
		{"a Grant", frameOf(nil, entry{kind: kindGrant, id: wireID, grant: wireGrant}), head + "00" + "02" + key + "01ac0209" + "61626364" + "c0843d" + "e807" + "d00f" + "0a" + "b817"},
		{"a Copy", frameOf(nil, entry{kind: kindCopy, id: wireID, summary: summary{used: 5, leased: 300}}), head + "00" + "03" + name + "05ac0200"},
		{"a Copy of a sliding window", frameOf(nil, entry{kind: kindCopy, id: wireID, summary: summary{9, 300, windowState{2 * limit.Millisecond, [subWindows]limit.Amount{1, 2, 3}}}}), head + "00" + "03" + name + "09ac02d00f010203"},
		{"a Handover", frameOf(nil, entry{kind: kindHandover, id: wireID, summary: summary{used: 5}}), head + "00" + "04" + name + "050000"},
		{"a Confirm and a Claim", frameOf(nil, entry{kind: kindConfirm, epoch: 1, chunk: 2}, entry{kind: kindClaim, epoch: 3, chunk: 4, partitions: []uint16{5, 0xffff}}), head + "00" + "05" + "00000001" + "0002" + "06" + "00000003" + "0004" + "02" + "0005ffff"},
	} {
		if got := hex.EncodeToString(c.frame); got != c.want {
			t.Errorf("%s: encoded as\n%s, want\n%s", c.name, got, c.want)
		}
	}
}

func entries(t *rapid.T) []entry {
	count := func(name string) uint64 { return rapid.Uint64Range(0, maxCount).Draw(t, name) }
	amount := func(name string) limit.Amount { return limit.Amount(count(name)) }
	span := func(name string) limit.Span {
		return limit.Span(rapid.Uint64Range(0, maxMicros).Draw(t, name)) * 1000
	}
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) entry {
		e := entry{kind: kind(rapid.IntRange(1, int(kindClaim)).Draw(t, "kind"))}
		if e.kind <= kindHandover {
			e.id = estimate.ID{Key: limit.Key{Hi: rapid.Uint64Range(1, math.MaxUint64).Draw(t, "high"), Lo: rapid.Uint64().Draw(t, "low")}}
		}
		if e.kind <= kindHandover && e.kind != kindGrant {
			e.id.Limit, e.id.Variant = rapid.Uint64().Draw(t, "limit"), rapid.Uint16().Draw(t, "variant")
		}
		switch e.kind {
		case kindAsk:
			granted := count("granted")
			settled := rapid.Uint64Range(0, granted).Draw(t, "settled")
			e.ask = Ask{
				Life: rapid.Uint32().Draw(t, "life"), Carried: min(granted, uint64(decide.MaxRequests)), Granted: granted, Settled: settled,
				Returned: rapid.Uint64Range(0, granted-settled).Draw(t, "returned"), Refunded: count("refunded"), Want: amount("want"), Least: amount("least"),
				Demand: float64(rapid.Float32Range(0, 1e14).Draw(t, "demand")), Stamp: rapid.Uint32().Draw(t, "stamp"),
			}
		case kindGrant:
			granted := count("granted")
			e.grant = Grant{
				Life: rapid.Uint32().Draw(t, "life"), Granted: granted, Gone: rapid.Uint64Range(0, granted).Draw(t, "gone"), Stamp: rapid.Uint32().Draw(t, "stamp"),
				Term: span("term"), Deny: span("deny"), Retry: span("retry"), Left: amount("left"), Reset: span("reset"),
			}
		case kindCopy, kindHandover:
			e.summary = summary{used: amount("used"), leased: amount("leased")}
			e.summary.past.subWindowLeft = span("sub-window left")
			if e.summary.past.subWindowLeft > 0 {
				e.summary.past.expiring = [subWindows]limit.Amount{e.summary.used / 4, e.summary.used / 2, e.summary.used / 8}
			}
		case kindClaim:
			e.partitions = rapid.SliceOfN(rapid.Uint16(), 1, maxClaimed).Draw(t, "partitions")
			fallthrough
		default:
			e.epoch, e.chunk = rapid.Uint32().Draw(t, "serial"), rapid.Uint16().Draw(t, "chunk")
		}
		return e
	}), 0, 8).Draw(t, "entries")
}

func TestFramesArriveUnchanged(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := entries(t)
		acks := rapid.SliceOfN(rapid.Uint32(), 0, maxAcks).Draw(t, "acks")
		var f frame
		if err := f.decode(frameOf(acks, want...)); err != nil {
			t.Fatal(err)
		}
		if f.incarnation != 0x0102030405060708 || f.seedTag != 0x21222324 || f.seq != 0x11121314 {
			t.Fatalf("the header is %x %x %x", f.incarnation, f.seedTag, f.seq)
		}
		if diff := cmp.Diff(want, append([]entry{}, f.entries...), cmp.AllowUnexported(Ask{}, Grant{}, entry{}, summary{}, windowState{})); diff != "" {
			t.Fatalf("entries (-sent +received):\n%s", diff)
		}
		if diff := cmp.Diff(acks, append([]uint32{}, f.acks...)); diff != "" {
			t.Fatalf("acknowledgements (-sent +received):\n%s", diff)
		}
	})
}

// Every entry fits into a frame that is not full.
func TestNoFrameIsTooLong(t *testing.T) {
	largest := Ask{Life: math.MaxUint32, Carried: maxCount, Granted: maxCount, Settled: maxCount, Returned: maxCount, Refunded: maxCount, Want: limit.MaxAmount, Least: limit.MaxAmount}
	var w writer
	w.begin(1, 2, make([]uint32, maxAcks))
	for !w.full() {
		w.ask(wireID, &largest)
	}
	if len(w.buf) > wire.MaxFrame {
		t.Errorf("a frame of %d bytes", len(w.buf))
	}
	if got := len(frameOf(nil, entry{kind: kindClaim, partitions: make([]uint16, maxClaimed)})) - headerSize; got > maxEntrySize {
		t.Errorf("an entry of %d bytes", got)
	}
}

func TestMalformedFrames(t *testing.T) {
	good := hex.EncodeToString(frameOf(nil, entry{kind: kindAsk, id: wireID, ask: wireAsk}))
	for _, c := range []struct{ name, frame, want string }{
		{"empty", "", "0 bytes"},
		{"a part of the header", good[:20], "10 bytes"},
		{"another version", "82" + good[2:], "version 130, this is version 129"},
		{"too many acknowledgements", good[:34] + "21" + good[36:], "33 acknowledgements"},
		{"a missing byte", good[:len(good)-2], "entry 1"},
		{"an unknown kind", good[:36] + "0a" + good[38:], "entry 1"},
		{"no key", good[:38] + strings.Repeat("00", 16) + good[70:], "entry 1"},
		{"a Claim without partitions", good[:36] + "06" + "00000001" + "0001" + "00", "entry 1"},
	} {
		b, err := hex.DecodeString(c.frame)
		if err != nil {
			t.Fatal(err)
		}
		var f frame
		if err := f.decode(b); !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want one with %q", c.name, err, c.want)
		}
	}
}

// A decoded frame can be encoded and decoded again, with the same result.
func FuzzFrame(f *testing.F) {
	f.Add(frameOf([]uint32{1}, entry{kind: kindAsk, id: wireID, ask: wireAsk}, entry{kind: kindGrant, id: wireID, grant: wireGrant}))
	f.Add(frameOf(nil, entry{kind: kindCopy, id: wireID, summary: summary{used: 5, leased: 300}}, entry{kind: kindClaim, epoch: 1, partitions: []uint16{1, 2}}, entry{kind: kindConfirm, epoch: 1}))
	f.Fuzz(func(t *testing.T, data []byte) {
		var once, again frame
		if once.decode(data) != nil {
			return
		}
		if err := again.decode(frameOf(once.acks, once.entries...)); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(once.entries, again.entries, cmp.AllowUnexported(Ask{}, Grant{}, entry{}, summary{}, windowState{})); diff != "" {
			t.Fatalf("entries (-first +second):\n%s", diff)
		}
	})
}

// After any frame, a node still works and admits no more than the limit.
func FuzzReceive(f *testing.F) {
	f.Add(frameOf([]uint32{1}, entry{kind: kindAsk, id: wireID, ask: wireAsk}, entry{kind: kindGrant, id: wireID, grant: wireGrant}))
	f.Add(frameOf(nil, entry{kind: kindCopy, id: wireID, summary: summary{used: 5, leased: 300}}, entry{kind: kindHandover, id: wireID, summary: summary{used: maxCount, leased: maxCount}}))
	f.Add(frameOf(nil, entry{kind: kindClaim, epoch: 1, partitions: []uint16{1, 2}}, entry{kind: kindConfirm, epoch: 1}))
	f.Add(frameOf(nil, entry{kind: kindRecordedAsk, id: wireID, ask: wireAllowanceRequest}, entry{kind: kindGrant, id: wireID, grant: wireAllowanceGrant}))
	f.Add(frameOf(nil, entry{kind: kindRecordedAsk, id: wireID, ask: Ask{Life: 1, requests: 300, startDay: 15}}, entry{kind: kindRecall, id: wireID}))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, _ := decide.TokenBucket(10, limit.Second, 20)
		n, err := New(Options{Name: "a", Life: 1, MaxKeys: 64, Params: func(limit.Instant, uint64, uint16) *decide.Params { return &p }})
		if err != nil {
			t.Fatal(err)
		}
		now := limit.Instant(limit.Hour)
		n.SetView(now, &pool.View{
			Self: pool.Member{Name: "a", Owns: true, Reachable: true}, SeedTag: 0x21222324,
			Peers: []pool.Member{{Name: "b", Number: 1, Address: "b", Incarnation: 0x0102030405060708, Owns: true, Reachable: true}},
		})
		n.Tick(now.Add(2*pool.TakeoverTimeout), void{})
		now = now.Add(2 * pool.TakeoverTimeout)
		_ = n.Receive(now, "b", data, void{}) // it may be malformed
		n.Flush(now, void{})
		admitted := limit.Amount(0)
		for i := range uint64(50) {
			c := Charge{ID: wireID, Params: &p, Cost: 1, OnUnreachable: Deny}
			c.ID.Key.Hi += i / 25
			n.Take(now, &c, nil)
			if c.Outcome == Admitted {
				admitted++
			}
		}
		if admitted > 2*20 {
			t.Fatalf("%d tokens of two counters of 20", admitted)
		}
		n.Tick(now.Add(Interval), void{})
	})
}

type void struct{}

func (void) Send(string, []byte) {}
