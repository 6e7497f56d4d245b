package extproc

import (
	"io"
	"sync"
)

// These are from RFC 9113. The header of a frame has its length in 3 bytes, its type, its flags, and its stream in 4 bytes.
const (
	frameHeaderSize = 9

	headersFrame      = 0x1
	pingFrame         = 0x6
	continuationFrame = 0x9

	endHeadersFlag = 0x4
)

// pingBytes is a whole ping. gRPC ignores the answer, because its own pings have another payload.
var pingBytes = append([]byte{0, 0, 8, pingFrame, 0, 0, 0, 0, 0}, "sluice  "...)

// frameWriter passes on the frames of an HTTP/2 server, and can put a ping between them. It is safe for concurrent use.
type frameWriter struct {
	to io.Writer

	mu        sync.Mutex
	header    [frameHeaderSize]byte
	filled    int  // bytes of the next header that have been written
	payload   int  // bytes of the current frame that are still to come
	continued bool // a continuation frame must come next
}

// Write implements io.Writer. P may begin and end anywhere in a frame.
func (w *frameWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(p)
	return w.to.Write(p)
}

func (w *frameWriter) follow(p []byte) {
	for len(p) > 0 {
		skipped := min(w.payload, len(p))
		w.payload -= skipped
		copied := copy(w.header[w.filled:], p[skipped:])
		w.filled += copied
		p = p[skipped+copied:]
		if w.filled == frameHeaderSize {
			w.beginFrame()
		}
	}
}

func (w *frameWriter) beginFrame() {
	h := &w.header
	frameType, flags := h[3], h[4]
	w.filled = 0
	w.payload = int(h[0])<<16 | int(h[1])<<8 | int(h[2])
	w.continued = (frameType == headersFrame || frameType == continuationFrame) && flags&endHeadersFlag == 0
}

// ping sends a ping, unless the server is in the middle of a frame or of its headers.
func (w *frameWriter) ping() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.filled == 0 && w.payload == 0 && !w.continued {
		_, _ = w.to.Write(pingBytes) // the server's reader notices a broken connection
	}
}
