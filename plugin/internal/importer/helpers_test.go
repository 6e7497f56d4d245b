package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// importTexts imports pairs of a path and a text.
func importTexts(t *testing.T, pairs ...string) *importer.Result {
	t.Helper()
	var files []textfile.File
	for i := 0; i < len(pairs); i += 2 {
		files = append(files, textfile.File{Path: pairs[i], Text: []byte(pairs[i+1])})
	}
	r := &importer.Result{Namespace: "shop"}
	if err := r.AddFiles(files); err != nil {
		t.Fatal(err)
	}
	r.Finish()
	return r
}

// summary returns the policies on one line.
func summary(r *importer.Result) string {
	var all []string
	for _, p := range r.Policies {
		var limits []string
		for _, l := range p.Spec.Limits {
			limits = append(limits, strings.TrimSpace(fmt.Sprintf("%d/%s+%d %v %s", l.Rate.Requests, l.Rate.Per, *l.Burst, l.Key, l.Mode)))
		}
		all = append(all, p.Name+": "+strings.Join(limits, ", "))
	}
	return strings.Join(all, "; ")
}

// checkImport compares the summary of a result, and looks for a text in its notes.
func checkImport(t *testing.T, r *importer.Result, policies, note string) {
	t.Helper()
	if got := summary(r); got != policies {
		t.Errorf("got the policies %q, want %q", got, policies)
	}
	if notes := fmt.Sprint(r.Notes); !strings.Contains(notes, note) {
		t.Errorf("want %q in %s", note, notes)
	}
}
