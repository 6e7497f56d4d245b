package table_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

func TestParseWhole(t *testing.T) {
	for text, want := range map[string]int64{"2000": 2000, "2000.00": 2000, "2000,00": 2000, "-5.0": -5, "0.000": 0, "2000.000": 2000, "2.0000": 2} {
		if got, ok := table.ParseWhole(text); !ok || got != want {
			t.Errorf("%q gives %d (%t), want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "2.000", "200,000", "2,000.00", "2000.50", "2000.", ".00", "2E+03", " 2", "$2", "２", "9223372036854775808.0"} {
		if got, ok := table.ParseWhole(text); ok {
			t.Errorf("%q gives %d", text, got)
		}
	}
}
