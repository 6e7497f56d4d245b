package denial

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Entry is one line that an enforcer has logged.
type Entry struct {
	Message string
	Time    time.Time // zero if an export has dropped it
	Fields  map[string]string
	Sum     *Sum // nil unless the line has denials
}

// entryOf checks the fields of a line.
func entryOf(message string, fields map[string]string) (Entry, error) {
	e := Entry{Message: message, Fields: fields}
	if message != Message {
		e.Time, _ = time.Parse(time.RFC3339, fields["time"]) // zero if it is unknown
		return e, nil
	}
	sum, err := sumOf(fields)
	if err != nil {
		return Entry{}, err
	}
	e.Sum = sum
	e.Time = sum.First
	return e, nil
}

// textFields reads pairs such as a=b c="d e", up to the field node, a tab or the end of the line. It returns the text after them.
func textFields(text string) (fields map[string]string, rest string) {
	fields = map[string]string{}
	for fields["node"] == "" {
		text = strings.TrimLeft(text, " ")
		name, value := cutBefore(text, "= \t\n")
		value, isPair := strings.CutPrefix(value, "=")
		quoted, err := strconv.QuotedPrefix(value)
		switch {
		case !isPair:
			return fields, text
		case strings.HasPrefix(value, `"`) && err != nil: // the line is cut
			_, text = cutBefore(value, "\n")
			return fields, text
		case strings.HasPrefix(value, `"`):
			fields[name], _ = strconv.Unquote(quoted) // QuotedPrefix has checked it
			text = value[len(quoted):]
		case name == "node": // the export's own punctuation may follow
			fields[name], text = cutBefore(value, " \t\r\n,;|'\"\\<\x1b")
		default:
			fields[name], text = cutBefore(value, " \t\r\n")
		}
	}
	return fields, text
}

// cutBefore splits a text before the first of some bytes, or else at its end.
func cutBefore(text, bytes string) (before, rest string) {
	if at := strings.IndexAny(text, bytes); at >= 0 {
		return text[:at], text[at:]
	}
	return text, ""
}

func sumOf(f map[string]string) (_ *Sum, err error) {
	for _, name := range []string{"reason", "count", "first", "last", "node"} {
		if f[name] == "" {
			return nil, fmt.Errorf("it lacks the field %s", name)
		}
	}
	s := &Sum{
		Name: Name{f["namespace"], f["policy"], f["limit"]}, Key: f["key"], Reason: Reason(f["reason"]), Shadow: f["shadow"] == "true",
		Computed: f["computed"] == "true", Rate: f["rate"], RequestID: f["request_id"], TraceID: f["trace_id"], Node: f["node"],
	}
	if f["client"] != "" {
		s.Client = strings.Split(f["client"], ",")
	}
	if s.Count, err = strconv.ParseInt(f["count"], 10, 64); err != nil || s.Count < 1 {
		return nil, errors.New("its count is not a positive number")
	}
	for name, into := range map[string]*time.Time{"first": &s.First, "last": &s.Last, "until": &s.Until} {
		if text := f[name]; text != "" && into.UnmarshalText([]byte(text)) != nil {
			return nil, fmt.Errorf("its field %s is not a time", name)
		}
	}
	return s, nil
}
