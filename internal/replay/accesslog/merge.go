package accesslog

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// mergeMemory is the number of bytes that the buffers of all runs share.
	mergeMemory = 2 << 20

	// minRunBuffer is the size of the smallest buffer. Above 2,048 runs, which is 8 GiB of records, a log in random
	// order takes another KiB for each run.
	minRunBuffer = 1 << 10
)

// cursor reads a run.
type cursor struct {
	run                  // offset and size are those of the unread part
	order  int           // of the run; decides between equal times
	time   limit.Instant // of the next record
	buffer []byte
	rest   []byte // read into the buffer, but not yet returned
}

// fill reads until rest has n bytes.
func (c *cursor) fill(n int) error {
	if len(c.rest) >= n {
		return nil
	}
	if len(c.buffer) < n {
		c.buffer = make([]byte, n)
	}
	kept := copy(c.buffer, c.rest)
	size := min(int64(len(c.buffer)-kept), c.size)
	c.rest = c.buffer[:kept+int(size)]
	if read, err := c.data.ReadAt(c.rest[kept:], c.offset); int64(read) < size {
		return fmt.Errorf("cannot read the temporary file of the log: %s", err.Error()) // not io.EOF, which ends the log
	}
	c.offset += size
	c.size -= size
	return nil
}

func (c *cursor) done() bool { return len(c.rest) == 0 && c.size == 0 }

// take returns the next record, which is valid until the next call. It sets time to that of the record after it.
func (c *cursor) take() ([]byte, error) {
	if err := c.fill(frameSize); err != nil {
		return nil, err
	}
	end := frameSize + int(binary.LittleEndian.Uint32(c.rest[8:]))
	if err := c.fill(int(min(int64(end+frameSize), int64(len(c.rest))+c.size))); err != nil {
		return nil, err
	}
	record := c.rest[frameSize:end]
	c.rest = c.rest[end:]
	if !c.done() {
		c.time = limit.Instant(binary.LittleEndian.Uint64(c.rest))
	}
	return record, nil
}

// merger returns the records of runs in order of time. A run has a buffer only from its first record to its last.
type merger struct {
	cursors    cursors
	bufferSize int
	spare      []byte // the buffer of the last run that ended
}

func newMerger(runs []run) merger {
	m := merger{bufferSize: min(max(mergeMemory/max(len(runs), 1), minRunBuffer), blockSize)}
	for i, r := range runs {
		m.cursors = append(m.cursors, &cursor{run: r, order: i, time: r.first})
	}
	slices.SortStableFunc(m.cursors, func(a, b *cursor) int { return cmp.Compare(a.time, b.time) }) // a sorted list is a heap
	return m
}

func (m *merger) next() (limit.Instant, []byte, error) {
	if len(m.cursors) == 0 {
		return 0, nil, io.EOF
	}
	c := m.cursors[0]
	if c.buffer == nil {
		c.buffer = m.spare
		m.spare = nil
		if c.buffer == nil {
			c.buffer = make([]byte, m.bufferSize)
		}
	}
	at := c.time
	record, err := c.take()
	if c.done() {
		m.spare = c.buffer
		heap.Pop(&m.cursors)
	} else {
		heap.Fix(&m.cursors, 0)
	}
	return at, record, err
}

// cursors implements heap.Interface. The first has the earliest record.
type cursors []*cursor

func (h cursors) Len() int      { return len(h) }
func (h cursors) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(c any)   { *h = append(*h, c.(*cursor)) }

func (h cursors) Less(i, j int) bool {
	return h[i].time < h[j].time || h[i].time == h[j].time && h[i].order < h[j].order
}

func (h *cursors) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return c
}
