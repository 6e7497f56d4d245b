package modelusage

import "encoding/binary"

// Bedrock streams its events in a binary format. A message has a prelude, headers, the JSON, and a checksum. The prelude
// begins with the lengths of the message and of its headers.
const (
	amazonStreamType = "application/vnd.amazon.eventstream"
	preludeSize      = 12
	checksumSize     = 4
)

// amazonMessage is the state of the message that is being read.
type amazonMessage struct {
	prelude [preludeSize]byte
	at      int64 // bytes read
}

func (b *body) readAmazon(p []byte) {
	for m := &b.amazon; len(p) > 0; {
		size := int64(binary.BigEndian.Uint32(m.prelude[:]))
		start := preludeSize + int64(binary.BigEndian.Uint32(m.prelude[4:]))
		n := int64(len(p))
		switch {
		case m.at < preludeSize:
			n = int64(copy(m.prelude[m.at:], p))
		case m.at < start:
			n = min(n, start-m.at)
		case m.at < size-checksumSize:
			n = min(n, size-checksumSize-m.at)
			b.read(p[:n])
		case m.at < size:
			n = min(n, size-m.at)
		default:
			n, m.at = 0, 0
			b.scanner.Reset()
		}
		m.at, p = m.at+n, p[n:]
	}
}
