package modelusage_test

import (
	"encoding/binary"
	"testing"
)

var amazon = response{contentType: "application/vnd.amazon.eventstream"}

func amazonEvents(payloads ...string) (out []byte) {
	const headers, checksum = `{"headers`, `{"x"`
	for _, p := range payloads {
		out = binary.BigEndian.AppendUint32(out, uint32(16+len(headers)+len(p)))
		out = binary.BigEndian.AppendUint32(out, uint32(len(headers)))
		out = append(out, checksum+headers+p+checksum...)
	}
	return out
}

var converseStream = amazonEvents(`{"delta":{"text":`+decoy+`}}`, "", `{"usage":{"inputTokens":4,"outputTokens":6,"totalTokens":10}}`)

func TestBedrocksStream(t *testing.T) {
	for at := range converseStream {
		if got := amazon.read("", converseStream[:at], converseStream[at:]); got != final(4, 0, 0, 6, "") {
			t.Fatalf("split at %d: %+v", at, got)
		}
	}
}

func FuzzAmazonStream(f *testing.F) {
	f.Add(converseStream)
	f.Fuzz(func(t *testing.T, body []byte) {
		if got, want := amazon.read("", bytewise(body)...), amazon.read("", body); got != want {
			t.Fatalf("%+v byte by byte, and %+v at once", got, want)
		}
	})
}
