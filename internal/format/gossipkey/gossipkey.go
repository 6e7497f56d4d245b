// Package gossipkey has the keys that encrypt messages between the enforcers of a pool, and the
// format of key files. The manager creates the keys. Enforcers derive ciphers from them.
package gossipkey

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const (
	// Size is the size of a key in bytes.
	Size = 32

	// Max is the highest number of keys in a pool. An enforcer may have to try all of them on
	// each message, so it is small.
	Max = 4
)

// howToMakeOne is the end of each error about a key.
const howToMakeOne = "write 32 random bytes in base64 on a line of its own, as `openssl rand -base64 32` prints them"

// Key is a secret that the enforcers of a pool share. Printing it shows a fingerprint, not the
// secret.
type Key struct {
	secret [Size]byte
	plain  bool
}

// plainLine stands for messages without a key. A pool that has run without a key gets one by the usual rotation, with this
// line as the old key.
const plainLine = "plain"

// IsPlain reports whether k is the line "plain" of a key file, which has no secret.
func (k Key) IsPlain() bool { return k.plain }

// String returns the fingerprint: 8 hexadecimal digits, different for each key.
func (k Key) String() string {
	if k.plain {
		return plainLine
	}
	digest, err := hkdf.Key(sha256.New, k.secret[:], nil, "sluice gossip fingerprint", 4)
	if err != nil {
		return "unknown"
	}
	return hex.EncodeToString(digest)
}

// GoString returns the same as String.
func (k Key) GoString() string { return k.String() }

// Derive returns a cipher for a salt and a purpose.
func (k Key) Derive(salt []byte, purpose string) (cipher.AEAD, error) {
	secret, err := hkdf.Key(sha256.New, k.secret[:], salt, purpose, Size)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// HashSeed returns the hash seed of a new pool with this key. A holder of the key can join the pool, and so learns its seed anyway.
func (k Key) HashSeed() (seed [16]byte, err error) {
	secret, err := hkdf.Key(sha256.New, k.secret[:], nil, "sluice hash seed", len(seed))
	copy(seed[:], secret)
	return seed, err
}

// New returns a key with bytes from random.
func New(random io.Reader) (Key, error) {
	var k Key
	_, err := io.ReadFull(random, k.secret[:])
	return k, err
}

// Format returns the text of a key file, with the keys in the given order.
func Format(keys []Key) []byte {
	var text []byte
	for _, k := range keys {
		if k.plain {
			text = append(text, plainLine...)
		} else {
			text = base64.StdEncoding.AppendEncode(text, k.secret[:])
		}
		text = append(text, '\n')
	}
	return text
}

// Parse reads a key file. It has one key per line, in base64. Empty lines and lines that begin
// with '#' are ignored. Parse returns 1 to Max different keys, of which at least one is not "plain".
// The error has the number of the invalid line, but never its text.
func Parse(text []byte) ([]Key, error) {
	var keys []Key
	number := 0
	for line := range bytes.Lines(textfile.UTF8(text)) {
		number++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, err := parseLine(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d %w: %s", number, err, howToMakeOne)
		case len(keys) == Max:
			return nil, fmt.Errorf("line %d has one key too many: keep at most %d, with the key that encrypts first", number, Max)
		case slices.Contains(keys, key):
			return nil, fmt.Errorf("line %d repeats a key: write each key once", number)
		}
		keys = append(keys, key)
	}
	if !slices.ContainsFunc(keys, func(k Key) bool { return !k.plain }) {
		return nil, fmt.Errorf("the file has no key: %s", howToMakeOne)
	}
	return keys, nil
}

// parseLine reads one key. Its error continues a sentence about the line.
func parseLine(line []byte) (Key, error) {
	if string(line) == plainLine {
		return Key{plain: true}, nil
	}
	secret, err := base64.StdEncoding.AppendDecode(nil, line)
	if err != nil {
		return Key{}, errors.New("is not base64")
	}
	if len(secret) != Size {
		return Key{}, fmt.Errorf("has a key of %d bytes", len(secret))
	}
	return Key{secret: [Size]byte(secret)}, nil
}
