package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/dchest/siphash"
)

// signatureSize is the number of bytes of a signature.
const signatureSize = 12

// Sign returns b with a signature appended. Any node of the pool can verify the signature until the hash seed changes.
func (e *Engine) Sign(b []byte) []byte {
	seed := e.meters.rules().Seed
	mac := hmac.New(sha256.New, seed[:])
	mac.Write(b)
	return mac.Sum(b)[:len(b)+signatureSize]
}

// Verify checks the signature that Sign has appended, and returns the bytes without it. It returns false if the signature is
// wrong.
func (e *Engine) Verify(signed []byte) (b []byte, ok bool) {
	if len(signed) < signatureSize {
		return nil, false
	}
	b = slices.Clip(signed[:len(signed)-signatureSize])
	return b, hmac.Equal(e.Sign(b), signed)
}

// Tag returns a keyed hash of some bytes. All enforcers of a pool compute the same one, and callers cannot.
// It is cheaper than Sign, whose format stored handles depend on.
func (e *Engine) Tag(b []byte) (tag [16]byte) {
	// Tags have their own secret, which is the hash of the label "tag". The text that is hashed for a counter's key is always
	// longer than that label, so no counter's key can reveal the secret.
	seed := e.meters.rules().Seed
	k0, k1 := siphash.Hash128(binary.LittleEndian.Uint64(seed[:8]), binary.LittleEndian.Uint64(seed[8:]), []byte("tag"))
	hi, lo := siphash.Hash128(k0, k1, b)
	binary.BigEndian.PutUint64(tag[:8], hi)
	binary.BigEndian.PutUint64(tag[8:], lo)
	return tag
}
