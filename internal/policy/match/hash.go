package match

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Seed is the secret key of the hash of all counters. All enforcers of a pool share it, so that
// they compute the same keys. It is secret, so that clients cannot choose values with colliding
// keys.
type Seed [16]byte

// ownLimits is hashed instead of a limit's ID, for limits that callers send.
const ownLimits = 0

// hasher computes the keys of counters with SipHash-2-4, 128 bits. It caches the first keys of
// the last request. When a client floods the enforcer, successive requests have the same keys,
// and comparing them is several times as fast as hashing.
type hasher struct {
	seed   Seed
	text   []byte
	asked  int // number of keys computed for the current request
	recent [4]recentKey
}

// begin prepares for the keys of the next request.
func (h *hasher) begin(seed Seed) {
	h.asked = 0
	if h.seed != seed {
		*h = hasher{seed: seed, text: h.text}
	}
}

// hash returns the key of a limit's counter for the given key parts.
func (h *hasher) hash(id uint64, parts []string) limit.Key {
	if h.asked >= len(h.recent) {
		return h.compute(id, parts)
	}
	r := &h.recent[h.asked]
	h.asked++
	if !r.matches(id, parts) {
		r.key = h.compute(id, parts)
		r.store(id, parts)
	}
	return r.key
}

func (h *hasher) compute(id uint64, parts []string) limit.Key {
	h.text = encodeKey(h.text[:0], id, parts)
	hi, lo := siphash.Hash128(binary.LittleEndian.Uint64(h.seed[:8]), binary.LittleEndian.Uint64(h.seed[8:]), h.text)
	if hi|lo == 0 {
		lo = 1 // no counter has the zero Key
	}
	return limit.Key{Hi: hi, Lo: lo}
}

// Hash returns the key of a counter that belongs to no policy.
func Hash(seed Seed, id uint64, parts []string) limit.Key {
	h := hasher{seed: seed, text: make([]byte, 0, 256)}
	return h.compute(id, parts)
}

// recentKey is a cached key with its input. Long inputs are not cached.
type recentKey struct {
	key   limit.Key
	id    uint64
	parts int      // number of parts + 1; 0: nothing is cached
	ends  [4]uint8 // end of each part in text
	text  [44]byte
}

// matches reports whether the cached key belongs to this input.
func (r *recentKey) matches(id uint64, parts []string) bool {
	if r.id != id || r.parts != len(parts)+1 {
		return false
	}
	begin := uint8(0)
	for i, p := range parts {
		end := r.ends[i]
		if string(r.text[begin:end]) != p {
			return false
		}
		begin = end
	}
	return true
}

// store caches the input of the key, if it is short enough.
func (r *recentKey) store(id uint64, parts []string) {
	r.parts = 0
	if len(parts) > len(r.ends) {
		return
	}
	end := 0
	for i, p := range parts {
		if len(p) > len(r.text)-end {
			return
		}
		end += copy(r.text[end:], p)
		r.ends[i] = uint8(end)
	}
	r.id = id
	r.parts = len(parts) + 1
}

// encodeKey appends the limit's ID and the parts. Each part follows its length, so different
// lists never have the same encoding.
func encodeKey(out []byte, id uint64, parts []string) []byte {
	out = binary.LittleEndian.AppendUint64(out, id)
	for _, p := range parts {
		out = binary.AppendUvarint(out, uint64(len(p)))
		out = append(out, p...)
	}
	return out
}
