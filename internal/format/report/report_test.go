package report_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// testdata/state.json has every field, as released enforcers write them. The managers of the
// next and the previous release must still find them. You may add new fields to the file, but
// not remove or rename fields.
func TestTheReleasedFormStays(t *testing.T) {
	text, err := os.ReadFile("testdata/state.json")
	if err != nil {
		t.Fatal(err)
	}
	var state report.State
	if err := json.Unmarshal(text, &state); err != nil {
		t.Fatal(err)
	}
	again, err := json.MarshalIndent(state, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(text), string(again)+"\n"); diff != "" {
		t.Errorf("state after reading and writing (-released +now):\n%s", diff)
	}
}

func TestAddKeys(t *testing.T) {
	tests := map[string]struct {
		usage        report.Usage
		others, want int64
	}{
		"enforcers know the same clients":  {report.Usage{ActiveKeys: 7}, 5, 7},
		"an enforcer knows fewer clients":  {report.Usage{ActiveKeys: 3}, 5, 5},
		"each enforcer has its own client": {report.Usage{ActiveKeys: 7, Apart: true}, 5, 12},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if got := tc.usage.AddKeys(tc.others); got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
}
