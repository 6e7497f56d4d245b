// Package accesslog reads the access logs of proxies, and returns their requests in order of time.
//
// The last line of a log can be its earliest request: proxies write a line when a request ends, and kubectl prints
// one pod after the other. So a Reader parses all input before it returns the first request. It sorts the requests in
// a buffer of fixed size, writes each full buffer to a temporary file as a run, and merges the runs.
package accesslog

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Options configure a Reader. The zero value detects the formats, and takes the logged address as the client's.
type Options struct {
	// Stdin is read for the path "-".
	Stdin io.Reader

	// Format is the only format to accept. If it is empty, each line may have any format.
	Format Format

	// Fields map the fields of JSON or CSV to the values of a request. Each is VALUE=FIELD, see FieldValues. Lines without
	// these fields are read as usual. For HAProxy, they name the captured headers: capture.0, capture.1 and so on.
	Fields []string

	// TrustedHops is the number of proxies in front of the one that wrote the log. If it is above 0, the client's
	// address comes from X-Forwarded-For.
	TrustedHops int

	// Progress is called every few thousand lines, with the bytes done and their total. Parsing counts as the first
	// half of the work, and Next as the second. The total is 0 while a pipe is being read.
	Progress func(read, total int64)

	// Context stops the parsing when it ends, also while a pipe is silent. It may be nil.
	Context context.Context

	bufferSize int // replaces the constant in tests
}

// Entry is one request.
type Entry struct {
	Time     limit.Instant // the start of the request, if the format tells it, and otherwise its end
	Duration limit.Span    // 0 if unknown
	HTTP     request.HTTP  // canonical, as an enforcer would see it
	Status   int           // 0 if unknown
	Usage    request.Usage // only from Options.Fields
	File     string
	Line     int // from 1
}

// Reader returns the requests of logs. It is not safe for concurrent use.
type Reader struct {
	options Options
	custom  *fieldMap // nil without Options.Fields
	inputs  []input
	summary Summary
	sorter  sorter
	merger  merger
	decoder decoder

	loaded   bool
	err      error // of Load
	size     int64 // of all inputs in bytes, or 0 if unknown
	read     int64 // bytes
	returned int64 // requests
}

// progressEvery is the number of requests between two calls of Options.Progress.
const progressEvery = 4096

// Open checks that the files exist, and returns a Reader for them. The path "-" is Options.Stdin.
func Open(paths []string, o Options) (*Reader, error) {
	if err := o.Format.check(); err != nil {
		return nil, err
	}
	custom, err := parseFieldMap(o.Fields, o.Format)
	if err != nil {
		return nil, err
	}
	if o.TrustedHops < 0 {
		return nil, fmt.Errorf("the number of trusted hops is %d: write 0 or more", o.TrustedHops)
	}
	if len(paths) == 0 {
		return nil, errors.New("no log: name a file, or - for standard input")
	}
	if o.Context == nil {
		o.Context = context.Background()
	}
	inputs, size, err := findInputs(paths, o.Stdin)
	if err != nil {
		return nil, err
	}
	return &Reader{options: o, custom: custom, inputs: inputs, size: size, sorter: newSorter(o.bufferSize)}, nil
}

// Load parses all logs, which completes the Summary. The first call of Next does that too.
func (r *Reader) Load() error {
	if !r.loaded {
		r.loaded = true
		r.err = r.load()
		if r.err != nil {
			_ = r.sorter.close()
		}
	}
	return r.err
}

func (r *Reader) load() error {
	p := newParser(&r.options, len(r.inputs), &r.summary, &r.sorter)
	p.fields.custom = r.custom
	p.fields.matched = make([]bool, len(r.options.Fields))
	for i := range r.inputs {
		if err := r.parseInput(p, i); err != nil {
			return err
		}
	}
	if err := p.checkMatched(r.inputs); err != nil {
		return err
	}
	if err := r.sorter.finish(); err != nil {
		return err
	}
	r.summary.First, r.summary.Last = r.sorter.span()
	p.recorder.finish()
	r.Rewind()
	return nil
}

// Next returns the next request in order of time, or io.EOF. The Entry and its strings are valid until the next call:
// clone a string to keep it. Only its route stays valid, and entries with the same route usually share one.
func (r *Reader) Next() (*Entry, error) {
	if err := r.Load(); err != nil {
		return nil, err
	}
	at, record, err := r.merger.next()
	if err != nil {
		return nil, err
	}
	r.returned++
	if r.options.Progress != nil && (r.returned%progressEvery == 0 || r.returned == r.summary.Requests) {
		done := (1 + float64(r.returned)/float64(r.summary.Requests)) / 2
		r.options.Progress(int64(done*float64(r.read)), r.read)
	}
	return r.decoder.decode(at, record, r.inputs), nil
}

// Rewind makes Next begin again with the first request. It also works for standard input.
func (r *Reader) Rewind() {
	r.returned = 0
	r.merger = newMerger(r.sorter.runs)
}

// Summary describes the logs. It is complete after Load, or the first call of Next.
func (r *Reader) Summary() Summary { return r.summary }

// Close frees the temporary file. The end of the process does that too, whatever its cause.
func (r *Reader) Close() error {
	r.loaded = true
	r.err = errors.New("the log is closed")
	return r.sorter.close()
}

// countRead adds bytes that were read from an input.
func (r *Reader) countRead(n int) {
	r.read += int64(n)
	switch {
	case r.options.Progress == nil:
	case r.size == 0:
		r.options.Progress(r.read, 0)
	default:
		r.options.Progress(min(r.read, r.size)/2, r.size) // a log can grow while it is read
	}
}
