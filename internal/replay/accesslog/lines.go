package accesslog

import (
	"context"
	"fmt"
	"io"
)

// maxOtherLine is the number of bytes at which Lines cuts a line. The API of a log store may return a whole export in one.
const maxOtherLine = 256 << 20

// Lines calls f with each line of some other log, and with its file and number. The paths are as for Open: they may be
// compressed, or "-" for stdin. A line is valid only during the call. Progress is as in Options, and may be nil.
func Lines(ctx context.Context, paths []string, stdin io.Reader, progress func(read, total int64), f func(file string, number int, line string)) error {
	inputs, total, err := findInputs(paths, stdin)
	if err != nil {
		return err
	}
	read := int64(0)
	count := func(n int) {
		read += int64(n)
		if progress != nil {
			progress(read, total)
		}
	}
	for _, in := range inputs {
		if err := in.lines(ctx, count, f); err != nil {
			return fmt.Errorf("%s: %w", in.name, err)
		}
	}
	return nil
}

func (in *input) lines(ctx context.Context, count func(int), f func(file string, number int, line string)) error {
	raw, done, err := in.open(ctx)
	if err != nil {
		return err
	}
	defer done()
	text, err := openText(counter{raw, count})
	if err != nil {
		return err
	}
	number := 0
	return eachLine(ctx, text, maxOtherLine, func(line string) error {
		number++
		f(in.name, number, line)
		return nil
	})
}
