package modelusage

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
	"github.com/sluice-dev/sluice/internal/request"
)

// Front ends ask for a response without compression, but a server may ignore that. The decompressor of Go cannot wait for
// more input without a goroutine, so such a body is kept and read at the end. These bounds are in bytes.
const (
	maxCompressed   = 48 << 10
	maxDecompressed = 4 << 20
)

// syntax is how a body is written.
type syntax uint8

const (
	undecided syntax = iota // until the first byte that is not white space
	plainJSON               // one value, or one in each line
	eventStream
	amazonStream
	gzipped
	opaque
)

// body reads the body of a response.
type body struct {
	document
	syntax     syntax
	line       line
	amazon     amazonMessage
	wrapper    *wrapper // nil unless Bedrock's messages wrap their events
	compressed []byte
	truncated  bool // only a part could be decompressed

	size         int64 // bytes as they have arrived
	isCompressed bool
	isMedia      bool // sound, an image or other bytes that are not text
}

// begin reads the headers. Servers often state the wrong content type, so the first byte decides, unless the body may
// be a transcript: plain text that the client can choose.
func (b *body) begin(headers request.Lookup, mayBeTranscript bool) {
	media, _, _ := strings.Cut(strings.ToLower(request.Find(headers, "content-type")), ";")
	encoding := contentEncoding(headers)
	b.isCompressed = encoding != ""
	b.isMedia = isUpload(media)
	for _, name := range [...]string{"event-stream", "ndjson", "jsonl", "stream+json"} {
		b.stream = b.stream || strings.Contains(media, name)
	}
	switch {
	case mayBeTranscript && !b.stream && !strings.Contains(media, "json"):
		b.syntax = opaque
	case encoding == "gzip" || encoding == "x-gzip":
		b.syntax = gzipped
	case encoding != "":
		b.syntax = opaque
	case media == amazonStreamType:
		b.syntax = amazonStream
		b.framed = true
		b.stream = true
	}
}

// contentEncoding returns "" for a body without compression.
func contentEncoding(headers request.Lookup) string {
	if encoding := strings.ToLower(strings.TrimSpace(request.Find(headers, "content-encoding"))); encoding != "identity" {
		return encoding
	}
	return ""
}

// decide sets the syntax if it can, and returns the length of the white space and byte-order mark before that.
func (b *body) decide(p []byte) (n int) {
	for ; b.syntax == undecided && n < len(p); n++ {
		switch c := p[n]; {
		case jsonscan.IsSpace(c) || strings.IndexByte("\ufeff", c) >= 0:
			continue
		case c == '{' || c == '[':
			b.syntax = plainJSON
		case b.stream || strings.IndexByte("deir:", c) >= 0: // data, event, id, retry, or a comment
			b.syntax = eventStream
			b.framed = true
			b.stream = true
		default:
			b.syntax = opaque
		}
		break
	}
	return n
}

// write keeps no reference to p.
func (b *body) write(p []byte) {
	p = p[b.decide(p):]
	switch b.syntax {
	case plainJSON:
		b.read(p)
	case eventStream:
		for len(p) > 0 {
			n, _ := b.readEvent(p)
			p = p[n:]
		}
	case amazonStream:
		b.readAmazon(p)
	case gzipped:
		p = p[:min(len(p), maxCompressed-len(b.compressed))]
		if need := len(b.compressed) + len(p); need > cap(b.compressed) { // append could grow beyond the bound
			b.compressed = append(make([]byte, 0, min(2*need, maxCompressed)), b.compressed...)
		}
		b.compressed = append(b.compressed, p...)
	}
}

// plain returns the body as it would be without compression.
func (b *body) plain() *body {
	if b.syntax != gzipped {
		return b
	}
	plain := &body{document: b.document, size: b.size, isCompressed: true} // the document has read nothing
	zip, err := gzip.NewReader(bytes.NewReader(b.compressed))
	chunk := make([]byte, 4<<10)
	for size := 0; err == nil && size < maxDecompressed; {
		var n int
		n, err = zip.Read(chunk)
		plain.write(chunk[:n])
		size += n
	}
	plain.truncated = !errors.Is(err, io.EOF)
	return plain
}

// isUnreadable reports whether the usage may be in a part of a plain body that could not be read.
func (b *body) isUnreadable() bool { return b.syntax == opaque || b.truncated }

// tokensBySize returns the output that the size of an unreadable body implies.
func (b *body) tokensBySize() int64 {
	switch {
	case b.isMedia:
		return b.size / bytesPerUpload
	case b.isCompressed: // text shrinks to about a byte for each token
		return b.size
	}
	return b.size / bytesPerUnreadable
}
