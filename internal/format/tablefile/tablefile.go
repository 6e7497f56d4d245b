// Package tablefile reads the rows of a table from CSV or JSON, as spreadsheets, databases and billing systems export them.
//
// A file with a bad row must not be used at all: the customer of a skipped row would become unknown.
package tablefile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const (
	// defaultKey is the column with the keys, in any case. Without such a column it is the first one.
	defaultKey = "key"

	// maxListed is the number of bad rows that an error names.
	maxListed = 100

	// maxRowText is the number of bytes after which reading a row ends. Quotes, spaces and empty columns can make a
	// valid row much longer than table.MaxRowBytes, but each byte may take 80 while CSV is parsed.
	maxRowText = 256 << 10

	// headSize is the number of bytes from which the format is told. It covers the longest valid header and row.
	headSize = 64 << 10
)

// Summary describes a file without bad rows.
type Summary struct {
	Rows int
	Key  string // the column with the keys; "" for JSON without rows

	// EndsWithinLine means that CSV has no final line end. Some programs write none, but its last row may also be cut short.
	EndsWithinLine bool

	name       string // of the file
	hasNoLines bool   // see CheckRows
	columns    []column
}

// String returns a text such as `3 rows with the key in column "id"`.
func (s Summary) String() string {
	switch s.Rows {
	case 0:
		return "no rows"
	case 1:
		return fmt.Sprintf("1 row with the key in column %q", s.Key)
	}
	return fmt.Sprintf("%d rows with the key in column %q", s.Rows, s.Key)
}

// Read calls put for each row of a file, until the first bad one. The fields include the key, and are valid only during the
// call. Discard all rows if Read fails. Its error then has a line for each bad row, with the name of the file.
//
// Key is the column with the keys. The default is the column "key", or else the first one.
func Read(ctx context.Context, name string, from io.Reader, key string, put func(key string, fields []table.Field) error) (Summary, error) {
	r := &reader{ctx: ctx, put: put, Summary: Summary{Key: key, name: name}, seed: maphash.MakeSeed(), lines: map[uint64]int{}}
	text, head, err := openText(from)
	switch start := bytes.TrimSpace(head); {
	case err != nil:
	case len(start) == 0:
		err = errors.New("the file is empty: for a table without rows, write only a header, or []")
	case start[0] == '{' || start[0] == '[':
		err = r.readJSON(text)
	default:
		err = r.readCSV(text, head)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the file is truncated: export it again")
	}
	if long, ok := errors.AsType[longRowError](err); ok {
		err = r.reject(long.line, long)
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%s: %w", name, err)
	}
	if r.bad > 0 {
		return Summary{}, r.badRows()
	}
	return r.Summary, nil
}

// longRowError ends the reading of a file, because the next row cannot be found without reading all of this one.
type longRowError struct {
	line   int
	advice string
}

func (e longRowError) Error() string {
	return fmt.Sprintf("the row is longer than %d KiB, and its names and values may have %d bytes: %s", maxRowText>>10, table.MaxRowBytes, e.advice)
}

// openText unpacks gzip, and returns UTF-8 without a byte-order mark. Head is a copy of its beginning.
func openText(from io.Reader) (text *bufio.Reader, head []byte, err error) {
	peek := func(r io.Reader) {
		text = bufio.NewReaderSize(r, headSize)
		if head, err = text.Peek(headSize); errors.Is(err, io.EOF) {
			err = nil
		}
	}
	peek(from)
	if err == nil && bytes.HasPrefix(head, []byte("\x1f\x8b")) {
		var unpacked io.Reader
		if unpacked, err = gzip.NewReader(text); err == nil {
			peek(unpacked)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	peek(textfile.NewReader(text))
	if err != nil {
		return nil, nil, err
	}
	if bytes.IndexByte(head, 0) >= 0 {
		return nil, nil, errors.New("this is not a table: save it as CSV or JSON, in UTF-8 or in UTF-16 with its byte-order mark")
	}
	return text, bytes.Clone(head), nil
}

// reader checks the rows of one file.
type reader struct {
	Summary
	ctx context.Context
	put func(key string, fields []table.Field) error

	seed  maphash.Seed
	lines map[uint64]int // of the keys so far, by their hashes

	bad    int
	listed []string
}

// selectKey sets the column with the keys, and returns its index.
func (r *reader) selectKey(columns []string) (int, error) {
	if r.Key == "" {
		i := max(0, slices.IndexFunc(columns, func(c string) bool { return strings.EqualFold(c, defaultKey) }))
		r.Key = columns[i]
	}
	r.Key = table.Spelling(columns, r.Key)
	i := slices.Index(columns, r.Key)
	if i < 0 {
		return 0, fmt.Errorf("there is no column %q for the key: use one of %.40q", r.Key, columns[:min(len(columns), table.MaxColumns)])
	}
	return i, nil
}

// add checks a row. It returns an error only if reading must end.
func (r *reader) add(line int, key string, fields []table.Field) error {
	if err := r.check(line, key, fields); err != nil {
		return r.reject(line, err)
	}
	r.Rows++
	if r.bad == 0 {
		r.noteColumns(line, fields)
		if err := r.put(key, fields); err != nil {
			return err
		}
	}
	return r.ctx.Err()
}

// rounded matches a long number as Excel saves it.
var rounded = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

func (r *reader) check(line int, key string, fields []table.Field) error {
	if key == "" {
		return fmt.Errorf("the key is empty in column %.40q: give the row a key, or take the key from another column", r.Key)
	}
	if err := table.Check(key, fields); err != nil {
		return err
	}
	for _, f := range fields {
		if err := errors.Join(checkText(f.Column), checkText(f.Value)); err != nil {
			return fmt.Errorf("column %.40q %w", f.Column, err)
		}
	}
	if strings.Contains(key, "E+") && rounded.MatchString(key) {
		return fmt.Errorf("a spreadsheet has rounded the key to %q: format the column as text, and export it again", key)
	}
	hash := maphash.String(r.seed, key)
	if first, seen := r.lines[hash]; seen { // the key may be a secret
		return fmt.Errorf("line %d has the same key in column %.40q: remove one of the rows, or take the key from another column", first, r.Key)
	}
	r.lines[hash] = line
	return nil
}

// checkText reports a text that PostgreSQL cannot store. The error continues a sentence.
func checkText(text string) error {
	switch {
	case !utf8.ValidString(text):
		return errors.New("is not valid UTF-8: save the file as UTF-8")
	case strings.IndexByte(text, 0) >= 0:
		return errors.New("has a NUL character: remove it")
	}
	return nil
}

// reject notes a bad row. It returns an error only if reading must end.
func (r *reader) reject(line int, cause error) error {
	r.bad++
	if r.bad <= maxListed {
		first, _, _ := strings.Cut(cause.Error(), "\n")
		r.listed = append(r.listed, fmt.Sprintf("%s:%d: %s", r.name, line, first))
	}
	return r.ctx.Err()
}

func (r *reader) badRows() error {
	if r.bad == 1 {
		return errors.New(r.listed[0])
	}
	if r.bad > len(r.listed) {
		r.listed = append(r.listed, fmt.Sprintf("and %d more", r.bad-len(r.listed)))
	}
	return fmt.Errorf("%s has %d bad rows:\n%s", r.name, r.bad, strings.Join(r.listed, "\n"))
}
