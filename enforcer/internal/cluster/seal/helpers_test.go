package seal_test

import (
	"bytes"
	"encoding/base64"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// plain selects the line "plain" instead of a key.
const plain = 0

// key returns a key whose bytes are all b.
func key(t testing.TB, b byte) gossipkey.Key {
	t.Helper()
	keys, err := gossipkey.Parse(append(line(b), line(^b)...)) // a file needs a key besides "plain"
	if err != nil {
		t.Fatal(err)
	}
	return keys[0]
}

// line returns key(b) as a line of a key file.
func line(b byte) []byte {
	if b == plain {
		return []byte("plain\n")
	}
	text := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{b}, gossipkey.Size))
	return append([]byte(text), '\n')
}

// ring returns a Ring of keys, or nil without any.
func ring(t testing.TB, keys ...byte) *seal.Ring {
	t.Helper()
	if len(keys) == 0 {
		return nil
	}
	var all []gossipkey.Key
	for _, b := range keys {
		all = append(all, key(t, b))
	}
	r, err := seal.NewRing(all...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// set replaces the keys of a ring.
func set(t testing.TB, r *seal.Ring, keys ...byte) {
	t.Helper()
	if err := r.Set(ring(t, keys...).Keys()); err != nil {
		t.Fatal(err)
	}
}
