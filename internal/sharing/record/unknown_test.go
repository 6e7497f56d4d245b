package record

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// fileOf returns all records of a node, as in a file.
func fileOf(n *Node) (b []byte) {
	for part := range Parts {
		b = n.AppendPart(b, part)
	}
	return b
}

func TestARecordOfALaterReleaseIsKeptBesideTheOthers(t *testing.T) {
	// Positions in the code of a rule with a variant and a number below 128.
	const flagsAt, calendarAt, zoneAt = 10, 12, 15
	rule := inZone(100, decide.Month, 5, "Europe/Paris")
	for name, change := range map[string]func(code []byte){
		"an algorithm": func(code []byte) { code[flagsAt] = 20 },
		"a period":     func(code []byte) { code[calendarAt] = 20 },
		"a time zone":  func(code []byte) { code[zoneAt] = 'X' },
	} {
		later := lone(0)
		later.take(start, rule, 30)
		code := []byte(rule.code)
		change(code)
		unknown := bytes.ReplaceAll(fileOf(later), []byte(rule.code), code)
		other := lone(1)
		other.Take(start, &Charge{Key: keyOf(1), Rule: monthly(100), Cost: 7})
		known := fileOf(other)

		n := lone(2)
		for range 2 { // a second copy adds nothing
			if _, err := n.Restore(start, slices.Concat(unknown, known)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if used := n.entriesOf(keyOf(1)).used(start, monthly(100)); used != 7 || len(n.entriesOf(key)) > 0 {
			t.Errorf("%s: the known record has %d tokens, and the other one %d entries; want 7 and 0", name, used, len(n.entriesOf(key)))
		}
		later400Days := start.Add(400 * day)
		n.sweepAt(later400Days)
		if got := fileOf(n); !bytes.Equal(got, unknown) {
			t.Errorf("%s: the node stores %x, want %x", name, got, unknown)
		}
		if folded, err := n.Fold(later400Days, unknown, 0, Parts); err != nil || len(folded) != 1 || !bytes.Equal(folded[0].Rows, unknown) {
			t.Errorf("%s: a checkpoint has %+v (%v), want the record unchanged", name, folded, err)
		}
	}
}
