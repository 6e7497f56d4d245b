package modelusage

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
	"github.com/sluice-dev/sluice/internal/request"
)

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
			b.readPayload(p[:n])
		case m.at < size:
			n = min(n, size-m.at)
		default:
			n = 0
			m.at = 0
			b.scanner.Reset()
			if b.wrapper != nil {
				*b.wrapper = wrapper{}
			}
		}
		m.at += n
		p = p[n:]
	}
}

// wrapper reads a message of invoke-with-response-stream, which has the model's own event in {"bytes": BASE64}.
type wrapper struct {
	scanner jsonscan.Scanner
	inBytes bool
	bits    uint32 // decoded, but fewer than a byte
	count   uint8  // of these bits
}

func (b *body) readPayload(p []byte) {
	w := b.wrapper
	if w == nil {
		b.read(p)
		return
	}
	for len(p) > 0 {
		token, n := w.scanner.Next(p)
		switch {
		case token == jsonscan.ValueStart && w.scanner.Depth() == 0 && p[0] == '{':
			w.scanner.Enter()
			n = 1
		case token == jsonscan.KeyEnd:
			w.inBytes = string(w.scanner.Unquoted()) == "bytes"
		case w.inBytes && (token == jsonscan.ValuePart || token == jsonscan.ValueEnd):
			w.decode(&b.document, p[:n])
		}
		p = p[n:]
	}
}

const notBase64 = 0xff

var base64Values = func() (values [256]uint8) {
	for c := range values {
		values[c] = notBase64
	}
	for value, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") {
		values[c] = uint8(value)
	}
	return values
}()

// decode passes a part of a JSON string of base64 to d. It skips the quotes, the padding, and the backslash of \/.
func (w *wrapper) decode(d *document, p []byte) {
	decoded := make([]byte, 0, 256)
	for _, c := range p {
		if base64Values[c] == notBase64 {
			continue
		}
		w.bits = w.bits<<6 | uint32(base64Values[c])
		w.count += 6
		if w.count >= 8 {
			w.count -= 8
			decoded = append(decoded, byte(w.bits>>w.count))
		}
		if len(decoded) == cap(decoded) {
			d.read(decoded)
			decoded = decoded[:0]
		}
	}
	d.read(decoded)
}

// amazonHeaderUsage returns the usage in the headers of Bedrock's invoke. Some of its models have none in the body.
func amazonHeaderUsage(headers request.Lookup) request.Usage {
	count := func(name string) int64 { return parseCount([]byte(request.Find(headers, name))) }
	u := request.Usage{
		Input:       count("x-amzn-bedrock-input-token-count"),
		CachedInput: count("x-amzn-bedrock-cache-read-input-token-count"),
		CacheWrite:  count("x-amzn-bedrock-cache-write-input-token-count"),
		Output:      count("x-amzn-bedrock-output-token-count"),
	}
	u.Seen = u.Total() > 0
	return u
}
