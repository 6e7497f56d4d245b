package tablefile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// separators may stand between the fields of CSV. The last one is that of psql -A.
const separators = ",;\t|"

var (
	separatorLine = regexp.MustCompile(`^"?sep=([,;\t|])"?\r?\n`)      // as Excel reads it
	ruler         = regexp.MustCompile(`(?m)^[-+|: ]*---[-+|: ]*\r?$`) // below the header of a table that psql or MySQL has drawn
	number        = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
)

// readCSV reads a header and rows. It ignores spaces around fields, and rows without any value.
func (r *reader) readCSV(text io.Reader, head []byte) error {
	if bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0 {
		text = macLines{text}
		head = bytes.ReplaceAll(head, []byte("\r"), []byte("\n"))
	}
	if lines := bytes.SplitN(bytes.TrimSpace(head), []byte("\n"), 3); len(lines) > 1 && (ruler.Match(lines[0]) || ruler.Match(lines[1])) {
		return errors.New("the table is drawn for people to read: export it as CSV, for example with psql --csv")
	}
	rowText := &rowBound{from: text, left: maxRowText}
	in := csv.NewReader(rowText)
	in.Comma = separatorIn(head)
	in.FieldsPerRecord = -1
	in.ReuseRecord = true
	if named := separatorLine.FindSubmatch(head); named != nil {
		in.Comma = rune(named[1][0])
		_, _ = in.Read() // the next call returns any error of the file again
	}
	in.TrimLeadingSpace = in.Comma != '\t'
	var h header
	brokenEnd := false // the last value so far ends with a part of a character, which the decoder of UTF-16 has replaced
	for {
		rowText.left = maxRowText
		values, err := in.Read()
		if rowText.left <= 0 {
			return longRowError{firstLine(in, values, err), "look for a quote that is not closed"}
		}
		for i := range values {
			values[i] = strings.TrimSpace(values[i])
		}
		syntax, invalid := errors.AsType[*csv.ParseError](err)
		switch {
		case errors.Is(err, io.EOF) && h.columns == nil:
			return errors.New("the file has no header: write the names of the columns in its first line")
		case errors.Is(err, io.EOF) && brokenEnd && rowText.withinLine:
			return io.ErrUnexpectedEOF
		case errors.Is(err, io.EOF):
			r.EndsWithinLine = rowText.withinLine
			return nil
		case invalid && h.columns == nil:
			return r.reject(syntax.StartLine, errQuote)
		case invalid:
			err = r.reject(syntax.StartLine, errQuote)
		case err != nil, !slices.ContainsFunc(values, func(v string) bool { return v != "" }):
		case h.columns == nil:
			if line, _ := in.FieldPos(0); r.readHeader(&h, line, values) != nil {
				return nil // without a header, no row can be checked
			}
		default:
			line, _ := in.FieldPos(0)
			brokenEnd = strings.HasSuffix(values[len(values)-1], "\ufffd")
			err = r.readRecord(&h, line, values)
		}
		if err != nil {
			return err
		}
	}
}

// rowBound ends the text after some bytes, and notes how it ends.
type rowBound struct {
	from       io.Reader
	left       int
	withinLine bool
}

func (b *rowBound) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, io.EOF
	}
	n, err := b.from.Read(p)
	b.left -= n
	if text := bytes.TrimRight(p[:n], " \t"); len(text) > 0 {
		b.withinLine = !bytes.ContainsAny(text[len(text)-1:], "\r\n")
	}
	return n, err
}

// firstLine returns where the row began that a reader has just returned.
func firstLine(in *csv.Reader, values []string, err error) int {
	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		return syntax.StartLine
	}
	if len(values) == 0 { // there were only empty lines
		return 1
	}
	line, _ := in.FieldPos(0)
	return line
}

var errQuote = errors.New(`a quote is misplaced or not closed: put the whole field in quotes, and write "" for a quote inside it`)

// separatorIn returns the most frequent separator outside quotes, in the first line that has one.
func separatorIn(head []byte) rune {
	var counts [len(separators)]int
	best := 0
	quoted := false
	for _, c := range head {
		switch i := strings.IndexByte(separators, c); {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '\n' && counts[best] > 0:
			return rune(separators[best])
		case i >= 0:
			counts[i]++
			if counts[i] > counts[best] {
				best = i
			}
		}
	}
	return rune(separators[best])
}

// header describes the columns of CSV.
type header struct {
	line    int
	columns []string // a spreadsheet may add some without a name
	key     int
	fields  []table.Field // reused for each row
}

// readHeader sets h. If the header is invalid, it notes a bad row and returns its cause.
func (r *reader) readHeader(h *header, line int, names []string) (err error) {
	h.line = line
	h.columns = slices.Clone(names)
	named := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" })
	if err = checkColumns(named); err == nil {
		_, err = r.selectKey(named)
	}
	h.key = slices.Index(names, r.Key)
	if err != nil {
		_ = r.reject(line, err) // reading ends anyway
	}
	return err
}

func checkColumns(names []string) error {
	if len(names) > table.MaxColumns {
		return fmt.Errorf("the header has %d columns: export at most %d", len(names), table.MaxColumns)
	}
	for i, name := range names {
		if err := checkText(name); err != nil {
			return fmt.Errorf("the header %w", err)
		}
		if number.MatchString(name) {
			return fmt.Errorf("the header has the number %.40s, so it looks like a row: write the names of the columns in the first line", name)
		}
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("the header has the column %.40q twice: rename or remove one", name)
		}
	}
	return nil
}

// readRecord adds one row of CSV. It returns an error only if reading must end.
func (r *reader) readRecord(h *header, line int, values []string) error {
	h.fields = h.fields[:0]
	for i, value := range values {
		switch {
		case i < len(h.columns) && h.columns[i] != "":
			h.fields = append(h.fields, table.Field{Column: h.columns[i], Value: value})
		case i < len(h.columns) && value != "":
			return r.reject(line, fmt.Errorf("column %d has a value, but no name in line %d: name it, or remove any title above the header", i+1, h.line))
		}
	}
	if len(values) != len(h.columns) {
		return r.reject(line, fmt.Errorf("the header in line %d has %d fields, and this row has %d: give each column a field, quote those with a separator, and remove titles and totals",
			h.line, len(h.columns), len(values)))
	}
	return r.add(line, values[h.key], h.fields)
}

// macLines converts the line ends of "CSV (Macintosh)", which are carriage returns.
type macLines struct{ from io.Reader }

func (m macLines) Read(p []byte) (int, error) {
	n, err := m.from.Read(p)
	for i, c := range p[:n] {
		if c == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}
