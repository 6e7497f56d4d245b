package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A file has this form. Numbers are big-endian, with their sizes in bytes:
//
//	header   "sluice backup\n" | version 2 | hash seed 16 | time in seconds since 1970, 8
//	blocks   size 4, above 0 | groups of rows, as in package record
//	trailer  0, 4 | number of records 8 | SHA-256 of all bytes before it 32
//
// Any change, also of the rows, needs a new version.
const (
	magic   = "sluice backup\n"
	version = 1

	// maxBlock bounds the memory of a reader, in bytes. A writer ends a block at blockSize.
	maxBlock, blockSize = 2 << 20, 1 << 20
)

// The errors of Read.
var (
	ErrForeign   = errors.New("this is not a backup of Sluice: name a file that kubectl sluice backup has written, and copy it only as a binary file")
	ErrNewer     = errors.New("a later release has written this backup: upgrade the plugin and the enforcers")
	ErrTruncated = errors.New("the backup is incomplete: copy it again, or use another one")
	ErrDamaged   = errors.New("the backup is damaged: copy it again, or use another one")
)

// Summary describes a backup.
type Summary struct {
	Seed    Seed
	Created time.Time
	Records int
}

// Writer writes a backup. Make one with NewWriter.
type Writer struct {
	out     *bufio.Writer // keeps its first error
	sum     hash.Hash
	records int
}

// NewWriter begins a backup. Call Add for each part, and then Finish.
func NewWriter(out io.Writer, seed Seed, created time.Time) *Writer {
	w := &Writer{out: bufio.NewWriter(out), sum: sha256.New()}
	header := append(binary.BigEndian.AppendUint16([]byte(magic), version), seed[:]...)
	_ = w.write(binary.BigEndian.AppendUint64(header, uint64(created.Unix()))) // Finish returns the error
	return w
}

func (w *Writer) write(b []byte) error {
	w.sum.Write(b)
	_, err := w.out.Write(b)
	return err
}

// Add merges the Rows of one Part from all enforcers, and writes each record once.
func (w *Writer) Add(copies ...[]byte) error {
	rows, records, err := record.Combine(copies...)
	if err != nil {
		return fmt.Errorf("%w: use the plugin of the enforcers' release", err)
	}
	w.records += records
	var groups [][]byte
	err = record.Split(rows, func(_ limit.Key, group []byte) { groups = append(groups, group) })
	return errors.Join(err, w.writeBlocks(groups))
}

// AddRecords writes records that are merged already. Each element has the rows of one.
func (w *Writer) AddRecords(records [][]byte) error {
	w.records += len(records)
	return w.writeBlocks(records)
}

// writeBlocks writes pieces of rows, and ends a block only between two of them.
func (w *Writer) writeBlocks(pieces [][]byte) error {
	for len(pieces) > 0 {
		var count, size int
		for ; count < len(pieces) && size < blockSize; count++ {
			size += len(pieces[count])
		}
		_ = w.write(binary.BigEndian.AppendUint32(nil, uint32(size)))
		for _, piece := range pieces[:count] {
			_ = w.write(piece)
		}
		pieces = pieces[count:]
	}
	return w.write(nil)
}

// Records returns the number of records so far.
func (w *Writer) Records() int { return w.records }

// Finish writes the end of the backup.
func (w *Writer) Finish() error {
	_ = w.write(binary.BigEndian.AppendUint64(make([]byte, 4), uint64(w.records)))
	_ = w.write(w.sum.Sum(nil))
	return w.out.Flush()
}

// Verify reads a whole backup, and checks its checksum and all rows.
func Verify(in io.Reader) (Summary, error) {
	return Read(in, func(rows []byte) error {
		if record.Split(rows, func(limit.Key, []byte) {}) != nil {
			return ErrDamaged
		}
		return nil
	})
}

// Read calls f for each block of rows, which is valid until f returns. Only the end of a backup shows whether it
// is intact, so call Verify first.
func Read(in io.Reader, f func(rows []byte) error) (Summary, error) {
	r := &reader{in: bufio.NewReader(in), sum: sha256.New()}
	s, err := r.header()
	if err != nil {
		return s, err
	}
	for {
		size := r.number(4)
		if size == 0 {
			break
		}
		if size > maxBlock {
			return s, ErrDamaged
		}
		if rows := r.bytes(int(size)); r.err == nil {
			r.err = f(rows)
		}
	}
	s.Records = int(r.number(8))
	want := r.sum.Sum(nil)
	if got := r.bytes(len(want)); r.err != nil {
		return s, r.err
	} else if _, err := r.in.Peek(1); err == nil || !bytes.Equal(got, want) {
		return s, ErrDamaged
	}
	return s, nil
}

// reader keeps its first error. After that, it returns zeros.
type reader struct {
	in     *bufio.Reader
	sum    hash.Hash
	buffer []byte
	err    error
}

func (r *reader) header() (s Summary, err error) {
	if start, err := r.in.Peek(len(magic)); err != nil && !errors.Is(err, io.EOF) {
		return s, err
	} else if !bytes.HasPrefix([]byte(magic), start) {
		return s, ErrForeign
	}
	r.bytes(len(magic))
	switch v := r.number(2); {
	case r.err == nil && v > version:
		return s, fmt.Errorf("format %d: %w", v, ErrNewer)
	case r.err == nil && v == 0:
		return s, ErrDamaged
	}
	s.Seed = Seed(r.bytes(len(s.Seed)))
	s.Created = time.Unix(int64(r.number(8)), 0).UTC()
	return s, r.err
}

// bytes returns the next n bytes. They are valid until the next call.
func (r *reader) bytes(n int) []byte {
	r.buffer = append(r.buffer[:0], make([]byte, n)...)
	if r.err != nil {
		return r.buffer
	}
	_, r.err = io.ReadFull(r.in, r.buffer)
	if r.err != nil {
		clear(r.buffer)
	}
	if errors.Is(r.err, io.EOF) || errors.Is(r.err, io.ErrUnexpectedEOF) {
		r.err = ErrTruncated
	}
	r.sum.Write(r.buffer)
	return r.buffer
}

func (r *reader) number(size int) (v uint64) {
	for _, b := range r.bytes(size) {
		v = v<<8 | uint64(b)
	}
	return v
}
