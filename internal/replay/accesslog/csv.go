package accesslog

import (
	"fmt"
	"slices"
	"strings"
)

// maxRowLines is the highest number of lines in one row. It bounds what a quote that is never closed can swallow.
const maxRowLines = 100

// table reads the rows of one CSV file. encoding/csv cannot: it needs the separator in advance, and owns the input.
type table struct {
	separator byte
	columns   []string // nil until the heading is found

	cells   []string // of the current row
	decoded []byte   // the memory of cells
	open    []byte   // the first lines of a row that ends inside quotes
	lines   int      // in open
}

// split sets the cells of a row. It reports whether all quotes are closed.
func (t *table) split(text string) (complete bool) {
	t.cells = t.cells[:0]
	t.decoded = t.decoded[:0]
	for {
		start := len(t.decoded)
		for text = strings.TrimLeft(text, " "); strings.HasPrefix(text, `"`); {
			part, rest, closed := strings.Cut(text[1:], `"`)
			if !closed {
				return false
			}
			t.decoded = append(t.decoded, part...)
			text = rest
			if strings.HasPrefix(text, `"`) {
				t.decoded = append(t.decoded, '"')
			}
		}
		end := strings.IndexByte(text, t.separator)
		if end < 0 {
			end = len(text)
		}
		t.decoded = append(t.decoded, text[:end]...)
		t.cells = append(t.cells, strings.TrimSpace(view(t.decoded[start:])))
		if end == len(text) {
			return true
		}
		text = text[end+1:]
	}
}

// heading splits a line at the separator that gives the most cells. It returns nil if there is only one cell.
func heading(line string) (names []string, separator byte) {
	for _, c := range []byte(",;\t") {
		t := table{separator: c}
		if t.split(line) && len(t.cells) > max(1, len(names)) {
			names = t.cells
			separator = c
		}
	}
	return names, separator
}

// setHeading starts a table if the line is a heading with the mapped time, and reports whether it is.
func (p *parser) setHeading(line string) (bool, error) {
	mapped := p.fields.custom.fields
	timeColumn := mapped[slices.IndexFunc(mapped, field.isTime)].name
	if !strings.Contains(line, timeColumn) || isJSON(line) {
		return false, nil
	}
	names, separator := heading(line)
	if !slices.Contains(names, timeColumn) {
		return false, nil
	}
	if strings.Contains(line, "\r") {
		return false, errReturn
	}
	for i, f := range mapped {
		switch first := slices.Index(names, f.name); {
		case first < 0:
			return false, fmt.Errorf("--field %s: the heading has no such column: write one of %s", p.options.Fields[i], listNames(names))
		case slices.Contains(names[first+1:], f.name):
			return false, fmt.Errorf("--field %s: the heading has several such columns: rename the others", p.options.Fields[i])
		}
		p.fields.matched[i] = true
	}
	p.table.columns = names
	p.table.separator = separator
	return true, nil
}

// parseRow reads a line after the heading.
func (p *parser) parseRow(line string) error {
	t := &p.table
	f := &p.fields
	if t.lines > 0 {
		t.open = append(append(t.open, '\n'), line...)
		line = view(t.open)
	}
	complete := t.split(line)
	if !complete && t.lines < maxRowLines && len(line) < maxLine {
		t.open = append(t.open[:0], line...)
		t.lines++
		return nil
	}
	t.lines = 0
	var err error
	switch {
	case !complete:
		err = errCut
	case !slices.ContainsFunc(t.cells, func(cell string) bool { return cell != "" }):
		return nil
	case len(t.cells) != len(t.columns):
		err = errColumns
	default:
		f.reset()
		r := row{fieldMap: f.custom}
		for i, cell := range t.cells {
			f.take(&r, t.columns[i], cell)
		}
		err = f.setRow(&r)
	}
	if err != nil {
		if found, err := p.setHeading(line); found || err != nil { // several exports in one file
			return err
		}
	}
	return p.count(err, line, p.streamOf(""))
}
