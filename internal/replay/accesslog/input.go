package accesslog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const (
	// maxLine is the number of bytes from which a line is unreadable. Proxies accept at most 1 MiB of headers by default.
	maxLine = 2 << 20

	// blockSize is the number of bytes in one read. A block fits into a processor's cache. Doubling it leads to maxLine.
	blockSize = 128 << 10

	// sniffSize is the number of bytes from which the type of a file is told.
	sniffSize = 512
)

// input is a file or standard input.
type input struct {
	name  string
	stdin io.Reader   // nil for a file
	info  os.FileInfo // nil if stdin is not a file
}

func (in *input) regular() bool { return in.info != nil && in.info.Mode().IsRegular() }

// findInputs returns the inputs for paths and their size in bytes, which is 0 if one of them is a pipe.
func findInputs(paths []string, stdin io.Reader) (inputs []input, size int64, err error) {
	known := true
	for _, path := range paths {
		in, err := findInput(path, stdin)
		if err != nil {
			return nil, 0, err
		}
		for _, other := range inputs {
			if in.stdin != nil && other.stdin != nil || in.regular() && os.SameFile(in.info, other.info) {
				return nil, 0, fmt.Errorf("%s and %s are the same log: name it once, or its requests count twice", other.name, in.name)
			}
		}
		known = known && in.regular()
		if known {
			size += in.info.Size()
		} else {
			size = 0
		}
		inputs = append(inputs, in)
	}
	return inputs, size, nil
}

func findInput(path string, stdin io.Reader) (input, error) {
	if path == "-" {
		if stdin == nil {
			return input{}, errors.New("there is no standard input: name a file")
		}
		in := input{name: "standard input", stdin: stdin}
		if f, ok := stdin.(*os.File); ok {
			in.info, _ = f.Stat()
		}
		return in, nil
	}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a folder: name the logs in it", path)
	}
	return input{name: path, info: info}, err
}

// open returns the bytes of an input. Reading a pipe stops when ctx ends. Call done afterwards.
func (in *input) open(ctx context.Context) (raw io.Reader, done func(), _ error) {
	raw = in.stdin
	done = func() {}
	if raw == nil {
		f, err := os.Open(in.name)
		if err != nil {
			return nil, nil, err
		}
		raw = f
		done = func() { _ = f.Close() }
	}
	if !in.regular() {
		raw = &pipe{ctx: ctx, from: raw}
	}
	return raw, done, nil
}

// parseInput gives the lines of an input to p.
func (r *Reader) parseInput(p *parser, index int) error {
	in := &r.inputs[index]
	raw, done, err := in.open(r.options.Context)
	if err != nil {
		return err
	}
	defer done()
	p.begin(index, in.name)
	text, err := openText(counter{raw, r.countRead})
	if err == nil {
		err = eachLine(r.options.Context, text, maxLine, p.parse)
	}
	p.end()
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		p.warn("is truncated: only its first %d lines were read", p.number)
	case errors.Is(err, gzip.ErrHeader) && p.number > 0:
		p.warn("has other data after its gzip data: only its first %d lines were read", p.number)
	case err != nil:
		return fmt.Errorf("%s: %w", in.name, err)
	}
	return nil
}

// openText unpacks gzip, and converts the text to UTF-8.
func openText(raw io.Reader) (io.Reader, error) {
	buffered, head := peek(raw)
	if bytes.HasPrefix(head, []byte("\x1f\x8b")) {
		unpacked, err := gzip.NewReader(bufio.NewReaderSize(buffered, blockSize))
		if err != nil {
			return nil, err
		}
		buffered = unpacked
	}
	text, head := peek(textfile.NewReader(bufio.NewReaderSize(buffered, blockSize)))
	firstLine, _, _ := bytes.Cut(bytes.TrimLeft(head, "\x00"), []byte("\n")) // logrotate's copytruncate can leave zeros
	if bytes.IndexByte(firstLine, 0) >= 0 {
		return nil, errors.New("this is not a log: name one in UTF-8, in UTF-16 with its byte-order mark, or with gzip")
	}
	return text, nil
}

// peek returns the first bytes of r, and a reader that returns all of r, including its error.
func peek(r io.Reader) (all io.Reader, head []byte) {
	head = make([]byte, sniffSize)
	n := 0
	for n < len(head) {
		read, err := r.Read(head[n:])
		n += read
		if err != nil {
			r = failed{err}
			break
		}
	}
	return io.MultiReader(bytes.NewReader(head[:n]), r), head[:n]
}

var errLongLine = fmt.Errorf("the line has %d MiB or more", maxLine>>20)

// eachLine calls f with each line of r, which is valid only during the call. After an error it drops an incomplete line.
// Of a long line, f gets only the first bytes. Longest is their number, and must be a power of two above blockSize.
func eachLine(ctx context.Context, r io.Reader, longest int, f func(line string) error) error {
	buffer := make([]byte, 0, blockSize)
	skipping := false // the rest of a long line
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		if len(buffer) == longest {
			if err := f(view(buffer)); err != nil {
				return err
			}
			buffer = buffer[:0]
			skipping = true
		} else if len(buffer) == cap(buffer) {
			buffer = append(make([]byte, 0, 2*len(buffer)), buffer...)
		}
		searched := len(buffer)
		n, readErr := r.Read(buffer[searched:cap(buffer)])
		rest := buffer[:searched+n]
		if skipping {
			var ended bool
			_, rest, ended = bytes.Cut(rest, []byte("\n"))
			skipping = !ended
		}
		for {
			i := bytes.IndexByte(rest[searched:], '\n')
			if i < 0 {
				break
			}
			if err := f(view(rest[:searched+i])); err != nil {
				return err
			}
			rest = rest[searched+i+1:]
			searched = 0
		}
		switch {
		case errors.Is(readErr, io.EOF) && len(rest) > 0:
			return f(view(rest))
		case errors.Is(readErr, io.EOF):
			return nil
		case readErr != nil:
			return readErr
		}
		rest = bytes.TrimLeft(rest, "\x00") // zeros before a line don't count as its length
		if cap(rest) == cap(buffer) {       // copying a long line onto itself after each short read would take quadratic time
			buffer = rest
		} else {
			buffer = append(buffer[:0], rest...)
		}
	}
}

// failed is a reader that has ended.
type failed struct{ err error }

func (f failed) Read([]byte) (int, error) { return 0, f.err }

// counter reports the size of each read.
type counter struct {
	from  io.Reader
	count func(int)
}

func (c counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.count(n)
	return n, err
}

// pipe is a reader that stops waiting when its context ends. The abandoned read then still owns the buffer.
type pipe struct {
	ctx    context.Context
	from   io.Reader
	buffer []byte
}

func (p *pipe) Read(into []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	if p.ctx.Done() == nil {
		return p.from.Read(into)
	}
	if p.buffer == nil {
		p.buffer = make([]byte, blockSize)
	}
	var n int
	done := make(chan error, 1)
	go func() {
		var err error
		n, err = p.from.Read(p.buffer[:min(len(into), blockSize)])
		done <- err
	}()
	select {
	case err := <-done:
		return copy(into, p.buffer[:n]), err
	case <-p.ctx.Done():
		return 0, p.ctx.Err()
	}
}
