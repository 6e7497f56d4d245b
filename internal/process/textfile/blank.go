package textfile

import (
	"bytes"
	"errors"
)

// ErrEmptied is the reason to keep the last version of a file that had limits, and is blank now. A shell empties a file
// before the command that writes it has run, and leaves it empty if that command fails.
var ErrEmptied = errors.New(`the file has become empty: if you mean to remove its limits, write a comment such as "# no limits" into it`)

// IsBlank reports whether a file has only white space.
func IsBlank(content []byte) bool { return len(bytes.TrimSpace(content)) == 0 }
