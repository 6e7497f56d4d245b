package accesslog

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// shortReads returns at most one page for each read, as a pipe may.
type shortReads struct{ io.Reader }

func (s shortReads) Read(b []byte) (int, error) { return s.Reader.Read(b[:min(len(b), 4096)]) }

func TestALongLineFromAPipeTakesAsLongAsFromAFile(t *testing.T) {
	suite.Only(t, suite.Timing)
	text := strings.Repeat("x", 16<<20)
	read := func(r io.Reader) time.Duration {
		began := time.Now()
		length := 0
		err := eachLine(t.Context(), r, maxOtherLine, func(line string) error {
			length = len(line)
			return nil
		})
		if err != nil || length != len(text) {
			t.Fatalf("got a line of %d bytes, and %v", length, err)
		}
		return time.Since(began)
	}
	fromFile := read(strings.NewReader(text))
	if fromPipe := read(shortReads{strings.NewReader(text)}); fromPipe > 10*fromFile {
		t.Errorf("the line takes %v from a pipe, and %v from a file", fromPipe, fromFile)
	}
}
