package table_test

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

type model map[string]map[string]string

func (m model) check(t *rapid.T, got *table.Table, keys []string) {
	if got.Len() != len(m) || (got.Bytes() == 0) != (len(m) == 0) {
		t.Fatalf("%d rows in %d bytes, want %d rows", got.Len(), got.Bytes(), len(m))
	}
	for _, key := range keys {
		row, found := got.Find(key)
		if found != (m[key] != nil) || row.Get("unknown") != "" {
			t.Fatalf("key %q: found is %v, want the row %v", key, found, m[key])
		}
		for column, want := range m[key] {
			if value := row.Get(column); value != want {
				t.Fatalf("key %q, column %q: %q, want %q", key, column, value, want)
			}
		}
	}
}

// checkChanges expects at least the rows that have another value than before.
func (m model) checkChanges(t *rapid.T, got map[string]table.Row, old model) {
	for key, row := range m {
		for column, value := range row {
			if _, listed := got[key]; !listed && old[key] != nil && old[key][column] != value {
				t.Fatalf("the changes lack the key %q", key)
			}
		}
	}
}

// Each version is like a map, and later changes leave it alone.
func TestATableIsAnImmutableMap(t *testing.T) {
	keys := []string{strings.Repeat("k", table.MaxKeyBytes), "\xff"}
	for i := range 60 {
		keys = append(keys, strconv.Itoa(i))
	}
	columns := rapid.Map(rapid.IntRange(0, 2000), strconv.Itoa) // more than have a number
	values := rapid.SampledFrom([]string{"", "pro", "\xff", strings.Repeat("v", 128)})
	rapid.Check(t, func(t *rapid.T) {
		e := table.New()
		rows := model{}
		versions := map[*table.Table]model{}
		for range 80 {
			switch key := rapid.SampledFrom(keys).Draw(t, "key"); rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				version := e.Table()
				versions[version] = maps.Clone(rows)
				e = version.Edit()
			case 1, 2:
				e.Delete(key)
				delete(rows, key)
			default:
				rows[key] = rapid.MapOfN(columns, values, 0, 30).Draw(t, "row")
				var fields []table.Field
				for column, value := range rows[key] {
					fields = append(fields, table.Field{Column: column, Value: value})
				}
				if err := e.Put(key, fields); err != nil {
					t.Fatal(err)
				}
			}
		}
		versions[e.Table()] = rows
		for version, want := range versions {
			want.check(t, version, keys)
			for old, was := range versions {
				want.checkChanges(t, maps.Collect(version.ChangedSince(old)), was)
			}
		}
	})
}

func TestRowsBeyondTheBoundsAreRefused(t *testing.T) {
	for want, err := range map[string]error{
		"the key is empty":      table.New().Put("", nil),
		"the key has 256 bytes": table.New().Put(strings.Repeat("k", 256), nil),
		"has 65 columns":        table.New().Put("k", make([]table.Field, 65)),
		"have 4097 bytes":       table.New().Put("k", []table.Field{{Column: "c", Value: strings.Repeat("v", 4096)}}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with %q", err, want)
		}
	}
}

func customers(tb testing.TB, n int) *table.Table {
	tb.Helper()
	e := table.New()
	for i := range n {
		err := e.Put("customer-"+strconv.Itoa(i), []table.Field{
			{Column: "org", Value: "org-" + strconv.Itoa(i/3)},
			{Column: "plan", Value: "pro"},
			{Column: "quota", Value: strconv.Itoa(1000 + i)},
			{Column: "day", Value: strconv.Itoa(1 + i%31)},
			{Column: "topUp", Value: "500"},
			{Column: "topUpFor", Value: "2026-12-01"},
		})
		if err != nil {
			tb.Fatal(err)
		}
	}
	return e.Table()
}

func TestManyRowsNeedLittleMoreThanTheirText(t *testing.T) {
	const n = 20_000
	all := customers(t, n)
	for i := range n {
		if row, _ := all.Find(fmt.Sprint("customer-", i)); row.Get("quota") != strconv.Itoa(1000+i) {
			t.Fatalf("customer %d has the quota %q", i, row.Get("quota"))
		}
	}
	if all.Bytes() > 80*n {
		t.Errorf("%d bytes for each row, want at most 80", all.Bytes()/n)
	}
}

func BenchmarkChangeOneOfAMillionRows(b *testing.B) {
	all := customers(b, 1e6)
	for b.Loop() {
		e := all.Edit()
		if err := e.Put("customer-7", []table.Field{{Column: "plan", Value: "free"}}); err != nil {
			b.Fatal(err)
		}
		all = e.Table()
	}
}

func TestAColumnMatchesInAnotherCaseUnlessItHasATwin(t *testing.T) {
	fields := []table.Field{{Column: "Org", Value: "acme"}, {Column: "GRÖSSE", Value: "9"}, {Column: "id"}, {Column: "ID", Value: "7"}}
	want := map[string]string{"Org": "acme", "org": "acme", "ORG": "acme", "grösse": "9", "id": "", "ID": "7", "Id": "", "or": ""}
	for _, source := range []string{"a file", "a peer"} {
		e := table.New()
		if err := errors.Join(e.Put("a", []table.Field{{Column: "org", Value: "earlier"}}), e.Put("a", fields)); err != nil {
			t.Fatal(err)
		}
		row, _ := e.Table().Find("a")
		for name, want := range want {
			if got := row.Get(name); got != want {
				t.Errorf("from %s, %s is %q, want %q", source, name, got, want)
			}
		}
		fields = row.AppendFields(nil)
	}
	for name, want := range map[string]string{"org": "Org", "id": "id", "ID": "ID", "Id": "Id", "other": "other"} {
		if got := table.Spelling([]string{"Org", "id", "ID"}, name); got != want {
			t.Errorf("%s is spelled %s, want %s", name, got, want)
		}
	}
}
