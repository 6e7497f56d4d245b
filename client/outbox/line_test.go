package outbox

import (
	"bytes"
	"testing"
)

// An item survives its line, also after damaged bytes. No other line has a valid checksum, except with
// a tiny probability.
func FuzzLine(f *testing.F) {
	f.Add([]byte("item 1"), 3, byte(1))
	f.Add([]byte{0, '\n', 0xff}, 0, byte(0x20))
	f.Fuzz(func(t *testing.T, data []byte, at int, flip byte) {
		line := appendLine(nil, recordOf(&Item{ID: "box-7", Data: data, number: 7}))
		if bytes.Count(line, []byte{'\n'}) != 1 {
			t.Fatalf("%q is not one line", line)
		}
		for _, before := range [][]byte{nil, data} {
			item, damaged := recoverItem(append(bytes.Clone(before), line...))
			if item == nil || item.ID != "box-7" || item.number != 7 || !bytes.Equal(item.Data, data) || !bytes.Equal(damaged, before) {
				t.Fatalf("%q after %q is read as %+v after %q", line, before, item, damaged)
			}
		}
		if flip != 0 && at >= 0 {
			line[at%(len(line)-1)] ^= flip
			if item, _ := recoverItem(line); item != nil {
				t.Errorf("%q is damaged, but accepted", line)
			}
		}
		_, _ = recoverItem(data) // does not panic
	})
}
