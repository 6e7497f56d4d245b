package tablefile

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// read returns a line for each row: its key, and then its fields.
func read(t testing.TB, text, key string) (rows string, s Summary, err error) {
	s, err = Read(t.Context(), "f", strings.NewReader(text), key, func(key string, fields []table.Field) error {
		rows += fmt.Sprintln(key, fields)
		return nil
	})
	return rows, s, err
}

func zipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

const (
	plainCSV  = "id,plan,quota\nacme,pro,9007199254740993\nmüller,,1.50\n"
	jsonLines = `{"id":"acme","plan":"pro","quota":9007199254740993}` + "\n" + `{"id":"m\u00fcller","plan":null,"quota":1.50}` + "\n"
)

func exports() map[string]string {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(plainCSV, ",", "\t"))
	array := "[" + strings.Replace(jsonLines, "\n", ",", 1) + "]"
	var indented bytes.Buffer
	_ = json.Indent(&indented, []byte(array), "", "  ")
	return map[string]string{
		"CSV":                plainCSV,
		"Excel, CSV UTF-8":   "\ufeff" + strings.NewReplacer(",", ";", "\n", ";;\r\n").Replace(plainCSV) + ";;;;\r\n",
		"Excel, Unicode":     utf16,
		"Excel, Macintosh":   strings.ReplaceAll(plainCSV, "\n", "\r"),
		"named separator":    "sep=;\r\n" + strings.ReplaceAll(plainCSV, ",", ";"),
		"psql -A":            strings.ReplaceAll(plainCSV, ",", "|"),
		"typed":              "\n" + strings.NewReplacer(",", " , ", "\n", "\n  \n").Replace(plainCSV),
		"quoted":             `"id","plan","quota"` + "\n" + `"acme", "pro","9007199254740993"` + "\n" + `"müller","","1.50"`,
		"gzip":               zipped(plainCSV),
		"JSON lines":         jsonLines,
		"two marks":          "\ufeff\ufeff" + plainCSV,
		"JSON with BOM, CRs": "\ufeff" + strings.ReplaceAll(jsonLines, "\n", "\r\n\r\n"),
		"JSON array":         array,
		"indented array":     indented.String(),
	}
}

func TestAllExportsHaveTheSameRows(t *testing.T) {
	const want = "acme [{id acme} {plan pro} {quota 9007199254740993}]\nmüller [{id müller} {plan } {quota 1.50}]\n"
	for name, text := range exports() {
		if got, s, err := read(t, text, ""); got != want || err != nil || s.String() != `2 rows with the key in column "id"` {
			t.Errorf("%s: %v, %v:\n%s", name, s, err, got)
		}
	}
}

func TestRows(t *testing.T) {
	for _, c := range []struct{ text, key, want string }{
		{"plan,Key\npro,a\n", "", "a [{plan pro} {Key a}]\n"},
		{"key,org\na,b\n", "org", "b [{key a} {org b}]\n"},
		{"id;\"a,b,c\"\n1;\"x;\n\"\"y\"\n", "", "1 [{id 1} {a,b,c x;\n\"y}]\n"},
		{"key,Org\na,b\n", "org", "b [{key a} {Org b}]\n"},
		{"id\na\n", "", "a [{id a}]\n"},
		{`{"on":true,"key":7} {"key":"}\"{"}`, "", "7 [{on true} {key 7}]\n}\"{ [{key }\"{}]\n"},
		{`{"id":"a","n":1}{"n":2,"id":"b"}`, "", "a [{id a} {n 1}]\nb [{n 2} {id b}]\n"},
		{"id,plan\n", "", ""},
		{"[]", "", ""},
	} {
		if got, _, err := read(t, c.text, c.key); got != c.want || err != nil {
			t.Errorf("%q: %v:\n%s", c.text, err, got)
		}
	}
}

func TestSuspiciousValuesGetOneWarningForEachColumn(t *testing.T) {
	const number, date, null = "int() cannot read", "2026-12-15", "an empty field"
	unknown := table.Reads{}
	asNumber := table.Reads{Numbers: []string{"v"}}
	asDate := table.Reads{Dates: []string{"v"}}
	for _, c := range []struct {
		reads  table.Reads
		want   string
		values []string
	}{
		{unknown, number, []string{"2,500,000", "2.500", "1.000", "2\u00a0500", "2.5E+06"}},
		{unknown, date, []string{"12/15/2026", "15.12.26", "2026/12/15", "2026-1-5", "15-Dec-26", "Dec 15, 2026", "15. Dezember 2026", "12/15/2026 0:00", "2026年12月15日"}},
		{unknown, null, []string{`\N`, "NULL", "#N/A"}},
		{asNumber, "no valid quota", []string{"-1"}},
		{unknown, "", []string{"2500", "2500.00", "9.99", "192.168.100.200", "10.0.12.1", "2026-12-01", "2026-12-01 10:00:00", "Acme 2000", "$1000"}},
		{asNumber, number, []string{"$1000", "9.99", "１０００", "unlimited"}},
		{table.Reads{Numbers: []string{"V"}}, number, []string{"$1000"}},
		{asNumber, "", []string{"2500.00", "2500,0", ""}},
		{table.Reads{Columns: []string{"v"}}, "as text", []string{"100.0", "1.23457E+11"}},
		{asDate, date, []string{"46371", "20261215", "2026-12-15 00:00:00", "2026-12-15T00:00:00Z"}},
		{asDate, "", []string{"2026-12-15", ""}},
	} {
		for _, value := range c.values {
			_, s, err := read(t, fmt.Sprintf("id;v\na;\nb;%s\nc;%[1]s\n", value), "")
			got := s.Warnings(c.reads)
			right := len(got) == 1 && strings.HasPrefix(got[0], `f:3: column "v" has`) && strings.Contains(got[0], c.want)
			if c.want == "" {
				right = len(got) == 0
			}
			if err != nil || !right {
				t.Errorf("%s: %q and %v, want one warning with %q", value, got, err, c.want)
			}
		}
	}
}

func TestAnInvalidBillingDayGetsAWarning(t *testing.T) {
	const invalid = "f:3: column \"day\" has"
	for value, want := range map[string]string{
		"31": "", "1765756800": "", "0": invalid, "32": invalid, "46371": invalid, "20261215": invalid, "1765756800000": invalid, "": "is empty in 1 rows",
	} {
		_, s, err := read(t, "id,day\na,1\nb,"+value+"\n", "")
		got := strings.Join(s.Warnings(table.Reads{Numbers: []string{"day"}, Days: []string{"day"}}), "\n")
		if err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q and %v, want %q", value, got, err, want)
		}
	}
}

func TestTheSummarySaysHowAFileEnds(t *testing.T) {
	for text, want := range map[string]bool{"id,v\na,15\n": false, "id,v\r\na,15\r\n ": false, "id,v\ra,15\r": false, `{"id":"a"}`: false, "id,v\na,1": true, zipped("id,v\na,1"): true} {
		if _, s, err := read(t, text, ""); err != nil || s.EndsWithinLine != want {
			t.Errorf("%q ends within a line: %v (error %v)", text, s.EndsWithinLine, err)
		}
	}
}

// endless repeats a byte, and counts how many were read.
type endless struct {
	c    byte
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.c
	}
	e.read += len(p)
	return len(p), nil
}

func TestReadingEndsAtTheBoundOfARow(t *testing.T) {
	for start, c := range map[string]byte{"id,v\na,1\nb": ',', "id,v\na,1\nb,\"": '\n', "{\"id\":1}\n\n{\"data\":[": '1'} {
		rest := &endless{c: c}
		_, err := Read(t.Context(), "f", io.MultiReader(strings.NewReader(start), rest), "", func(string, []table.Field) error { return nil })
		if err == nil || !strings.HasPrefix(err.Error(), "f:3: the row is longer than 256 KiB") || rest.read > 1<<20 {
			t.Errorf("%q: %v after %d bytes", start, err, rest.read)
		}
	}
}

var badFiles = map[string][]string{
	"":                                {"f: the file is empty"},
	",,\n":                            {"f: the file has no header"},
	"PK\x03\x04\x14\x00":              {"f: this is not a table"},
	"k\x00e\x00y\x00":                 {"f: this is not a table"},
	zipped(plainCSV)[:40]:             {"f: the file is truncated"},
	`[{"id":1},`:                      {"f: the file is truncated"},
	" id | plan\n----+-----\n":        {"f: the table is drawn"},
	"acme,pro,500\n":                  {"f:1: the header has the number 500"},
	"\xff\xfei\x00d\x00\n\x00a\x00b":  {"f: the file is truncated"},
	"id,plan,id\n":                    {`f:1: the header has the column "id" twice`},
	"Customers\nid;plan\n":            {"f:2: the header in line 1 has 1 fields, and this row has 2"},
	"Customers,\nid,plan\n":           {"f:2: column 2 has a value, but no name in line 1"},
	"id\n1.23457E+11\n":               {"f:2: a spreadsheet has rounded the key"},
	"id\n" + strings.Repeat("k", 256): {"f:2: the key has 256 bytes"},
	"id,plan\na,\"x\ny\"\n\n,pro\nb\na,pro\nc,m\xfcller\nd,pro\ne,5\"\nf,\"open\ng,pro\n": {
		"f has 6 bad rows:", "f:5: the key is empty", "f:6: the header in line 1 has 2 fields, and this row has 1", `f:7: line 2 has the same key in column "id"`,
		`f:8: column "plan" is not valid UTF-8`, "f:10: a quote is misplaced", "f:11: a quote is misplaced",
	},
	"{\"id\":1}\n{\"id\":2\n{\"id\":\"3}\n{\"id\":4,\"plan\":{}}\n{\"n\":5}\nsix\n{\"id\":\"\\u0000\"}\n{\"id\":\"\xfc\"}\n{\"id\":9,\"id\":9}\n{}\n{\"id\":\"1\"}\n{\"id\":": {
		"f has 11 bad rows:", "f:2: the row is not valid JSON", "f:3: the row is not valid JSON", `f:4: column "plan" has a nested value`,
		`f:5: there is no column "id" for the key: use one of ["n"]`, "f:6: the row is no JSON object", `f:7: column "id" has a NUL`, "f:8: the row is not valid UTF-8",
		`f:9: the row has the column "id" twice`, "f:10: the object is empty", "f:11: line 1 has the same key", "f:12: the row is not valid JSON",
	},
}

func TestErrorsNameEachBadRow(t *testing.T) {
	for text, want := range badFiles {
		_, _, err := read(t, text, "")
		got := strings.Split(fmt.Sprint(err), "\n")
		for i := range want {
			if len(got) != len(want) || !strings.HasPrefix(got[i], want[i]) {
				t.Errorf("%q: got\n%v\nwant %d lines, with %s", text, err, len(want), want[i])
				break
			}
		}
	}
	if _, _, err := read(t, plainCSV, "org"); !strings.Contains(fmt.Sprint(err), `f:1: there is no column "org" for the key: use one of ["id" "plan" "quota"]`) {
		t.Errorf("an unknown key column: %v", err)
	}
	if _, _, err := read(t, "id\n"+strings.Repeat("a\n", maxListed+4), ""); !strings.HasSuffix(fmt.Sprint(err), "\nand 3 more") {
		t.Errorf("many bad rows: %v", err)
	}
}

func TestFlags(t *testing.T) {
	files, err := ParseFlags([]string{"customers=a=b.csv", "shop/customers:Customer ID=c:/d.csv"})
	if err != nil || files[0].Path != "a=b.csv" || files[1] != (File{table.Name{Namespace: "shop", Name: "customers"}, "Customer ID", "c:/d.csv"}) {
		t.Fatalf("%+v, %v", files, err)
	}
	for name, want := range map[table.Name]int{{Namespace: "shop", Name: "customers"}: 1, {Namespace: "blog", Name: "customers"}: 0, {Namespace: "shop", Name: "keys"}: -1} {
		if got := Find(files, name); got != want {
			t.Errorf("%s is in file %d, want %d", name, got, want)
		}
	}
	for _, values := range []string{"a.csv", "a=", "=a.csv", "A=a.csv", "a/b/c=a.csv", "a=a.csv a=b.csv"} {
		if _, err := ParseFlags(strings.Fields(values)); err == nil {
			t.Errorf("%s is accepted", values)
		}
	}
}

// FuzzRead checks that each row of an accepted file arrives in a table, and that errors cannot control a terminal.
func FuzzRead(f *testing.F) {
	for _, text := range exports() {
		f.Add(text)
	}
	for text := range badFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rows := table.New()
		s, err := Read(t.Context(), "f", strings.NewReader(text), "", rows.Put)
		if err == nil && rows.Table().Len() != s.Rows {
			t.Errorf("%v, but the table has %d", s, rows.Table().Len())
		}
		if err != nil && strings.ContainsAny(err.Error(), "\x00\x1b\r") {
			t.Errorf("the error has a control character: %q", err)
		}
	})
}
