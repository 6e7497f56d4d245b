package replay

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// maxKeyPart is the number of bytes that a result shows of each value of a key. Clients choose their keys, which may be long.
const maxKeyPart = 128

// ShownKey returns a printable copy of a key. A long value is cut, and ends with a hash of the whole value, because tokens
// of one issuer often differ only near their end.
func ShownKey(parts []string) []string {
	key := make([]string, len(parts))
	for i, part := range parts {
		if len(part) > maxKeyPart {
			end := maxKeyPart
			sum := sha256.Sum256([]byte(part))
			for end > maxKeyPart-utf8.UTFMax && !utf8.RuneStart(part[end]) {
				end--
			}
			part = fmt.Sprintf("%s…#%x", part[:end], sum[:4])
		}
		key[i] = strings.Clone(accesslog.Printable(part))
	}
	return key
}

// Hider replaces the values of keys by numbers. Equal values get the same number. A hash would not hide an address, because
// there are few enough to try them all.
type Hider map[string]int

// Hide returns a key with a placeholder for each value that is not empty.
func (h Hider) Hide(key []string) []string {
	hidden := make([]string, len(key))
	for i, part := range key {
		if part != "" {
			h[part] = cmp.Or(h[part], len(h)+1)
			hidden[i] = fmt.Sprint("hidden-", h[part])
		}
	}
	return hidden
}

func (r *Result) hideKeys() {
	r.KeysHidden = true
	hider := Hider{}
	for i := range r.Limits {
		for j := range r.Limits[i].MostDenied {
			c := &r.Limits[i].MostDenied[j]
			c.Key = hider.Hide(c.Key)
		}
	}
}
