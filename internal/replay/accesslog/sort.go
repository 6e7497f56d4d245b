package accesslog

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// bufferSize is the number of bytes of records that are sorted in memory. That is about 30,000 requests.
	bufferSize = 4 << 20

	// frameSize is the number of bytes before each record of a run: its time and its length.
	frameSize = 8 + 4
)

// item is a request in the buffer of a sorter.
type item struct {
	time       limit.Instant // as logged
	duration   limit.Span    // to subtract from time, if that is the end of the request
	start, end int32         // of the record in the buffer
	stream     int32         // the file and pod; see spread
	whole      bool          // time has only whole seconds
}

// run is a sequence of records in order of time.
type run struct {
	data         io.ReaderAt
	offset, size int64
	first, last  limit.Instant
}

// sorter turns requests into runs. A log that fits into the buffer needs no file.
type sorter struct {
	size     int
	records  []byte
	items    []item
	spreader spreader

	runs    []run
	file    *os.File
	writer  *bufio.Writer
	written int64
}

func newSorter(size int) sorter { return sorter{size: cmp.Or(size, bufferSize)} }

func (s *sorter) add(f *fields, stream int32, file, line int) error {
	start := len(s.records)
	s.records = appendRecord(s.records, f, file, line)
	it := item{time: f.time, start: int32(start), end: int32(len(s.records)), stream: stream, whole: f.whole}
	if f.ended {
		it.duration = f.duration
	}
	s.items = append(s.items, it)
	if len(s.records) < s.size {
		return nil
	}
	return s.spill(ready(s.items))
}

// spill writes the first n items as a run to the file, and keeps the others.
func (s *sorter) spill(n int) (err error) {
	if s.file == nil {
		if s.file, err = createTemp(); err != nil {
			return tempError(err)
		}
		s.writer = bufio.NewWriterSize(s.file, blockSize)
	}
	from := s.items[n-1].end
	r := s.write(s.writer, n)
	if err := s.writer.Flush(); err != nil {
		return tempError(err)
	}
	r.data = s.file
	r.offset = s.written
	s.runs = append(s.runs, r)
	s.written += r.size

	s.records = append(s.records[:0], s.records[from:]...)
	s.items = append(s.items[:0], s.items[n:]...)
	for i := range s.items {
		s.items[i].start -= from
		s.items[i].end -= from
	}
	return nil
}

func tempError(err error) error {
	return fmt.Errorf("cannot sort the log in a temporary file: %w: set TMPDIR to a folder with room for the unpacked log", err)
}

// write sorts the first n items, and writes their records. The Flush of w reports an error.
func (s *sorter) write(w *bufio.Writer, n int) run {
	s.spreader.spread(s.items, n)
	items := s.items[:n]
	for i := range items {
		items[i].time -= limit.Instant(items[i].duration)
	}
	slices.SortFunc(items, func(a, b item) int {
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return cmp.Compare(a.start, b.start)
	})
	r := run{first: items[0].time, last: items[len(items)-1].time}
	frame := make([]byte, frameSize)
	for _, it := range items {
		binary.LittleEndian.PutUint64(frame, uint64(it.time))
		binary.LittleEndian.PutUint32(frame[8:], uint32(it.end-it.start))
		_, _ = w.Write(frame)
		_, _ = w.Write(s.records[it.start:it.end])
		r.size += frameSize + int64(it.end-it.start)
	}
	return r
}

// finish turns the rest of the buffer into a run in memory.
func (s *sorter) finish() error {
	if len(s.items) == 0 {
		return nil
	}
	data := bytes.NewBuffer(make([]byte, 0, len(s.records)+frameSize*len(s.items)))
	w := bufio.NewWriter(data)
	r := s.write(w, len(s.items))
	err := w.Flush()
	r.data = bytes.NewReader(data.Bytes())
	s.runs = append(s.runs, r)
	s.records = nil
	s.items = nil
	s.writer = nil
	return err
}

// span returns the times of the first and the last request.
func (s *sorter) span() (first, last limit.Instant) {
	for i, r := range s.runs {
		if i == 0 || r.first < first {
			first = r.first
		}
		last = max(last, r.last)
	}
	return first, last
}

func (s *sorter) close() error {
	file := s.file
	*s = sorter{}
	if file == nil {
		return nil
	}
	return file.Close()
}
