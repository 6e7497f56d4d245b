// Package textfile reads text as people save it, and names the usual causes of errors in YAML.
package textfile

import (
	"bytes"
	"fmt"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// UTF8 removes a byte-order mark, and converts text that has the mark of UTF-16, as from PowerShell.
func UTF8(text []byte) []byte {
	converted, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), text)
	if err != nil {
		return text // its parser reports the damage
	}
	return converted
}

// Explain adds the likely cause to an error about YAML, if it is hard to see. It returns nil for nil.
func Explain(err error, text []byte) error {
	if err == nil {
		return nil
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if cause := causeIn(line); cause != "" {
			return fmt.Errorf("%w\nline %d of the file %s", err, number, cause)
		}
	}
	return err
}

func causeIn(line []byte) string {
	line, _, _ = bytes.Cut(bytes.TrimLeft(line, " "), []byte("#"))
	switch {
	case bytes.HasPrefix(line, []byte("\t")):
		return "has a tab in its indent: YAML needs spaces"
	case bytes.HasPrefix(line, []byte("```")):
		return "is a Markdown fence: remove it"
	case bytes.ContainsRune(line, '\u00a0'):
		return "has a no-break space: replace it by a plain space"
	case bytes.IndexByte(line, 0) >= 0:
		return "has zero bytes, like UTF-16: save the file as UTF-8"
	}
	return ""
}
