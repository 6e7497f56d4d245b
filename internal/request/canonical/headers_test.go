package canonical_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

func ordinaryHeaders() (*canonical.Headers, *headers.Spellings) {
	const names = ":authority :path :method :scheme user-agent accept accept-encoding accept-language cookie x-api-key x-forwarded-for x-request-id"
	var all canonical.Headers
	for name := range strings.FieldsSeq(names) {
		all = append(all, canonical.Header{Name: name, Value: "a"})
	}
	read := []string{"x-api-key"}
	return &all, new(headers.NewSpellings(read, read))
}

func TestOrdinarySpellingsDoNotAllocate(t *testing.T) {
	all, spellings := ordinaryHeaders()
	if n := testing.AllocsPerRun(100, func() { all.Respelled(spellings) }); n > 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

func BenchmarkHeaderChecks(b *testing.B) {
	all, spellings := ordinaryHeaders()
	b.Run("repeated", func(b *testing.B) {
		for b.Loop() {
			all.Conflicts()
		}
	})
	b.Run("respelled", func(b *testing.B) {
		for b.Loop() {
			all.Respelled(spellings)
		}
	})
}
