package names

import (
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/policy"
)

// MaxPart is the greatest length of a part of a name, in bytes. The length fits into one byte.
const MaxPart = 255

// MaxSize is the greatest size of a name, see Table.Take.
const MaxSize = nameBytes + policy.MaxKey*(1+MaxPart)

// cutMark ends a part that was longer.
const cutMark = "…"

// join copies the parts into one string, each after its length.
func join(parts []string) string {
	var room [policy.MaxKey * (1 + MaxPart)]byte
	text := room[:0]
	for _, p := range parts[:min(len(parts), policy.MaxKey)] {
		mark := ""
		if len(p) > MaxPart {
			end := MaxPart - len(cutMark)
			for back := 1; back < utf8.UTFMax && !utf8.RuneStart(p[end]); back++ {
				end--
			}
			p = p[:end]
			mark = cutMark
		}
		text = append(append(append(text, byte(len(p)+len(mark))), p...), mark...)
	}
	return string(text)
}

// split reverses join. The result is never nil.
func split(text string) []string {
	parts := []string{}
	for text != "" {
		end := 1 + int(text[0])
		parts = append(parts, text[1:end])
		text = text[end:]
	}
	return parts
}
