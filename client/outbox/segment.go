package outbox

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
)

// maxLoadedItems is the highest number of items that one read loads. They come from one file, so maxFile
// bounds their memory.
const maxLoadedItems = 1000

// segment is a file of items.
type segment struct {
	first uint64 // number of its first item, and its name
	path  string
	size  int64 // bytes up to the end of the last accepted item

	next   position // of the first line that was not read
	unread amount   // the items from there on

	// reported has the offsets of the damaged lines that scan has reported. It does not change afterwards.
	reported map[int64]bool
}

// position is the beginning of a line.
type position struct {
	offset int64 // in bytes
	line   int   // number of lines before it
}

// part is the result of one read.
type part struct {
	items []Item
	found amount // of items
	lost  amount // items that Put accepted, and that the file no longer has
	end   position
}

// scan counts the items with numbers above sent, and reports damaged lines. It returns the highest
// number in the file.
func (s *segment) scan(sent uint64, log *slog.Logger) (newest uint64, err error) {
	s.reported = map[int64]bool{}
	_, err = s.lines(math.MaxInt64, func(at position, line []byte) bool {
		item, damaged := recoverItem(line)
		if item == nil && !bytes.HasSuffix(line, []byte{'\n'}) {
			return true // The program ended while it wrote this line. Put did not accept the item.
		}
		s.size = at.offset + int64(len(line))
		if damaged != nil {
			s.reported[at.offset] = true
			s.keep(at, damaged, log)
		}
		if item == nil {
			return true
		}
		newest = max(newest, item.number)
		if item.number > sent {
			if s.unread.items == 0 {
				s.next = at
			}
			s.unread.add(item)
		}
		return true
	})
	return newest, err
}

// read returns the next items with numbers above loaded. It does not change the segment.
func (s *segment) read(loaded uint64, log *slog.Logger) (p part, err error) {
	full := false
	p.end, err = s.lines(s.size, func(at position, line []byte) bool {
		item, damaged := recoverItem(line)
		if damaged != nil && !s.reported[at.offset] {
			s.keep(at, damaged, log)
		}
		if item != nil && item.number > loaded && p.found.items < s.unread.items {
			p.items = append(p.items, *item)
			loaded = item.number
			p.found.add(item)
		}
		full = p.found.items == maxLoadedItems
		return !full
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return part{}, err
	}
	if !full {
		p.lost = s.unread.minus(p.found)
		p.end.offset = s.size
	}
	return p, nil
}

// lines calls visit with each line from s.next up to an offset, until it returns false. It returns the
// position after the last line that it visited.
func (s *segment) lines(end int64, visit func(at position, line []byte) bool) (position, error) {
	at := s.next
	f, err := os.Open(s.path)
	if err != nil {
		return at, err
	}
	defer func() { _ = f.Close() }() // after reading, no data can be lost
	r := bufio.NewReaderSize(io.NewSectionReader(f, at.offset, end-at.offset), int(min(end-at.offset, 64<<10)))
	for more := true; more; {
		line, err := r.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return at, err
		}
		if len(line) == 0 {
			break
		}
		more = visit(at, line)
		at = position{at.offset + int64(len(line)), at.line + 1}
	}
	return at, nil
}

// keep logs a damaged line, and copies it to another file.
func (s *segment) keep(at position, damaged []byte, log *slog.Logger) {
	path := s.path + damagedFiles
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		_, err = f.Write(damaged)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		log.Error("the outbox skips a damaged line, and could not keep a copy", "file", s.path, "line", at.line+1, "error", err)
		return
	}
	log.Error("the outbox skips a damaged line, and keeps a copy", "file", s.path, "line", at.line+1, "copy", path)
}
