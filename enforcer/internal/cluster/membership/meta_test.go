package membership

import (
	"bytes"
	"testing"
)

// Enforcers of neighbouring releases exchange metadata, so a released format must not change.
func TestMeta(t *testing.T) {
	for encoded, want := range map[string]meta{
		"S\x00":                            {},
		"L\x00":                            {leaving: true},
		"S\x05north":                       {zone: "north"},
		"L\x05north":                       {leaving: true, zone: "north"},
		"":                                 {}, // releases before v0.1.0
		"L":                                {leaving: true},
		"S\x00\x00\x00":                    {},
		"S\x05north\x00\x00":               {zone: "north"},
		"S\x05north\x00\x00 and some more": {zone: "north"},
		"S\x05north\x01\x01":               {zone: "north", revision: 1, guest: true},
		"S\x06north":                       {}, // truncated
	} {
		if got := decodeMeta([]byte(encoded)); got != want {
			t.Errorf("%q decodes to %+v, want %+v", encoded, got, want)
		}
	}
	for m, want := range map[meta]string{
		{}:                             "S\x00\x00\x00\x00",
		{leaving: true, zone: "north"}: "L\x05north\x00\x00\x00",
		{revision: 1, guest: true}:     "S\x00\x01\x01\x00",
	} {
		if got := string(m.encode(1)); got != want {
			t.Errorf("%+v encodes to %q, want %q", m, got, want)
		}
	}
}

// FuzzMeta decodes any bytes, encodes the result and decodes it again. Both results must be
// equal.
func FuzzMeta(f *testing.F) {
	f.Add([]byte("S\x05north\x00"), 0)
	f.Add([]byte("L\xff"), 127)
	f.Fuzz(func(t *testing.T, encoded []byte, pad int) {
		pad &= maxPad
		m := decodeMeta(encoded)
		written := m.encode(pad)
		if again := decodeMeta(written); again != m {
			t.Errorf("%+v changed to %+v after encoding", m, again)
		}
		if len(written) > 2+maxZone+maxPad || !bytes.HasSuffix(written, make([]byte, pad)) {
			t.Errorf("encoding with %d bytes of padding: %q", pad, written)
		}
	})
}
