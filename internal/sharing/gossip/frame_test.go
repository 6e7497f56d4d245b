package gossip_test

import (
	"bytes"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

var (
	header = gossip.Header{Joined: true, Incarnation: 0x0102030405060708, Seq: 0x11121314, Tag: 0x21222324}
	id     = estimate.ID{Key: limit.Key{Hi: 0x3132333435363738, Lo: 0x4142434445464748}, Limit: 0x5152535455565758, Variant: 300}
	other  = estimate.ID{Key: limit.Key{Hi: 1, Lo: 2}, Limit: id.Limit, Variant: id.Variant}
	third  = estimate.ID{Key: limit.Key{Hi: 3, Lo: 4}, Limit: 9}
)

func report(id estimate.ID, r estimate.Report) gossip.Entry { return gossip.Entry{ID: id, Report: &r} }

func update(id estimate.ID, s estimate.Update) gossip.Entry { return gossip.Entry{ID: id, State: &s} }

// samples returns frames of each kind with their bytes on the wire. Nodes of different releases run
// together during a rollout, so the bytes must not change. A change needs a new protocol version.
func samples() map[string]struct {
	frame []byte
	want  string
} {
	const key = "3132333435363738" + "4142434445464748"
	const lim = "5152535455565758" + "ac02" // limit, and variant 300
	head := func(kind string) string { return "02" + kind + "01" + "0102030405060708" + "11121314" + "21222324" }
	return map[string]struct {
		frame []byte
		want  string
	}{
		"a hello": {
			gossip.NewHello(header, gossip.Seed{Value: [16]byte([]byte("seed of 16 bytes")), Born: 0x61}, "node-a"),
			head("01") + hex.EncodeToString([]byte("seed of 16 bytes")) + "0000000000000061" + hex.EncodeToString([]byte("node-a")),
		},
		"an acknowledgement": {
			gossip.NewCounts(gossip.Header{Incarnation: 1, Seq: 2, Tag: 3, Acks: true, Ack: 4, Mask: 5}),
			"020202" + "0000000000000001" + "00000002" + "00000003" + "00000004" + "00000005",
		},
		"a fetch over a silent link": {
			gossip.NewFetch(gossip.Header{Incarnation: 1, SilentLink: true}, 7, 2),
			"020508" + "0000000000000001" + "00000000" + "00000000" + "00000007" + "00000002",
		},
		"a relayed acknowledgement": {
			gossip.NewCounts(gossip.Header{Incarnation: 1, Acks: true, Ack: 4, Mask: 5, Route: gossip.RouteOf("node-a", "node-b")}),
			"020206" + "0000000000000001" + "00000000" + "00000000" + "00000004" + "00000005" + "82995e46723a0e5f" + "7bb04e6943b8d85c",
		},
		"a fetch": {gossip.NewFetch(header, 7, 2), head("05") + "00000007" + "00000002"},
		"a short report": {
			gossip.NewCounts(header, report(id, estimate.Report{Used: 1, Level: 2})),
			head("02") + "02" + lim + key + "02" + "8002" + "00",
		},
		"a full report": {
			gossip.NewCounts(header, report(id, estimate.Report{
				Used: -150, Level: 99.5, Rate: 1000, Demand: 0.5, Age: 300 * limit.Millisecond, Generation: 300,
				Fresh: true, Register: true, OthersRate: 2, OthersDemand: 4, Unreported: 5, HandOver: true,
			})),
			head("02") + "fe" + lim + key + "ab02" + "c063" + "ac02" + "447a00" + "3f0000" + "ac8200" + "400000" + "408000" + "05",
		},
		"a report that raises the level": {
			gossip.NewCounts(header, report(id, estimate.Report{Level: 2, Register: true, Raise: true})),
			head("02") + "72" + lim + key + "00" + "8002" + "00" + "000000" + "000000" + "00",
		},
		"a short update": {
			gossip.NewCounts(header, update(id, estimate.Update{Level: -1})),
			head("02") + "03" + lim + key + "7f" + "00",
		},
		"a full update, and two of other counters": {
			gossip.NewCounts(header,
				update(id, estimate.Update{Level: 1, Rate: 1000, Demand: 0.5, Others: 9, Precise: true, KnowsNode: true, Seen: 150, Generation: 300}),
				update(other, estimate.Update{Level: 1}), update(third, estimate.Update{Level: 1})),
			head("02") + "3f" + lim + key + "8001" + "09" + "447a00" + "3f0000" + "ac02" + "ac02" +
				"01" + "00000000000000010000000000000002" + "8001" + "00" +
				"03" + "0000000000000009" + "00" + "00000000000000030000000000000004" + "8001" + "00",
		},
		"an update with a window": {
			gossip.NewCounts(header, update(id, estimate.Update{Level: -1, Window: estimate.Window{At: 0x61, State: [3]uint64{1, 300, 0}}})),
			head("02") + "81" + "0000000000000061" + "01" + "ac02" + "00" + "03" + lim + key + "7f" + "00",
		},
		"a page": {
			gossip.NewPage(header, 7, 1, 3, update(id, estimate.Update{Level: 1})),
			head("04") + "00000007" + "00000001" + "00000003" + "03" + lim + key + "8001" + "00",
		},
	}
}

func TestBytesOnTheWire(t *testing.T) {
	for name, c := range samples() {
		t.Run(name, func(t *testing.T) {
			if got := hex.EncodeToString(c.frame); got != c.want {
				t.Errorf("encoded as\n%s, want\n%s", got, c.want)
			}
			reencoded, err := gossip.Reencode(c.frame)
			if err != nil || !bytes.Equal(reencoded, c.frame) {
				t.Errorf("decoded and encoded again as\n%x (%v), want\n%s", reencoded, err, c.want)
			}
		})
	}
}

// entries draws valid entries.
func entries(t *rapid.T) []gossip.Entry {
	rate := func(name string) float64 {
		return estimate.Round(rapid.OneOf(rapid.Just(0.), rapid.Float64Range(1e-3, 1e9)).Draw(t, name))
	}
	ids := []estimate.ID{id, other, third}
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) gossip.Entry {
		id := ids[rapid.IntRange(0, 2).Draw(t, "counter")]
		level := float64(rapid.Int64Range(-1<<40, 1<<40).Draw(t, "level")) / 64
		var window estimate.Window
		if rapid.Bool().Draw(t, "has a window") {
			window.At = limit.Instant(rapid.Int64Min(1).Draw(t, "time"))
			window.State = [3]uint64(rapid.SliceOfN(rapid.Uint64(), 3, 3).Draw(t, "state"))
		}
		if rapid.Bool().Draw(t, "is an update") {
			s := estimate.Update{
				Level: level, Window: window, Rate: rate("rate"), Demand: rate("demand"),
				Others: rapid.Int32Range(0, math.MaxInt32).Draw(t, "others"), Precise: rapid.Bool().Draw(t, "precise"),
			}
			s.KnowsNode = rapid.Bool().Draw(t, "knows node")
			if s.KnowsNode {
				s.Seen, s.Generation = rapid.Int64Range(-1<<53, 1<<53).Draw(t, "seen"), rapid.Uint16().Draw(t, "generation")
			}
			return update(id, s)
		}
		r := estimate.Report{
			Used: rapid.Int64Range(-1<<53, 1<<53).Draw(t, "used"), Level: level, Window: window,
			Rate: rate("rate"), Demand: rate("demand"), Generation: rapid.Uint16().Draw(t, "generation"),
			Age:   limit.Span(rapid.Int64Range(0, 1<<21-1).Draw(t, "age")) * limit.Millisecond,
			Fresh: rapid.Bool().Draw(t, "fresh"), HandOver: rapid.Bool().Draw(t, "hand over"),
		}
		r.Register = rapid.Bool().Draw(t, "register")
		if r.Fresh && r.HandOver && r.Register { // no hand-over is fresh, so these flags stand for Raise
			r.Fresh = false
			r.HandOver = false
			r.Raise = true
		}
		if r.Register {
			r.OthersRate, r.OthersDemand = rate("others' rate"), rate("others' demand")
			r.Unreported = rapid.Int64Range(0, 1<<53).Draw(t, "unreported")
		}
		return report(id, r)
	}), 0, 12).Draw(t, "entries")
}

func TestDecodeReturnsEncodedEntries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := entries(t)
		h, got, err := gossip.Decode(gossip.NewCounts(header, want...))
		if err != nil || h != header {
			t.Fatalf("Decode() = %+v, %v", h, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("entries (-sent +received):\n%s", diff)
		}
	})
}

// MaxEntry must be the size of the largest entry: the writer relies on it to keep frames short
// enough.
func TestLargestEntry(t *testing.T) {
	empty := len(gossip.NewCounts(header))
	for _, e := range []gossip.Entry{
		report(id, estimate.Report{
			Used: -1 << 53, Level: -math.MaxFloat64, Rate: 1e9, Demand: 1e9, Age: limit.Forever, Generation: math.MaxUint16,
			Fresh: true, Register: true, OthersRate: 1e9, OthersDemand: 1e9, Unreported: 1 << 53, HandOver: true,
			Window: estimate.Window{At: limit.Never, State: [3]uint64{math.MaxUint64, math.MaxUint64, math.MaxUint64}},
		}),
		update(id, estimate.Update{Level: math.MaxFloat64, Rate: 1e9, Demand: 1e9, Others: math.MaxInt32, Precise: true, KnowsNode: true, Seen: -1 << 53, Generation: math.MaxUint16}),
	} {
		e.Variant = math.MaxUint16
		frame := gossip.NewCounts(header, e)
		if got := len(frame) - empty; got > gossip.MaxEntry {
			t.Errorf("%+v takes %d bytes, want at most %d", e, got, gossip.MaxEntry)
		}
		if _, err := gossip.Reencode(frame); err != nil {
			t.Errorf("%+v: %v", e, err)
		}
	}
}

func TestMalformedFramesAreRejected(t *testing.T) {
	all := samples()
	counts := all["a full report"].frame
	page := all["a page"].frame
	hello := all["a hello"].frame
	edit := func(frame []byte, at int, bytes ...byte) []byte {
		b := append([]byte(nil), frame...)
		if at < 0 {
			at += len(b)
		}
		copy(b[at:], bytes)
		return b
	}
	zero := estimate.ID{Limit: 1}
	for _, c := range []struct {
		name  string
		frame []byte
	}{
		{"an empty frame", nil},
		{"another version", edit(counts, 0, 1)},
		{"an unknown kind", edit(counts, 1, 9)},
		{"an unknown flag", edit(counts, 2, 0x81)},
		{"no incarnation", edit(counts, 3, make([]byte, 8)...)},
		{"a hello without a name", hello[:len(hello)-6]},
		{"a name that is too long", append(append([]byte(nil), hello...), strings.Repeat("n", 250)...)},
		{"a fetch with trailing bytes", append(append([]byte(nil), all["a fetch"].frame...), 0)},
		{"a fetch with an acknowledgement", edit(append(append([]byte(nil), all["a fetch"].frame...), 0, 0, 0, 0, 0, 0, 0, 0), 2, 3)},
		{"a page beyond the last", edit(page, 23, 0, 0, 0, 3)},
		{"too many pages", edit(page, 27, 0, 0x20)},
		{"a counter without a key", gossip.NewCounts(header, report(zero, estimate.Report{}))},
		{"a first entry without a limit", edit(counts, 19, 0xfa)},
		{"a variant above 65535", edit(counts, 28, 0xff, 0xff, 0x7f)},
		{"an integer that is too long", append(append([]byte(nil), counts[:46]...), bytes.Repeat([]byte{0xff}, 12)...)},
		{"a rate that is not a number", edit(counts, -4, 0x7f, 0xc0, 0)},
		{"a negative rate", edit(counts, -4, 0xbf, 0, 0)},
		{"an infinite rate", edit(counts, -4, 0x7f, 0x80, 0)},
		{"an update with the flags of a report", edit(all["a short update"].frame, 19, 0x83)},
	} {
		t.Run(c.name, func(t *testing.T) {
			if b, err := gossip.Reencode(c.frame); err == nil {
				t.Errorf("accepted as %x", b)
			}
		})
	}
}

func TestTruncatedFramesAreRejected(t *testing.T) {
	for name, c := range samples() {
		valid := map[int]bool{len(c.frame): true}
		switch {
		case strings.Contains(name, "hello"): // the frame ends with a name, which may be shorter
			for n := range 5 {
				valid[len(c.frame)-n-1] = true
			}
		case strings.Contains(name, "two of other"): // a frame may end after any entry
			valid[19] = true
			valid[len(c.frame)-29] = true
			valid[len(c.frame)-29-20] = true
		case strings.Contains(name, "fetch"), strings.Contains(name, "acknowledgement"):
		case strings.Contains(name, "page"):
			valid[31] = true
		default:
			valid[19] = true
		}
		for n := range c.frame {
			if b, err := gossip.Reencode(c.frame[:n]); (err == nil) != valid[n] {
				t.Errorf("%s: the first %d bytes of %x are decoded as %x, error %v", name, n, c.frame, b, err)
			}
		}
	}
}

// FuzzFrame decodes arbitrary bytes. If they are a valid frame, encoding it again must give an
// equivalent frame that is not longer.
func FuzzFrame(f *testing.F) {
	for _, c := range samples() {
		f.Add(c.frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		first, err := gossip.Reencode(frame)
		if err != nil {
			return
		}
		// This encoder writes the age of an entry in 3 bytes, others may use 1. An entry has at
		// least 20.
		if len(first) > len(frame)+2*len(frame)/20 {
			t.Fatalf("%x is encoded as the longer %x", frame, first)
		}
		second, err := gossip.Reencode(first)
		if err != nil || !bytes.Equal(second, first) {
			t.Fatalf("%x is encoded as %x, and then as %x (%v)", frame, first, second, err)
		}
	})
}
