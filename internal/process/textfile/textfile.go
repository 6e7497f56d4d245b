// Package textfile reads text as people save it.
package textfile

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader removes a byte-order mark, and converts text that has the mark of UTF-16, as from PowerShell.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, decoder())
}

// UTF8 is NewReader for a whole text.
func UTF8(text []byte) []byte {
	converted, _, _ := transform.Bytes(decoder(), text) // the decoders replace what is invalid
	return converted
}

// decoder also removes a second mark, which a script adds if it saves a file with one again.
func decoder() transform.Transformer {
	return transform.Chain(unicode.BOMOverride(transform.Nop), unicode.BOMOverride(transform.Nop))
}
