package record

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// Files, backups, tickets and frames of released versions have these bytes. Never change them.
const (
	goldenKey = "0102030405060708 090a0b0c0d0e0f10"

	goldenGroup = goldenKey + ` 09
		8012000000000000000100010780c0e285e3681418f67c251b9d000001
		0118f67c251b9d00010101a4d2cc85bdcf9ffb180400
		8112000000000000000100826480c0e285e3686418f67c251b9d00020303d8be5b808080805000
		8112000000000000000100436480c0e285e3686418f67c251b9d00030505c8bf1e0500
		811000000000000000a1ac0204e80703e80718f67c251b9d00040707ac050500
		0218f67c255737ca000000000000000000aa80d8a1db8aa52701ac0202
		4218f67c255737ca000200000000000000bb80d8a1db8aa52703000002052880e0ba84bf0306328080c58bc6d101
		0318f67c255737ca000000000000000000bb80d8a1db8aa52701090280a8d6b907
		0318f67c255737ca000000000000000000bb80d8a1db8aa52700000380d8a1db8aa527`

	goldenTicket = goldenKey + `
		01830f00000000000000010004e80703e80718f67c251b9d00000002c0bdbf481420f98080f89492a52701280380e0ba84bf03`

	goldenFrames = `
		8500000000000000015152535400000001
		0401010102030405060708090a0b0c0d0e0f100002000102030405060708090a0b0c0d0e0f1001820f00000000000000010004e80703e807
		18f67c251b9d00000039d57125ce554e2a8080f89492a5270103000100010102030405060708090a0b0c0d0e0f1001820f00000000000000
		010004e80703e80718f67c251b9d00000039d57125ce554e2a8080f89492a52701030006000000028b72d4d9a389db65,
		8500000000000000015152535400000001
		050100010102030405060708090a0b0c0d0e0f1001820f00000000000000010004e80703e80718f67c251b9d00000013950d4ef307e65480
		80f89492a5270104000100020102030405060708090a0b0c0d0e0f1002820f00000000000000010004e80703e80718f67c251b9d00000013
		950d4ef307e6548080f89492a5270104000218f67c251b9d00000039d57125ce554e2a8080f89492a52701030006000000028b72d4d9a389
		db650300000001,
		8500000000000000015152535400000000
		07000000028b72d4d9a389db650300000001,
		8500000000000000015152535400000000
		07000000028b72d4d9a389db65`
)

var sampleKey = limit.Key{Hi: 0x0102030405060708, Lo: 0x090a0b0c0d0e0f10}

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		panic(err)
	}
	return b
}

// sampleEntries has each kind of entry, each algorithm, and each flag.
func sampleEntries() entries {
	b := ruleOf(decide.TokenBucket(7, hour, 20))
	s := exact(sliding(100, hour))
	f := budget(fixed(100, hour))
	m := NewRule(0xa1, 300, monthly(1000).Params, false)
	checkpointOf := func(rule *Rule, since limit.Instant) entry {
		state := rule.Params.Debit(decide.State{}, start, 5)
		return entry{kind: checkpoint, rule: rule, since: since, at: start, time: start, details: &details{state: state}}
	}
	since, end := start.Add(sec), start.Add(day)
	holds := &details{holds: []hold{{2, true, 40, since.Add(minute)}, {3, false, 50, since.Add(hour)}}}
	return entries{
		{kind: reset, rule: b, since: start, at: start - 1},
		checkpointOf(b, start+1), checkpointOf(s, start+2), checkpointOf(f, start+3), checkpointOf(m, start+4),
		{kind: cell, rule: m, end: end, since: since, writer: 0xaa, version: 1, at: since, charged: 300, refunded: 2},
		{kind: cell, rule: m, end: end, since: since, writer: 0xbb, version: 3, at: since + 1, details: holds},
		{kind: receipt, rule: m, end: end, since: since, writer: 0xbb, number: 2, version: settled, at: since, charged: 9, time: since.Add(sec)},
		{kind: receipt, rule: m, end: end, since: since, writer: 0xbb, number: 3, version: renewed, at: since, time: end},
	}
}

func TestTheFormatOfGroups(t *testing.T) {
	want := sampleEntries()
	if got := appendGroups(nil, sampleKey, want, nil); !bytes.Equal(got, unhex(goldenGroup)) {
		t.Errorf("the format has changed: %x", got)
	}
	n := lone(0)
	if err := n.Load(start, unhex(goldenGroup)); err != nil || !reflect.DeepEqual(n.entriesOf(sampleKey), want) {
		t.Errorf("got %+v and error %v, want %+v", n.entriesOf(sampleKey), err, want)
	}
	if got := n.Balance(start.Add(minute), sampleKey, want[5].rule); got.Used != 312 || got.Held != 50 {
		t.Errorf("the entries now mean %+v, want 312 used and 50 held tokens", got)
	}
}

func TestTheFormatOfTickets(t *testing.T) {
	n := New(Options{Name: "a", Incarnation: 1, MaxRecords: 1, Wake: func() {}})
	n.Add(start, sampleKey, monthly(1000), 1) // the golden hold is the third change of its cell
	n.Add(start, sampleKey, monthly(1000), 1)
	ticket := n.reserve(start, sampleKey, monthly(1000), 40, minute, false)
	if got := AppendTicket(nil, ticket); !bytes.Equal(got, unhex(goldenTicket)) {
		t.Errorf("the format has changed: %x", got)
	}
	if got, err := ParseTickets(unhex(goldenTicket + goldenTicket)); err != nil || !reflect.DeepEqual(got, []Ticket{*ticket, *ticket}) {
		t.Errorf("got %+v and error %v, want twice %+v", got, err, *ticket)
	}
}

// recorder is an Outbox that keeps the frames.
type recorder [][]byte

func (r *recorder) Send(_ string, frame []byte) { *r = append(*r, slices.Clone(frame)) }

// pairView is the view of a guest and the only enforcer, whose table needs no computation.
func pairView(isGuest bool) *pool.View {
	return &pool.View{
		Self:    pool.Member{Name: "self", Guest: isGuest, Owns: !isGuest, Reachable: true},
		Peers:   []pool.Member{{Name: "peer", Number: 1, Address: "peer", Incarnation: 1, Guest: !isGuest, Owns: isGuest, Reachable: true}},
		SeedTag: 0x51525354, Expected: 1,
	}
}

// conversation returns the frames of a guest and its enforcer. They have each kind of message.
func conversation(t testing.TB) (frames recorder) {
	nodes := [2]*Node{lone(0), lone(1)}
	now := start
	for i, n := range nodes {
		v := pairView(i == 0)
		if i == 1 {
			v.Self.Name = "peer"
		}
		n.SetView(now, v)
	}
	nodes[0].Take(now, &Charge{Key: sampleKey, Rule: monthly(1000), Cost: 3})
	nodes[1].Add(now, sampleKey, monthly(1000), 4)
	nodes[0].Fetch(now, sampleKey, nil)
	now = now.Add(routineDelay)
	for turn := range 5 {
		first := len(frames)
		nodes[turn%2].Flush(now, &frames)
		for _, f := range frames[first:] {
			if err := nodes[1-turn%2].Receive(now, "peer", f, &frames); err != nil {
				t.Fatal(err)
			}
		}
	}
	return frames
}

// If a node has reason to send other messages, keep the old frames for the second half of this test.
func TestTheFormatOfFrames(t *testing.T) {
	golden := strings.Split(goldenFrames, ",")
	got := conversation(t)
	kinds := map[messageKind]bool{}
	if !slices.EqualFunc(got, golden, func(b []byte, s string) bool { return bytes.Equal(b, unhex(s)) }) {
		t.Errorf("the frames have changed: %x", got)
	}
	for _, s := range golden {
		var f frame
		if err := f.decode(&decoder{}, unhex(s)); err != nil {
			t.Fatal(err)
		}
		for _, e := range f.messages {
			kinds[e.kind] = true
		}
	}
	if len(kinds) != int(kindSynced) {
		t.Errorf("the frames have only these kinds of messages: %v", kinds)
	}
}

func TestBadFramesHaveNoEffect(t *testing.T) {
	good := conversation(t)[0]
	n := lone(0)
	n.SetView(start, pairView(false))
	with := func(position int, b byte) []byte { return slices.Replace(slices.Clone(good), position, position+1, b) }
	for _, c := range []struct {
		name, from string
		frame      []byte
		want       error
	}{
		{"another sender", "other", good, pool.ErrStranger},
		{"another incarnation", "peer", with(8, 2), pool.ErrStranger},
		{"another seed", "peer", with(9, 0), pool.ErrStranger},
		{"another version", "peer", with(0, Version+1), ErrMalformed},
		{"a missing byte", "peer", good[:len(good)-1], ErrMalformed},
		{"an unknown message", "peer", append(slices.Clone(good), 99), ErrMalformed},
	} {
		if err := n.Receive(start, c.from, c.frame, &recorder{}); !errors.Is(err, c.want) || n.Len() > 0 {
			t.Errorf("%s: error %v and %d records, want %v and none", c.name, err, n.Len(), c.want)
		}
	}
}
