// Package clientname writes and reads the hashes by which operators name a client, one for each part of its key.
//
// A hash is "#" and the first digits of the part's SHA-256. It depends on no seed, so an override with a hash works in every
// pool and after any restart. The short form has 8 digits, which a client can make collide with those of another client.
// The long form has 16, like the denial log.
//
// A password can be guessed, so no hash has more than 8 digits of Basic credentials. Their long form continues with the 16
// digits of the user. Those 16 alone stand for the user with any password.
package clientname

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

const (
	shortDigits = 8
	longDigits  = 16
	basicDigits = shortDigits + longDigits
)

// Hash is a hash in any form. The zero value is that of an empty part, and matches nothing.
type Hash struct {
	long   uint64 // of the part, or of the user in Basic credentials
	short  uint32 // of the whole part
	digits uint8
}

// Of returns the long hash of a part.
func Of(part string) Hash {
	if part == "" {
		return Hash{}
	}
	whole := sum(part)
	h := Hash{long: whole, short: uint32(whole >> 32), digits: longDigits}
	if user, ok := basicUser(part); ok {
		h.long = sum(user)
		h.digits = basicDigits
	}
	return h
}

// OfKey returns the long hash of each part as text.
func OfKey(key []string) []string {
	hashes := make([]string, len(key))
	for i, part := range key {
		hashes[i] = Of(part).String()
	}
	return hashes
}

func sum(text string) uint64 {
	var room [256]byte // saves an allocation for usual keys
	all := sha256.Sum256(append(room[:0], text...))
	return binary.BigEndian.Uint64(all[:])
}

func basicUser(part string) (user string, ok bool) {
	scheme, credentials, _ := strings.Cut(part, " ")
	if !strings.EqualFold(scheme, "Basic") {
		return "", false
	}
	decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(credentials))
	user, _, ok = strings.Cut(string(decoded), ":")
	return user, ok && err == nil
}

// Parse reads a hash. It may follow a network, as where Sluice shows a public address.
func Parse(text string) (_ Hash, ok bool) {
	network, digits, _ := strings.Cut(text, "#")
	n := len(digits)
	if n != shortDigits && n != longDigits && n != basicDigits || strings.Trim(digits, "0123456789abcdef") != "" {
		return Hash{}, false
	}
	if _, err := netip.ParsePrefix(network); network != "" && err != nil {
		return Hash{}, false
	}
	short, _ := strconv.ParseUint(digits[:shortDigits], 16, 32)
	h := Hash{short: uint32(short), digits: uint8(n)}
	if h.IsLong() {
		h.long, _ = strconv.ParseUint(digits[n-longDigits:], 16, 64)
	}
	return h, true
}

// IsHash reports whether a text looks like a hash.
func IsHash(text string) bool {
	_, ok := Parse(text)
	return ok
}

// IsLong reports whether the hash is safe from collisions.
func (h Hash) IsLong() bool { return h.digits >= longDigits }

// Matches reports whether h names the part with a long hash.
func (h Hash) Matches(part Hash) bool {
	switch {
	case !part.IsLong():
		return false
	case h.digits == shortDigits:
		return h.short == part.short || h.short == part.InLog().short
	}
	return h == part || h == part.InLog()
}

// InLog returns the hash as the denial log has it: Basic credentials count as their user.
func (h Hash) InLog() Hash {
	if h.digits != basicDigits {
		return h
	}
	return Hash{long: h.long, short: uint32(h.long >> 32), digits: longDigits}
}

// String returns the text that Parse reads, or "" for the zero value.
func (h Hash) String() string {
	switch h.digits {
	case shortDigits:
		return fmt.Sprintf("#%08x", h.short)
	case longDigits:
		return fmt.Sprintf("#%016x", h.long)
	case basicDigits:
		return fmt.Sprintf("#%08x%016x", h.short, h.long)
	}
	return ""
}
