package pool_test

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

const ms = limit.Millisecond

// at returns the instant some milliseconds after the start of a test.
func at(millis limit.Span) limit.Instant { return limit.Instant(limit.Hour).Add(millis * ms) }

func TestBackoff(t *testing.T) {
	const shortest = 10 * ms
	sendsUntil := func(b *pool.Backoff, end limit.Span) {
		for millis := limit.Span(0); millis <= end; millis += 100 {
			b.Sent(at(millis))
		}
	}
	slowAnswer := func(b *pool.Backoff) {
		b.Sent(at(0))
		b.Answered(at(400), at(0))
	}
	for _, c := range []struct {
		name             string
		events           func(*pool.Backoff)
		now              limit.Span // in milliseconds, like the results
		silence, timeout limit.Span
	}{
		{"nothing was sent", func(*pool.Backoff) {}, 5000, 0, 10},
		{"a short silence", func(b *pool.Backoff) { b.Sent(at(0)) }, 20, 20, 10},
		{"repetitions do not end a silence", func(b *pool.Backoff) { sendsUntil(b, 400) }, 400, 400, 100},
		{"the timeout has a maximum", func(b *pool.Backoff) { sendsUntil(b, 60_000) }, 60_000, 60_000, 700},
		{"an answer ends a silence", func(b *pool.Backoff) { sendsUntil(b, 400); b.Answered(at(401), at(400)) }, 900, 0, 10},
		{"so does Cancel", func(b *pool.Backoff) { sendsUntil(b, 400); b.Cancel() }, 900, 0, 10},
		{"messages that were given up do not count", func(b *pool.Backoff) { b.Sent(at(0)); b.Sent(at(5000)) }, 5020, 20, 10},
		{"one slow answer counts for an eighth", func(b *pool.Backoff) { b.Answered(at(400), at(0)) }, 400, 0, 100},
		{"a very late answer counts as the maximum", func(b *pool.Backoff) { b.Answered(at(60_000), at(0)) }, 60_000, 0, 175},
		{"a short pause keeps the round trip", func(b *pool.Backoff) { slowAnswer(b); b.Sent(at(3000)) }, 3000, 0, 100},
		{"a long pause forgets it", func(b *pool.Backoff) { slowAnswer(b); b.Sent(at(6000)) }, 6000, 0, 10},
	} {
		var b pool.Backoff
		c.events(&b)
		silence := b.Silence(at(c.now))
		timeout := b.Timeout(at(c.now), shortest)
		if silence != c.silence*ms || timeout != c.timeout*ms {
			t.Errorf("%s: silence %v and timeout %v, want %d ms and %d ms", c.name, silence.Duration(), timeout.Duration(), c.silence, c.timeout)
		}
	}
}

func TestWatchdog(t *testing.T) {
	for _, c := range []struct {
		name     string
		hasPeers []bool // at each Feed, 400 ms apart
		now      limit.Span
		want     bool
	}{
		{"never fed", nil, 60_000, false},
		{"the longest harmless pause", []bool{true}, 450, false},
		{"a longer pause", []bool{true}, 451, true},
		{"fed again", []bool{true, true}, 850, false},
		{"the last peer has gone", []bool{true, false}, 60_000, false},
	} {
		var w pool.Watchdog
		for i, hasPeers := range c.hasPeers {
			w.Feed(at(400*limit.Span(i)), hasPeers)
		}
		if got := w.Frozen(at(c.now)); got != c.want {
			t.Errorf("%s: Paused is %v, want %v", c.name, got, c.want)
		}
	}
}

func TestTakeoverDeadline(t *testing.T) {
	for _, c := range []struct {
		name               string
		handedOverAt, want limit.Instant
	}{
		{"no hand-over", 0, at(1000)},
		{"a hand-over of an earlier takeover", at(-500), at(1000)},
		{"a hand-over extends it", at(800), at(1800)},
		{"but not beyond 10 s", at(9500), at(10_000)},
	} {
		if got := pool.TakeoverDeadline(at(0), c.handedOverAt); got != c.want {
			t.Errorf("%s: after %v, want %v", c.name, got.Sub(at(0)).Duration(), c.want.Sub(at(0)).Duration())
		}
	}
}

// frames is an Outbox that keeps what it gets.
type frames [][]byte

func (f *frames) Send(_ string, frame []byte) { *f = append(*f, bytes.Clone(frame)) }

func TestPacker(t *testing.T) {
	const room = wire.MaxPayload - 2
	header := []byte{0xaa, 0xbb}
	var p pool.Packer // all cases use it, so frames of earlier ones must not show
	for _, c := range []struct {
		name string
		want [][]int // the sizes of the messages in each frame
	}{
		{"small messages share a frame", [][]int{{1, 2, 3}}},
		{"nothing", nil},
		{"a full frame", [][]int{{room - 1, 1}}},
		{"one byte too many", [][]int{{room - 1}, {2, 5}, {room}}},
		{"fewer frames than before", [][]int{{7}}},
	} {
		var got, want frames
		for _, sizes := range c.want {
			frame := slices.Clone(header)
			for _, size := range sizes {
				message := bytes.Repeat([]byte{byte(size)}, size)
				p.Add(header, message)
				frame = append(frame, message...)
			}
			want = append(want, frame)
		}
		p.Flush("peer", &got)
		if !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%s: frames\n%x, want\n%x", c.name, got, want)
		}
	}
}

func TestDigest(t *testing.T) {
	view := func() *pool.View {
		return &pool.View{
			Self:  pool.Member{Name: "a", Owns: true, Reachable: true},
			Peers: []pool.Member{{Name: "b", Number: 1, Owns: true, Reachable: true}, {Name: "c", Number: 2, Owns: true, Reachable: true}},
		}
	}
	for _, c := range []struct {
		name   string
		change func(*pool.View)
		same   bool
	}{
		{"the view of a peer", func(v *pool.View) {
			v.Self.Name = "c"
			v.Peers[1].Name = "a"
		}, true},
		{"other numbers and addresses", func(v *pool.View) {
			v.Peers[1].Number = 9
			v.Peers[1].Address = "x"
		}, true},
		{"a guest", func(v *pool.View) { v.Peers = append(v.Peers, pool.Member{Name: "d", Number: 3, Guest: true}) }, true},
		{"another name", func(v *pool.View) { v.Peers[0].Name = "d" }, false},
		{"another zone", func(v *pool.View) { v.Peers[0].Zone = "east" }, false},
		{"an unreachable peer", func(v *pool.View) { v.Peers[0].Reachable = false }, false},
		{"a peer leaves", func(v *pool.View) { v.Peers[0].Owns = false }, false},
		{"this node leaves", func(v *pool.View) { v.Self.Owns = false }, false},
	} {
		v := view()
		c.change(v)
		if same := v.Digest() == view().Digest(); same != c.same {
			t.Errorf("%s: the digest is the same: %v, want %v", c.name, same, c.same)
		}
	}
}

func TestFrameNumbersKeepTheLatestPeers(t *testing.T) {
	const peers = 5000
	var f pool.FrameNumbers
	for i := range peers {
		f.Keep(strconv.Itoa(i), uint32(i+1))
	}
	oldest := f.Resume("0")
	latest := f.Resume(strconv.Itoa(peers - 1))
	again := f.Resume(strconv.Itoa(peers - 1))
	if oldest != 0 || latest != peers || again != 0 {
		t.Errorf("the oldest peer resumes at %d, and the latest at %d and then %d; want 0, %d and 0", oldest, latest, again, peers)
	}
}
