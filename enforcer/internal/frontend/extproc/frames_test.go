package extproc

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"golang.org/x/net/http2"
)

func TestAPingDamagesNoFrame(t *testing.T) {
	var server bytes.Buffer
	framer := http2.NewFramer(&server, nil)
	var ends []int // the positions at which a ping is allowed
	mayPing := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		ends = append(ends, server.Len())
	}
	mayPing(framer.WriteSettings())
	mayPing(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("a")}),
		framer.WriteContinuation(1, false, []byte("b")), framer.WriteContinuation(1, true, []byte("c")))
	mayPing(framer.WriteData(1, false, make([]byte, 1<<16+300)))
	mayPing(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("d"), EndHeaders: true}))

	for _, size := range []int{1, 2, frameHeaderSize, 13, server.Len()} {
		var got, want bytes.Buffer
		w := frameWriter{to: &got}
		written := 0
		for chunk := range slices.Chunk(server.Bytes(), size) {
			written += len(chunk)
			_, _ = w.Write(chunk) // a Buffer never fails
			w.ping()
			want.Write(chunk)
			if slices.Contains(ends, written) {
				_ = http2.NewFramer(&want, nil).WritePing(false, [8]byte(pingBytes[frameHeaderSize:]))
			}
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("with writes of %d bytes, the pings are not exactly between the frames", size)
		}
	}
}
