package modelusage

import "bytes"

// sink collects what replaces a chunk. It copies nothing while that equals the chunk.
type sink struct {
	chunk []byte
	same  int    // bytes at the start of the chunk that have been written
	other []byte // everything written; nil until it differs from the chunk
}

func (s *sink) write(p []byte) {
	if s.other == nil {
		if bytes.HasPrefix(s.chunk[s.same:], p) {
			s.same += len(p)
			return
		}
		const room = 64 // for what is usually added
		s.other = append(make([]byte, 0, len(s.chunk)+room), s.chunk[:s.same]...)
	}
	s.other = append(s.other, p...)
}

// result returns a changed chunk in memory of its own, because the front end may free the original first.
func (s *sink) result() (out []byte, changed bool) {
	switch {
	case s.other != nil:
		return s.other, true
	case s.same < len(s.chunk):
		return append([]byte{}, s.chunk[:s.same]...), true
	}
	return s.chunk, false
}
