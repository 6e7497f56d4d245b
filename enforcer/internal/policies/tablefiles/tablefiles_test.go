package tablefiles

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

func TestASuspiciousExportNeedsApproval(t *testing.T) {
	const first, short = "id,quota\na,1\nb,1\nc,1\n", "id,quota\na,2\n"
	for name, c := range map[string]struct{ next, approved, problem, quota string }{
		"a good export":      {next: "id,quota\na,2\nb,2\n", quota: "2"},
		"most rows are gone": {next: short, problem: "lacks 2 of the 3 rows", quota: "1"},
		"a column is gone":   {next: "id,other\na,2\nb,2\n", problem: "lacks the columns", quota: "1"},
		"a truncated row":    {next: "id,quota\na,2\nb,2", problem: "ends within a row", quota: "1"},
		"only zeros":         {next: "id,quota\na,0\nb,0\n", problem: "values other than 0", quota: "1"},
		"approved":           {next: short, approved: short, quota: "2"},
		"a stale approval":   {next: short, approved: first, problem: "lacks 2 of the 3 rows", quota: "1"},
	} {
		file := tablefile.File{Table: table.Name{Namespace: "shop", Name: "plans"}, Key: "id", Path: filepath.Join(t.TempDir(), "plans.csv")}
		write(t, file.Path, first)
		f, err := Open(t.Context(), []tablefile.File{file}, Options{
			Tables: new(table.Set), Log: slog.New(slog.DiscardHandler),
			MaxBytes: func(string) int64 { return 1 << 30 }, Changing: func(table.Name, *table.Table, *table.Table) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		f.Want(map[table.Name]table.Reads{file.Table: {Columns: []string{"quota"}}})
		write(t, file.Path, c.next)
		if c.approved != "" {
			write(t, file.Path+".force", fmt.Sprintf("%x  plans.csv\n", sha256.Sum256([]byte(c.approved))))
		}
		if err := f.load(t.Context(), 0); (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.problem)
		}
		if row, _ := f.Tables.Of(file.Table).Load().Find("a"); row.Get("quota") != c.quota {
			t.Errorf("%s: the quota in force is %q, want %q", name, row.Get("quota"), c.quota)
		}
	}
}

func TestJSONMayOmitEmptyFields(t *testing.T) {
	const others = `{"id": "b", "quota": 1} {"id": "c", "quota": 1}`
	const first = `{"id": "a", "quota": 1, "topUp": 5}` + others
	parse := func(text string) *version {
		file := tablefile.File{Path: filepath.Join(t.TempDir(), "plans")}
		write(t, file.Path, text)
		v, err := read(t.Context(), file, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		return &v
	}
	for name, c := range map[string]struct{ old, next, problem string }{
		"the last top-up ends":    {first, `{"id": "a", "quota": 1}` + others, ""},
		"a first trial begins":    {first, `{"id": "a", "quota": 1, "trial": 1}` + others, ""},
		"the packs are emptied":   {"id,pack\na,june\nb,\nc,\n", "id,pack\na,\nb,\nc,\n", `empties the column "pack" in 1 of the 1 rows`},
		"the packs become NULL":   {"id,pack\na,june\nb,\nc,\n", "id,pack\na,NULL\nb,\nc,\n", `empties the column "pack"`},
		"one of two packs ends":   {"id,pack\na,june\nb,may\nc,\n", "id,pack\na,\nb,july\nc,\n", ""},
		"another letter case":     {first, "id,QUOTA,topup\na,1,5\nb,1,\nc,1,\n", ""},
		"zeros in another case":   {"id,Quota\na,1\nb,1\n", "id,QUOTA\na,0\nb,0\n", "values other than 0"},
		"packs in another case":   {"id,Pack\na,june\nb,\nc,\n", "id,Pack\na,\nb,\nc,\n", `empties the column "pack"`},
		"Quota is gone":           {"id,Quota\na,1\nb,1\n", "id\na\nb\n", `lacks the columns ["quota"]`},
		"a rare field is renamed": {first, `{"id": "a", "quota": 1, "top_up": 5}` + others, `lacks the columns ["topUp"]`},
		"a usual field is gone":   {first, `{"id": "a", "topUp": 5} {"id": "b"} {"id": "c"}`, `lacks the columns ["quota"]`},
		"CSV drops a rare column": {"id,topUp\na,5\nb,\nc,\n", "id\na\nb\nc\n", `lacks the columns ["topUp"]`},
	} {
		got := suspect(parse(c.old), parse(c.next), table.Reads{Columns: []string{"quota", "topUp", "trial"}, Credits: []string{"pack"}})
		if (got == "") != (c.problem == "") || !strings.Contains(got, c.problem) {
			t.Errorf("%s: got the problem %q, want %q", name, got, c.problem)
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
