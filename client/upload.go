package client

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// This file has what a server needs for the bodies of requests that wait their turn.

const (
	// maxStreams and streamWindow bound the bytes that one HTTP/2 connection can make a server buffer: 25 MiB. With a smaller
	// window, uploads from far away get slow. With this one, each still reaches 5 MB/s at a round trip of 50 ms.
	maxStreams   = 100
	streamWindow = 256 << 10

	// maxReadAhead is the size of the largest body that is read while its request waits, in bytes.
	maxReadAhead = 64 << 10

	// readAheadDelay is how long a decision may take before the body is read. Most requests do not wait, and stay untouched.
	readAheadDelay = 50 * time.Millisecond
)

// HTTP2Config returns a value for the field HTTP2 of an http.Server whose requests may wait their turn, see Options.MaxWait.
//
// With Go's defaults, the bodies of waiting requests can use up the window of their connection. Admitted requests
// then hold their slots, and cannot send their bodies. If you change the result, keep MaxReceiveBufferPerConnection above
// MaxConcurrentStreams times MaxReceiveBufferPerStream. A grpc.Server with its own listener needs no setting.
func HTTP2Config() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxConcurrentStreams:          maxStreams,
		MaxReceiveBufferPerStream:     streamWindow,
		MaxReceiveBufferPerConnection: (maxStreams + 1) * streamWindow, // the server returns small amounts late
	}
}

// errReadEnough ends the reading of a body that is longer than its request says, as after another middleware has decompressed it.
var errReadEnough = errors.New("the rest of the body is not read ahead")

// earlyBody is a body that is read while its request waits. Over HTTP/1, net/http notices that a client has left only when
// the body has been read. The reading delays neither the decision nor the handler, which gets each part as it arrives.
type earlyBody struct {
	source io.ReadCloser
	start  *time.Timer

	mu      sync.Mutex
	changed sync.Cond    // of unread and err
	unread  bytes.Buffer // guarded by mu
	err     error        // why the reading has ended, usually io.EOF; guarded by mu
}

// needsReadAhead reports whether a request has a small body that hides its client's leaving. A body without a length may
// be a stream, or have trailers. With Expect, reading would ask the client for a body that may never be needed.
func needsReadAhead(r *http.Request) bool {
	small := r.ContentLength > 0 && r.ContentLength <= maxReadAhead
	return small && r.Body != nil && r.ProtoMajor == 1 && r.Header.Get("Expect") == ""
}

// readAhead begins to read a body after readAheadDelay, unless cancel comes first.
func readAhead(source io.ReadCloser) *earlyBody {
	b := &earlyBody{source: source}
	b.changed.L = &b.mu
	b.start = time.AfterFunc(readAheadDelay, b.fill)
	return b
}

// cancel reports whether it has come before the reading. Otherwise only b has the body.
func (b *earlyBody) cancel() bool { return b.start.Stop() }

func (b *earlyBody) fill() {
	const partBytes = 4 << 10 // net/http's own buffer has this size
	part := make([]byte, partBytes)
	total := 0
	for {
		n, err := b.source.Read(part)
		total += n
		b.mu.Lock()
		b.unread.Write(part[:n])
		if err == nil && total > maxReadAhead {
			err = errReadEnough
		}
		b.err = err
		b.changed.Broadcast()
		b.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// Read implements io.Reader.
func (b *earlyBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.unread.Len() == 0 && b.err == nil {
		b.changed.Wait()
	}
	switch {
	case b.unread.Len() > 0:
		return b.unread.Read(p)
	case errors.Is(b.err, errReadEnough):
		return b.source.Read(p)
	}
	return 0, b.err
}

// Close implements io.Closer.
func (b *earlyBody) Close() error { return b.source.Close() }

// await returns when the reading has ended, because nothing may read a body after its handler has returned. The server
// would wait for the rest of a small body too, and its ReadTimeout applies.
func (b *earlyBody) await() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.err == nil {
		b.changed.Wait()
	}
}
