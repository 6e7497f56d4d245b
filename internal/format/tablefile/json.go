package tablefile

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// A json.Decoder would stop at the first bad row, know no lines, and lose the order of the columns.

// spaces may stand between the tokens of JSON.
const spaces = " \t\r\n"

// readJSON reads objects, which may be in an array.
func (r *reader) readJSON(text *bufio.Reader) error {
	s := splitter{text: text, line: 1}
	var fields []table.Field
	for {
		line, object, err := s.next()
		switch {
		case errors.Is(err, io.EOF) && s.inArray && r.bad == 0:
			return io.ErrUnexpectedEOF
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		key := ""
		if fields, err = appendFields(fields[:0], object); err == nil {
			key, err = r.keyOf(fields)
		}
		if err != nil {
			err = r.reject(line, err)
		} else {
			err = r.add(line, key, fields)
		}
		if err != nil {
			return err
		}
	}
}

// keyOf returns the key of an object. The first object decides which column has it.
func (r *reader) keyOf(fields []table.Field) (string, error) {
	if i := slices.IndexFunc(fields, func(f table.Field) bool { return f.Column == r.Key }); i >= 0 && r.Key != "" {
		return fields[i].Value, nil
	}
	if len(fields) == 0 {
		return "", errors.New("the object is empty: give it a key, or remove it")
	}
	columns := make([]string, len(fields))
	for i, f := range fields {
		columns[i] = f.Column
	}
	i, err := r.selectKey(columns)
	return fields[i].Value, err
}

// splitter divides JSON into rows without checking them.
type splitter struct {
	text    *bufio.Reader
	line    int
	inArray bool
	row     []byte
}

// next returns the next row and its first line, or io.EOF. The row is valid until the next call.
func (s *splitter) next() (line int, row []byte, err error) {
	for {
		c, err := s.text.ReadByte()
		switch {
		case err != nil:
			return 0, nil, err
		case c == '\n':
			s.line++
		case c == '[' && !s.inArray, c == ']' && s.inArray:
			s.inArray = !s.inArray
		case c != ',' && strings.IndexByte(spaces, c) < 0:
			line = s.line
			s.row = append(s.row[:0], c)
			if err = s.finishRow(line); errors.Is(err, io.EOF) {
				err = nil
			}
			return line, s.row, err
		}
	}
}

// finishRow reads up to the brace that closes the row. A broken row ends with its line, so that it does not hide the next ones.
func (s *splitter) finishRow(firstLine int) error {
	isObject := s.row[0] == '{'
	depth := 1
	quoted := false
	escaped := false
	for depth > 0 {
		c, err := s.text.ReadByte()
		if err != nil {
			return err
		}
		s.row = append(s.row, c)
		switch {
		case len(s.row) > maxRowText:
			return longRowError{firstLine, "write one flat object for each row, for example with jq -c '.data[] | {id, plan: .plan.id}'"}
		case c == '\n':
			s.line++
			if next, _ := s.text.Peek(1); quoted || !isObject || string(next) == "{" {
				return nil
			}
		case !isObject:
		case escaped:
			escaped = false
		case c == '"':
			quoted = !quoted
		case quoted:
			escaped = c == '\\'
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
	}
	return nil
}

// appendFields appends the members of an object. Numbers keep their digits, and null is an empty string.
func appendFields(fields []table.Field, object []byte) ([]table.Field, error) {
	if object[0] != '{' {
		return fields, errors.New(`the row is no JSON object: write it as {"key": "acme", "plan": "pro"}`)
	}
	if !json.Valid(object) {
		return fields, fmt.Errorf("the row is not valid JSON: %w", json.Unmarshal(object, new(any)))
	}
	rest := string(object[1:])
	if err := checkText(rest); err != nil {
		return fields, fmt.Errorf("the row %w", err)
	}
	for {
		rest = strings.TrimLeft(rest, spaces+",")
		if rest[0] == '}' {
			return fields, nil
		}
		var f table.Field
		f.Column, rest = cutString(rest)
		rest = strings.TrimLeft(rest, spaces+":")
		switch rest[0] {
		case '{', '[':
			return fields, fmt.Errorf("column %.40q has a nested value: use only strings, numbers and booleans, for example with jq -c '.data[] | {id, plan: .plan.id}'", f.Column)
		case '"':
			f.Value, rest = cutString(rest)
		default:
			end := strings.IndexAny(rest, spaces+",}")
			f.Value, rest = rest[:end], rest[end:]
			if f.Value == "null" {
				f.Value = ""
			}
		}
		if len(fields) == table.MaxColumns {
			return fields, fmt.Errorf("the row has more than %d columns: export fewer", table.MaxColumns)
		}
		if slices.ContainsFunc(fields, func(other table.Field) bool { return other.Column == f.Column }) {
			return fields, fmt.Errorf("the row has the column %.40q twice: rename or remove one", f.Column)
		}
		fields = append(fields, f)
	}
}

// cutString decodes the string with which valid JSON begins.
func cutString(text string) (value, rest string) {
	end := 1
	plain := true
	for ; text[end] != '"'; end++ {
		if text[end] == '\\' {
			end++
			plain = false
		}
	}
	if plain {
		return text[1:end], text[end+1:]
	}
	var decoded string
	_ = json.Unmarshal([]byte(text[:end+1]), &decoded) // it is valid
	return decoded, text[end+1:]
}
