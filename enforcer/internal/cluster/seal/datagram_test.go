package seal_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
)

// During a rollout, enforcers of two releases exchange datagrams. So any change of these bytes
// needs a new version of the format. An independent implementation of HKDF, AES-GCM and CRC-32C
// produced the expected bytes.
func TestTheFormatOfADatagram(t *testing.T) {
	salt := strings.Repeat("a0", 16)
	for _, c := range []struct {
		name    string
		ring    *seal.Ring
		channel seal.Channel
		want    []string // of three datagrams with the payload "counts"
	}{
		{"plain", nil, seal.Gossip, []string{
			"0101" + "3ce97f52" + hex.EncodeToString([]byte("counts")),
			"0101" + "3ce97f52" + hex.EncodeToString([]byte("counts")),
		}},
		{"plain, membership", nil, seal.Membership, []string{
			"0102" + "84ec0a0a" + hex.EncodeToString([]byte("counts")),
		}},
		{"sealed", ring(t, 7, 8), seal.Gossip, []string{
			"0201" + salt + "0000000000000001" + "9a7865e2e6b7" + "d01dc7349e746d7adb8cd4706cac469f",
			"0201" + salt + "0000000000000002" + "197339193c69" + "b8b67187bef0a1c0d06847a4152a346d",
		}},
		{"sealed, membership", ring(t, 7), seal.Membership, []string{
			"0202" + salt + "0000000000000001" + "9a7865e2e6b7" + "2cc0f7ec4156a69986e853f681bbe384",
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := seal.NewSealerWithSalts(c.ring, 0xa0)
			for i, want := range c.want {
				if got := hex.EncodeToString(s.Seal(nil, c.channel, []byte("counts"))); got != want {
					t.Errorf("datagram %d is\n%s, want\n%s", i, got, want)
				}
			}
		})
	}
}

func TestOpenReturnsThePayload(t *testing.T) {
	for _, r := range []*seal.Ring{nil, ring(t, 1), ring(t, 1, 2)} {
		s := seal.NewSealer(r)
		o := seal.NewOpener(r)
		rapid.Check(t, func(t *rapid.T) {
			payload := rapid.SliceOfN(rapid.Byte(), 0, 2000).Draw(t, "payload")
			channel := rapid.SampledFrom([]seal.Channel{seal.Gossip, seal.Membership}).Draw(t, "channel")
			prefix := []byte("before")
			datagram := s.Seal(bytes.Clone(prefix), channel, payload)
			if !bytes.HasPrefix(datagram, prefix) {
				t.Fatalf("Seal() = %q, want it to append", datagram)
			}
			if added := len(datagram) - len(prefix) - len(payload); added > seal.Overhead {
				t.Fatalf("sealing adds %d bytes, want at most %d", added, seal.Overhead)
			}
			gotChannel, got, err := o.Open(datagram[len(prefix):])
			if err != nil || gotChannel != channel || !bytes.Equal(got, payload) {
				t.Fatalf("Open() = %d, %x, %v, want %d, %x", gotChannel, got, err, channel, payload)
			}
		})
	}
}

func TestDamagedDatagramsAreRejected(t *testing.T) {
	for _, r := range []*seal.Ring{nil, ring(t, 1), ring(t, 1, 2)} {
		s := seal.NewSealer(r)
		o := seal.NewOpener(r)
		if _, _, err := o.Open(s.Seal(nil, seal.Gossip, []byte("counts"))); err != nil {
			t.Fatal(err)
		}
		whole := s.Seal(nil, seal.Gossip, []byte("counts"))
		for bit := range len(whole) * 8 {
			changed := bytes.Clone(whole)
			changed[bit/8] ^= 1 << (bit % 8)
			if _, payload, err := o.Open(changed); err == nil {
				t.Errorf("%d keys, bit %d changed: opened as %q", len(r.Keys()), bit, payload)
			}
		}
		for n := range len(whole) {
			if _, payload, err := o.Open(bytes.Clone(whole[:n])); err == nil {
				t.Errorf("%d keys, %d bytes of %d: opened as %q", len(r.Keys()), n, len(whole), payload)
			}
		}
		if sessions := o.Sessions(); sessions > 1 {
			t.Errorf("%d sessions after datagrams that did not open, want none", sessions)
		}
		if _, payload, err := o.Open(whole); err != nil || string(payload) != "counts" {
			t.Errorf("the unchanged datagram: %q, %v", payload, err)
		}
	}
}

func TestOpenErrors(t *testing.T) {
	sealed := func(keys ...byte) []byte {
		return seal.NewSealer(ring(t, keys...)).Seal(nil, seal.Gossip, []byte("counts"))
	}
	for _, c := range []struct {
		name     string
		ring     *seal.Ring
		datagram []byte
		want     error
	}{
		{"nothing", nil, nil, seal.ErrGarbled},
		{"one byte", ring(t, 1), []byte{2}, seal.ErrGarbled},
		{"an unknown version", ring(t, 1), []byte{3, 1, 0}, seal.ErrVersion},
		{"plain text", nil, []byte("GET / HTTP/1.1"), seal.ErrVersion},
		{"plain, without a key", nil, sealed(), nil},
		{"plain, with a key", ring(t, 1), sealed(), seal.ErrUnsealed},
		{"sealed, without a key", nil, sealed(1), seal.ErrNoKey},
		{"another key", ring(t, 1), sealed(2), seal.ErrForged},
		{"the second key", ring(t, 1, 2), sealed(2), nil},
		{"the last key", ring(t, 1, 2, 3, 4), sealed(4), nil},
		{"too short to be sealed", ring(t, 1), sealed(1)[:seal.Overhead-1], seal.ErrGarbled},
		{"an unknown channel", nil, seal.NewSealer(nil).Seal(nil, 9, nil), seal.ErrGarbled},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, _, err := seal.NewOpener(c.ring).Open(c.datagram); !errors.Is(err, c.want) {
				t.Errorf("Open() = %v, want %v", err, c.want)
			}
		})
	}
}

func TestRepeatedDatagramsAreRejected(t *testing.T) {
	r := ring(t, 1)
	s := seal.NewSealer(r)
	o := seal.NewOpener(r)
	var sent [][]byte
	for range 2 * seal.WindowSize {
		sent = append(sent, s.Seal(nil, seal.Gossip, nil))
	}
	open := func(i int) error { _, _, err := o.Open(bytes.Clone(sent[i])); return err }
	for _, c := range []struct {
		at   int
		want error
	}{
		{10, nil},
		{10, seal.ErrReplayed},
		{9, nil}, // arrived out of order
		{9, seal.ErrReplayed},
		{len(sent) - 1, nil},
		{10, seal.ErrReplayed},
		{8, seal.ErrReplayed}, // never received, but too old to know
		{len(sent) - seal.WindowSize, nil},
	} {
		if err := open(c.at); !errors.Is(err, c.want) {
			t.Errorf("datagram %d: %v, want %v", c.at, err, c.want)
		}
	}
}

// The window gives the same answers as a set of all received counts.
func TestWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w seal.Window
		seen := map[uint64]bool{}
		var top uint64
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			var n uint64
			switch rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0:
				n = top + rapid.Uint64Range(1, 3).Draw(t, "next")
			case 1:
				n = top + rapid.Uint64Range(0, 3*seal.WindowSize).Draw(t, "ahead")
			default:
				n = top - min(top, rapid.Uint64Range(0, seal.WindowSize+100).Draw(t, "behind"))
			}
			want := !seen[n] && (n > top || top-n < seal.WindowSize)
			if got := w.Fresh(n); got != want {
				t.Fatalf("Fresh(%d) = %t with the newest %d, want %t", n, got, top, want)
			}
			if want {
				w.Mark(n)
				seen[n] = true
				top = max(top, n)
			}
		}
	})
}

// Concurrent calls of Seal never use a count twice with the same key.
func TestNoNonceIsUsedTwice(t *testing.T) {
	r := ring(t, 1)
	s := seal.NewSealer(r)
	const workers, each = 8, 500
	used := make([]map[string]bool, workers)
	var group sync.WaitGroup
	for i := range workers {
		used[i] = map[string]bool{}
		group.Go(func() {
			for n := range each {
				used[i][string(s.Seal(nil, seal.Gossip, nil)[2:26])] = true
				switch {
				case i == 0 && n%50 == 0:
					set(t, r, byte(n/50%2+1), 3)
				case i == 1 && n%50 == 0:
					s.Exhaust(10)
				}
			}
		})
	}
	group.Wait()
	all := map[string]bool{}
	for _, u := range used {
		for salt := range u {
			all[salt] = true
		}
	}
	if len(all) != workers*each {
		t.Errorf("%d distinct pairs of salt and count, want %d", len(all), workers*each)
	}
}

func TestASessionIsReplacedAfterItsLastCount(t *testing.T) {
	r := ring(t, 1)
	s := seal.NewSealer(r)
	o := seal.NewOpener(r)
	salts := map[string]bool{}
	for i := range 4 {
		datagram := s.Seal(nil, seal.Gossip, nil)
		salts[string(datagram[2:18])] = true
		if _, _, err := o.Open(datagram); err != nil {
			t.Fatal(err)
		}
		if i == 1 {
			s.Exhaust(0)
		}
	}
	if len(salts) != 2 {
		t.Errorf("%d salts, want 2", len(salts))
	}
}

// An operator replaces a key in three steps: add the new one, make it the first, remove the old
// one. All datagrams can be opened meanwhile.
func TestReplacingAKeyLosesNoDatagram(t *testing.T) {
	t.Run("a key", func(t *testing.T) { replaceKey(t, []byte{1}, 1, seal.ErrForged) })
	t.Run("no key", func(t *testing.T) { replaceKey(t, nil, plain, seal.ErrUnsealed) })
}

// replaceKey replaces the key first by the key 2. An enforcer that has not been changed has the keys before. In the end, its
// datagrams get the error refused.
func replaceKey(t *testing.T, before []byte, first byte, refused error) {
	ra, rb := ring(t, first, 2), ring(t, first, 2)
	s := seal.NewSealer(ra)
	o := seal.NewOpener(rb)
	exchange := func(step string, want error) []byte {
		t.Helper()
		datagram := s.Seal(nil, seal.Gossip, nil)
		if _, _, err := o.Open(bytes.Clone(datagram)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", step, err, want)
		}
		return datagram
	}
	if _, _, err := seal.NewOpener(ring(t, before...)).Open(s.Seal(nil, seal.Gossip, nil)); err != nil {
		t.Errorf("only the sender has both keys: %v", err)
	}
	exchange("both sides have both keys", nil)
	set(t, ra, 2, first)
	exchange("the new key is first at the sender", nil)
	set(t, rb, 2, first)
	exchange("the new key is first on both sides", nil)
	old := seal.NewSealer(ring(t, before...))
	if _, _, err := o.Open(old.Seal(nil, seal.Gossip, nil)); err != nil {
		t.Errorf("a datagram with the old key before its removal: %v", err)
	}
	set(t, ra, 2)
	set(t, rb, 2)
	exchange("the old key is removed", nil)
	if _, _, err := o.Open(old.Seal(nil, seal.Gossip, nil)); !errors.Is(err, refused) {
		t.Errorf("a datagram with the old key after its removal: %v, want %v", err, refused)
	}
	set(t, ra, 3)
	exchange("only the sender has the key", seal.ErrForged)
}

func TestTheNumberOfSessionsIsLimited(t *testing.T) {
	r := ring(t, 1)
	o := seal.NewOpener(r)
	faithful := seal.NewSealer(r)
	var first []byte
	for i := range seal.MaxSessions + 100 {
		if _, _, err := o.Open(faithful.Seal(nil, seal.Gossip, nil)); err != nil {
			t.Fatal(err)
		}
		datagram := seal.NewSealer(r).Seal(nil, seal.Gossip, nil)
		if i == 0 {
			first = bytes.Clone(datagram)
		}
		if _, _, err := o.Open(datagram); err != nil {
			t.Fatal(err)
		}
	}
	if got := o.Sessions(); got != seal.MaxSessions {
		t.Errorf("%d sessions, want %d", got, seal.MaxSessions)
	}
	if _, _, err := o.Open(first); err != nil {
		t.Errorf("the session that was unused for the longest time: %v, want it removed", err)
	}
}

// FuzzOpen opens arbitrary bytes. Open must not panic, and must accept only what a Sealer
// produced.
func FuzzOpen(f *testing.F) {
	r := ring(f, 1, 2)
	for _, keys := range []*seal.Ring{nil, r, ring(f, 3)} {
		s := seal.NewSealerWithSalts(keys, 0xa0)
		for _, payload := range []string{"", "counts", strings.Repeat("x", 40)} {
			f.Add(s.Seal(nil, seal.Gossip, []byte(payload)))
			f.Add(s.Seal(nil, seal.Membership, []byte(payload)))
		}
	}
	f.Fuzz(func(t *testing.T, datagram []byte) {
		if len(datagram) > 1500 {
			return // longer than any datagram
		}
		plain := seal.NewOpener(nil)
		whole := bytes.Clone(datagram)
		if channel, payload, err := plain.Open(datagram); err == nil {
			if again := seal.NewSealer(nil).Seal(nil, channel, payload); !bytes.Equal(again, whole) {
				t.Fatalf("%x opens to %x, which seals to %x", whole, payload, again)
			}
		}
		o := seal.NewOpener(r)
		_, _, err := o.Open(bytes.Clone(whole))
		if err != nil && o.Sessions() > 0 {
			t.Fatal("a datagram that did not open left a session")
		}
		if _, _, again := o.Open(bytes.Clone(whole)); again == nil || err == nil && !errors.Is(again, seal.ErrReplayed) {
			t.Fatalf("opened again: %v after %v", again, err)
		}
	})
}

func BenchmarkDatagram(b *testing.B) {
	for _, r := range []*seal.Ring{nil, ring(b, 1)} {
		for _, size := range []int{60, 300, 1200} {
			payload := make([]byte, size)
			name := fmt.Sprintf("keys=%d/size=%d", len(r.Keys()), size)
			s := seal.NewSealer(r)
			o := seal.NewOpener(r)
			b.Run(name+"/seal", func(b *testing.B) {
				buf := make([]byte, 0, size+seal.Overhead)
				b.ReportAllocs()
				b.SetBytes(int64(size))
				for b.Loop() {
					s.Seal(buf, seal.Gossip, payload)
				}
			})
			b.Run(name+"/seal and open", func(b *testing.B) {
				buf := make([]byte, 0, size+seal.Overhead)
				b.ReportAllocs()
				b.SetBytes(int64(size))
				for b.Loop() {
					if _, _, err := o.Open(s.Seal(buf, seal.Gossip, payload)); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
	b.Run("forged", func(b *testing.B) {
		r := ring(b, 1, 2)
		whole := seal.NewSealer(ring(b, 3)).Seal(nil, seal.Gossip, make([]byte, 300))
		o := seal.NewOpener(r)
		datagram := make([]byte, len(whole))
		b.ReportAllocs()
		for b.Loop() {
			copy(datagram, whole)
			if _, _, err := o.Open(datagram); err == nil {
				b.Fatal("opened")
			}
		}
	})
}
